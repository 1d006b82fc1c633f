//! The mutation tests: with each planted defect, a test must fail.

use zkpnet_test_support::usual_or_long;

#[test]
#[ignore = "needs root and jq"]
fn each_planted_defect_is_found() {
    crate::script::passes(usual_or_long("scripts/planted.sh", "scripts/planted.sh --control"));
}
