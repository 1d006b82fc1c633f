//! The linters, and the tests that have builds of their own. They run with a low priority, so that
//! the other tests meet their deadlines. Each module is a part of `scripts/test.sh --long`.

mod checks {
    use crate::script::passes;

    #[test]
    #[ignore = "needs jq"]
    fn all_commands_share_one_build() {
        passes("nice -n 19 scripts/ci/one-build.sh");
    }

    #[test]
    #[ignore = "needs the linters"]
    fn the_linters_and_rustdoc_find_nothing() {
        // rustdoc reuses what clippy has compiled.
        passes("nice -n 19 scripts/check.sh; nice -n 19 scripts/ci/rustdoc.sh");
    }

    #[test]
    #[ignore = "needs Rust's targets for these systems"]
    fn the_code_for_macos_and_windows_passes_clippy_with_targets() {
        passes("nice -n 19 scripts/systems.sh quick");
    }

    #[test]
    #[ignore = "needs mdbook"]
    fn the_book_builds() {
        passes("nice -n 19 scripts/book.sh");
    }

    #[test]
    #[ignore = "needs cargo-deny"]
    fn the_licences_and_sources_are_allowed() {
        passes("nice -n 19 scripts/ci/deny.sh --offline");
    }
}

mod libraries {
    use crate::script::passes;

    #[test]
    #[ignore = "needs g++ and jq"]
    fn the_fuzzer_finds_nothing() {
        passes("nice -n 19 scripts/fuzz.sh 120");
    }

    #[test]
    #[ignore = "needs the tools of scripts/install-tools.sh --bindings"]
    fn the_bindings_work_from_their_archives() {
        passes("nice -n 19 scripts/wasm.sh --clippy || [ $? = 77 ]");
        // The package has time limits for workers and downloads, so its tests must not starve.
        passes("scripts/ci/bindings.sh");
    }
}
