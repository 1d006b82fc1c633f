//! Checks the generated gRPC code. Its generator needs two dozen packages, so this is a crate of
//! its own, which `cargo test` does not build.

#[cfg(test)]
mod tests {
    use std::fs;

    /// Messages that contain a witness. `src/rpc/wire.rs` gives them a `Debug` that hides it.
    const SECRET: [&str; 3] = [
        ".zkpnet.worker.v1.MerkleWitness",
        ".zkpnet.worker.v1.UserInput",
        ".zkpnet.worker.v1.WitnessPiece",
    ];

    #[test]
    #[ignore = "belongs to the system tier"]
    fn the_generated_messages_are_those_of_the_contract() {
        let proto = zkpnet_test_support::repository().join("proto");
        let contract = protox::compile(["zkpnet/worker/v1/worker.proto"], [&proto]).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let generator = tonic_prost_build::configure().skip_debug(SECRET).out_dir(folder.path());
        // These values are then not copied out of the connection's buffer.
        generator.bytes(".zkpnet.worker.v1.WitnessPiece.values").compile_fds(contract).unwrap();
        let generated = fs::read_to_string(folder.path().join("zkpnet.worker.v1.rs")).unwrap();
        let committed = proto.join("zkpnet/worker/v1/worker.rs");
        if std::env::var_os("REGENERATE").is_some() {
            fs::write(&committed, &generated).unwrap();
        }
        let found = fs::read_to_string(committed).unwrap().replace("\r\n", "\n");
        assert!(
            found == generated,
            "out of date: REGENERATE=1 cargo test -p zkpnet-test-proto -- --ignored"
        );
    }
}
