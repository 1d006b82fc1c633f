//! What `zkpnet --version` prints below the version. Reports of errors quote it.

use std::sync::OnceLock;
use zkpnet_prover::environment::instructions_name;

/// The commit of a release and its date, such as `26ddf84 2026-12-20`. Other builds have none, so
/// that no commit makes them compile this crate again.
const COMMIT: Option<&str> = option_env!("ZKPNET_COMMIT");

pub(super) fn long() -> &'static str {
    static TEXT: OnceLock<String> = OnceLock::new();
    TEXT.get_or_init(|| describe(COMMIT, instructions_name()))
}

fn describe(commit: Option<&str>, instructions: &str) -> String {
    // A release from a tarball without git sets an empty one.
    let commit = commit.filter(|commit| !commit.is_empty());
    let commit = commit.map(|commit| format!("commit       {commit}\n")).unwrap_or_default();
    format!("{}\n{commit}portable     yes\nprover uses  {instructions}", env!("CARGO_PKG_VERSION"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_names_its_commit() {
        let version = env!("CARGO_PKG_VERSION");
        assert_eq!(
            describe(Some("26ddf84 2026-12-20"), "AVX2 and FMA"),
            format!(
                "{version}\ncommit       26ddf84 2026-12-20\nportable     yes\n\
                 prover uses  AVX2 and FMA"
            )
        );
        for unknown in [None, Some("")] {
            let told = describe(unknown, "");
            assert!(told.starts_with(&format!("{version}\nportable     yes")), "{told}");
        }
    }
}
