//! The owner's list of inputs, and what a witness program's result is compared with.

use super::*;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::graphs::Graph;
use zkpnet_test_support::said;

fn add_age(client: &Client, curve: &str, options: &[&str]) -> Output {
    let files = ["circuit.zkey", "circuit.sym"].map(|file| age_check(curve, file));
    add_files(client, "age", &files).args(options).bounded_output().unwrap()
}

/// A node that has got its programs after it stored the circuit `age`.
fn node_with_later_programs(folder: &Path, programs: &Programs, files: &[PathBuf]) -> DevNode {
    let earlier = DevNode::start(&folder.join("data"), &[]);
    succeeded(&mut add_files(&earlier.client, "age", files));
    earlier.kill();
    node_with(folder, programs)
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_stored_key_without_a_list_takes_no_json_and_a_finding_names_the_remedy() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    programs.bind("default", &age("circuit.zkey"), Some(&age("own.wasm")));
    let files = [age("circuit.zkey")];
    let node = node_with_later_programs(folder.path(), &programs, &files);
    let client = &node.client;
    // A deployment repeats its command.
    assert!(succeeded(&mut add_files(client, "age", &files)).contains("takes no JSON"));
    let refused =
        command(client, &["task", "prove", "age"]).arg(age("input.json")).bounded_output();
    assert!(said_with(1, &refused.unwrap()).contains("takes no JSON until its inputs are listed"));
    let status = succeeded(&mut command(client, &["cluster", "status"]));
    assert!(status.contains("nothing lists the inputs of age:latest"), "{status}");

    succeeded(add_files(client, "age", &files).args(["--replace", "--inputs", MARKED_LIST]));
    assert_signals(&proved(client, &submit(client, "age", &age("input.json"))), "bn128");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_program_that_ignores_its_inputs_completes_no_other_task() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("witness");
    let inputs = folder.path().join("inputs.json");
    let witness = age("circuit.wtns");
    write_script(&program, &format!(r#"cat "$1" > /dev/null; cat {} > "$2""#, witness.display()));
    let entry = format!("digest={};witness={}", digest(&age("circuit.zkey")), program.display());
    let settings = [("ZKPNET_WORKER__PROGRAMS", &*entry)];
    let node = DevNode::start(&folder.path().join("data"), &settings);
    let client = &node.client;
    let large = large_generator(folder.path());
    let graph = folder.path().join("graph.bin");
    fs::write(&graph, Graph::age_check(&age("circuit.sym")).file(1)).unwrap();
    for (name, options, changed) in [
        ("list", ["--inputs", MARKED_LIST], "years"),
        ("large", ["--wasm", large.to_str().unwrap()], "salt"),
        ("graph", ["--wasm", graph.to_str().unwrap()], "salt"),
    ] {
        // The leader must not learn the outputs, which would show another salt too.
        let mut add = add_files(client, name, &[age("circuit.zkey")]);
        succeeded(add.args(options).args(["--check-inputs", "worker"]));
        assert_signals(&proved(client, &submit(client, name, &age("input.json"))), "bn128");
        let mut other: Value =
            serde_json::from_slice(&fs::read(age("input.json")).unwrap()).unwrap();
        other[changed] = json!(21);
        fs::write(&inputs, other.to_string()).unwrap();
        let failed = ended(client, &submit(client, name, &inputs));
        let first = &failed["attempt_history"][0];
        assert_eq!(
            [&failed["status"], &first["cause"]],
            ["failed", "generator_failed"],
            "{failed}"
        );
        assert!(first["message"].as_str().unwrap().contains("a witness for other"), "{failed}");
    }
    assert!(!node.said().contains("is paused"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn doctor_warns_until_the_inputs_are_listed_and_then_no_program_gets_others() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    programs.bind("default", &age("circuit.zkey"), Some(&age("own.wasm")));
    let node = node_with_later_programs(
        folder.path(),
        &programs,
        &[age("circuit.zkey"), age("circuit.sym")],
    );
    let client = &node.client;
    let warns = || {
        let said = said(&command(client, &["doctor"]).bounded_output().unwrap());
        said.contains("nothing lists the inputs of age:latest") && said.contains("--inputs")
    };
    assert!(warns());
    let inputs = folder.path().join("inputs.json");
    fs::write(&inputs, r#"{"years":1,"today":1,"birth":[1,2,3]}"#).unwrap();
    assert!(said_with(1, &prove(client, "age", &inputs)).contains("takes no JSON"));
    let runs = programs.runs();
    assert!(said_with(1, &add_age(client, "bn128", &["--inputs", LIST])).contains("--replace"));
    // Repetitions keep the list.
    for options in [&["--inputs", LIST, "--replace"][..], &["--inputs", LIST], &["--replace"]] {
        let said = said_with(0, &add_age(client, "bn128", options));
        assert!(said.contains("input birth[3]  private") && !said.contains("dropped"), "{said}");
    }
    assert!(!warns());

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
    for (files, list, reason) in [
        (&["circuit.zkey"][..], LIST, "has 3 public signals, and the list marks 0"),
        (&["circuit.zkey"], "output:a[3]", "must have an input"),
        (&["circuit.zkey"], "output:a[3],b[4096][4096]", "at most 16777216 values"),
        (&["circuit.zkey"], "output:a[3],a", "`a` is listed twice"),
        (&["circuit.zkey"], "output:a[3],b[n]", "`b[n]` is not like"),
        (&["circuit.r1cs"], "output:a,public:b[2],c[3]", "and the list has 1 and 3"),
        (&["circuit.r1cs", "circuit.sym"], LIST, "must be left out"),
    ] {
        let files: Vec<_> = files.iter().map(|file| age(file)).collect();
        let mut add = add_files(&node.client, "age", &files);
        refused(add.args(["--inputs", list]).bounded_output().unwrap(), reason);
    }
}
