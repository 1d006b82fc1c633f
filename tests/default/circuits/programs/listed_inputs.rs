//! The operator's list of inputs, for a circuit that has only a key and a `.sym`.

use super::*;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::said;

const LIST: &str = "salt, birth[3],today,years";

fn add_age(client: &Client, curve: &str, options: &[&str]) -> Output {
    let files = ["circuit.zkey", "circuit.sym"].map(|file| age_check(curve, file));
    add_files(client, "age", &files).args(options).bounded_output().unwrap()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn doctor_warns_until_the_inputs_are_listed_and_then_no_program_gets_others() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    programs.bind("default", &age("circuit.zkey"), Some(&age("own.wasm")));
    let node = node_with(folder.path(), &programs);
    let client = &node.client;
    let warns = || {
        let said = said(&command(client, &["doctor"]).bounded_output().unwrap());
        said.contains("nothing lists the inputs of age:latest") && said.contains("--inputs")
    };
    said_with(0, &add_age(client, "bn128", &[]));
    assert!(warns());
    let inputs = folder.path().join("inputs.json");
    fs::write(&inputs, r#"{"years":1,"today":1,"birth":[1,2,3]}"#).unwrap();
    let early = submit(client, "age", &inputs);
    assert_eq!(ended(client, &early)["status"], "failed");
    let runs = programs.runs();
    assert!(said_with(1, &add_age(client, "bn128", &["--inputs", LIST])).contains("--replace"));
    // Repetitions keep the list.
    for options in [&["--inputs", LIST, "--replace"][..], &["--inputs", LIST], &["--replace"]] {
        let said = said_with(0, &add_age(client, "bn128", options));
        assert!(said.contains("input birth[3]  private") && !said.contains("dropped"), "{said}");
    }
    assert!(!warns());

    let retried =
        said_with(1, &command(client, &["task", "retry", &early]).bounded_output().unwrap());
    assert!(retried.contains("`salt` is missing"), "{retried}");
    for (others, reason) in [
        (r#""today":1,"birth":[1,2,3]"#, "`salt` is missing"),
        (r#""salt":1,"birth":[1,2,3]"#, "`today` is missing"),
        (r#""today":1,"salt":1,"birth":[1,2]"#, "`birth` has 2 values"),
        (r#""today":1,"salt":1,"birth":[1,2,3],"date":1"#, "has no input `date`"),
        (r#""today":1,"salt":1,"birth":[1,2,3],"commitment":1"#, "`commitment` is an output"),
    ] {
        fs::write(&inputs, format!(r#"{{"years":1,{others}}}"#)).unwrap();
        let said = said_with(1, &prove(client, "age", &inputs));
        assert!(said.contains(reason) && said.contains("422"), "{said}");
    }
    assert_eq!(programs.runs(), runs);
    for inputs in ["input.json", "circuit.wtns"] {
        assert_signals(&proved(client, &submit(client, "age", &age(inputs))), "bn128");
    }

    let said = said_with(0, &add_age(client, "bls12381", &["--replace"]));
    for loss in ["dropped the witness program", "dropped the list of inputs"] {
        assert!(said.contains(loss), "{said}");
    }
    assert!(!warns(), "without a program, the circuit takes only witnesses");
}

#[test]
fn a_list_that_contradicts_the_files_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let refused = |output: Output, reason| {
        let said = said_with(1, &output);
        assert!(said.contains("inputs: ") && said.contains(reason), "{said}");
    };
    for (list, reason) in [
        ("today,years,birth,pepper", "no signal `pepper`"),
        ("today,years,birth[2],salt", "no signal `birth[2]`, but `birth[3]`"),
        ("today,years,salt", "`birth[3]` is missing"),
        ("today years", "without spaces"),
    ] {
        refused(add_age(&node.client, "bn128", &["--inputs", list]), reason);
    }
    for (file, reason) in [("circuit.zkey", "needs a `sym`"), ("circuit.r1cs", "must be left out")]
    {
        let mut add = add_files(&node.client, "age", &[age(file)]);
        refused(add.args(["--inputs", LIST]).bounded_output().unwrap(), reason);
    }
}

#[test]
#[ignore = "is slow"]
fn a_list_needs_coordinators_that_all_obey_it() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_RAFT__LEDGER_RULES_MAX", "6")]);
    let said = said_with(1, &add_age(&node.client, "bn128", &["--inputs", LIST]));
    assert!(said.contains("upgrade all coordinators"), "{said}");
}
