//! The mutation tests: with each planted defect, a test must fail.

#[test]
#[ignore = "needs root and jq"]
fn each_planted_defect_is_found() {
    crate::script::passes("scripts/planted.sh --control");
}
