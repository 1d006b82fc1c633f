//! The options that scripts give to snarkjs, and the commands that only snarkjs has.

use super::Folder;
use super::ceremony_mistakes::with_powers;
use crate::circuits::age_check;

#[test]
fn the_options_of_aliases_give_files_in_any_order() {
    let folder = Folder::with_circuit("bn128");
    std::fs::rename(folder.path("circuit.r1cs"), folder.path("r")).unwrap();
    folder.copy(&age_check("bn128", "circuit.sym"), "s");
    for line in ["info -r r", "info --r1cs r", "info -r=r", "r1cs info -c r", "info r -r"] {
        folder.says(0, line, "# of Wires: 408");
    }
    folder.says(0, "print -s s -r r", "main.salt");
    folder.ends(0, "calculatewitness --witness w --wasm circuit.wasm");
    folder.says(1, "calculatewitness -i bad_input.json", "an assertion failed");
    folder.ends(0, "proof --pub signals -wt w -p=p");
    folder.says(0, "verify --proof p --vk verification_key.json signals", "OK!");
    folder.says(0, "generatecall -p p --public signals", "0x");
    for (line, file) in [
        ("--vk circuit_final.zkey -v a.sol", "a.sol"),
        ("-v circuit_final.zkey b.sol", "b.sol"),
        ("--verifier c.sol", "c.sol"),
        ("circuit_final.zkey d.sol -v=true", "d.sol"),
    ] {
        folder.ends(0, &format!("generateverifier {line}"));
        assert!(folder.text(file).contains("contract "));
    }
    for line in
        ["info -r r -r r", "info -r r r", "info --wasm r", "verify --proof=", "verify --proof"]
    {
        folder.says(99, line, "Usage:");
    }
    folder.says(2, "proof verfy", "'verify'");
}

#[test]
fn an_option_without_effect_gets_a_warning_that_does_not_quote_it() {
    let folder = with_powers();
    for line in [
        "powersoftau prepare phase2 powersoftau.ptau again.ptau -e=mumble",
        "groth16 setup --entropy mumble -n=mumble",
        "zkey beacon circuit_0000.zkey new.zkey 01 10 -e=mumble",
    ] {
        let said = folder.ends(0, line);
        assert!(said.contains("--entropy has no effect") && !said.contains("mumble"), "{said}");
    }
    assert!(!folder.ends(0, "zkc new.zkey new.zkey -e=mumble -n=Ann").contains("no effect"));
}

#[test]
fn the_option_for_plonks_counts_gives_the_usual_ones_and_a_warning() {
    let folder = with_powers();
    for line in ["r1cs info -ca", "--checkadditions info circuit.r1cs"] {
        let said = folder.ends(0, line);
        assert!(said.contains("# of Constraints: 6") && said.contains("only snarkjs"), "{said}");
    }
}

#[test]
fn a_command_that_we_lack_is_named() {
    for (line, name) in
        [("PLONK setup a b c", "plonk setup"), ("-v ffv", "fflonk verify"), ("fi a", "file info")]
    {
        Folder::new().says(99, line, &format!("does not have `{name}`: use snarkjs"));
    }
}
