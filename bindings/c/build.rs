//! Sets the shared library's name, and keeps it loaded: its threads and signal handlers stay.
//! On macOS and Windows, the first call keeps it loaded.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let options = match std::env::var("CARGO_CFG_TARGET_OS").as_deref() {
        Ok("windows") => return,
        Ok("macos") => "-install_name,@rpath/librapidsnark.dylib",
        _ => "-soname,librapidsnark.so,-z,nodelete",
    };
    println!("cargo::rustc-link-arg-cdylib=-Wl,{options}");
}
