//! Programs that the operator installs on a worker: which tasks they get, and what they prove.

mod causes;
mod faults;
mod listed_inputs;
mod settings;

use super::as_shipped::add_files;
use super::*;
use std::fs;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::programs::{Programs, digest, write_script};

/// The salt in the inputs of `age_check`.
const SECRET: &str = "314159265358979323846264338327950288419";
/// The inputs of `age_check`, for its `.sym`.
const LIST: &str = "salt, birth[3],today,years";
/// The same without a `.sym`.
const MARKED_LIST: &str = "output:commitment,public:today,public:years,birth[3],salt";

fn age(file: &str) -> PathBuf {
    age_check("bn128", file)
}

fn executable() -> PathBuf {
    zkpnet().get_program().into()
}

fn assert_signals(task: &Value, curve: &str) {
    let expected = fs::read(age_check(curve, "public.json")).unwrap();
    let expected: Value = serde_json::from_slice(&expected).unwrap();
    assert_eq!(task["snarkjs"]["publicSignals"], expected, "{task}");
}

/// The `.wasm` of `age_check`, with a custom section of 8 MiB. Only its outline is compiled.
fn large_generator(folder: &Path) -> PathBuf {
    let mut module = [fs::read(age("own.wasm")).unwrap(), vec![0, 0x80, 0x80, 0x80, 4]].concat();
    module.resize(module.len() + (8 << 20), 0);
    let wasm = folder.join("large.wasm");
    fs::write(&wasm, module).unwrap();
    wasm
}

fn node_with(folder: &Path, programs: &Programs) -> DevNode {
    let configuration = programs.write_configuration();
    DevNode::start(&folder.join("data"), &[("ZKPNET_CONFIG", configuration.to_str().unwrap())])
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn programs_prove_a_circuit_with_any_files_and_a_wrong_input_is_the_clients_fault() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    for (curve, _) in CURVES {
        let file = |name| age_check(curve, name);
        for constraints in ["circuit.r1cs", "circuit.zkey"] {
            programs.bind("default", &file(constraints), Some(&file("own.wasm")));
        }
    }
    let node = node_with(folder.path(), &programs);
    let client = &node.client;
    for (name, curve, files) in [
        ("all", "bn128", &["circuit.r1cs", "circuit.sym", "circuit.zkey", "own.wasm"][..]),
        ("no-wasm", "bls12381", &["circuit.r1cs", "circuit.sym", "circuit.zkey"]),
        ("dev-key", "bn128", &["circuit.r1cs", "circuit.sym"]),
        ("key-and-names", "bn128", &["circuit.sym", "circuit.zkey"]),
        ("key-and-wasm", "bn128", &["own.wasm", "circuit.zkey"]),
    ] {
        let file = |name: &str| age_check(curve, name);
        let paths: Vec<_> = files.iter().map(|name| file(name)).collect();
        let list = (name == "key-and-names").then_some(["--inputs", LIST]);
        succeeded(add_files(client, name, &paths).args(list.iter().flatten()));
        let shown = succeeded(&mut command(client, &["circuit", "show", name]));
        let constraints = if files.contains(&"circuit.r1cs") { "r1cs" } else { "zkey" };
        assert!(shown.contains(&digest(&file(&format!("circuit.{constraints}")))), "{shown}");

        let [witnesses, proofs] = programs.runs();
        assert_signals(&proved(client, &submit(client, name, &file("input.json"))), curve);
        assert_eq!(programs.runs(), [witnesses + 1, proofs + 1], "{name}");
        assert_signals(&proved(client, &submit(client, name, &file("circuit.wtns"))), curve);
        assert_eq!(programs.runs(), [witnesses + 1, proofs + 2], "{name}");
        if !files.contains(&"own.wasm") {
            let failed = ended(client, &submit(client, name, &file("bad_input.json")));
            assert_eq!(failed["error_code"], "witness_unsatisfied", "{failed}");
            assert!(failed["error"].as_str().unwrap().contains("an assertion failed"), "{failed}");
            assert_eq!(programs.runs(), [witnesses + 2, proofs + 2], "{name} is not tried again");
        }
    }
    // The prover program fails, and the worker finds out that it is not at fault.
    let failed = ended(client, &submit(client, "key-and-names", &age("bad.wtns")));
    assert_eq!(failed["error_code"], "witness_or_key_wrong", "{failed}");

    let inputs = folder.path().join("inputs.json");
    let runs = programs.runs();
    for (json, reason) in [
        (r#"{"birth":[1,2],"salt":1,"today":1,"years":1}"#, "`birth` has 2 values"),
        (r#"{"birth":[1,2,3],"salt":1,"today":1}"#, "`years` is missing"),
        (r#"{"birth":[1,2,3],"salt":"$(id)","today":1,"years":1}"#, "`salt` is not an integer"),
        (r#"{"birth":[1,2,3],"salt":1,"today":1,"years":1,"x":1}"#, "has no input `x`"),
    ] {
        fs::write(&inputs, json).unwrap();
        for name in ["no-wasm", "key-and-names"] {
            let said = said_with(1, &prove(client, name, &inputs));
            assert!(said.contains(reason) && said.contains("422"), "{said}");
        }
    }
    assert_eq!(programs.runs(), runs);
    let log = node.said();
    assert!(!log.contains("is paused") && !log.contains(SECRET), "{log}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_program_needs_no_sym_but_gets_no_json_until_the_inputs_are_listed() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    for constraints in ["circuit.r1cs", "circuit.zkey"] {
        programs.bind("default", &age(constraints), Some(&age("own.wasm")));
    }
    let node = node_with(folder.path(), &programs);
    let client = &node.client;
    let inputs = folder.path().join("inputs.json");
    for (name, files) in
        [("key", &["circuit.zkey"][..]), ("both", &["circuit.zkey", "circuit.r1cs"])]
    {
        let paths: Vec<_> = files.iter().map(|name| age(name)).collect();
        let said = succeeded(&mut add_files(client, name, &paths));
        assert!(said.contains("takes no JSON until"), "{said}");
        let said = said_with(1, &prove(client, name, &age("input.json")));
        assert!(said.contains("--inputs") && said.contains("422"), "{said}");
        proved(client, &submit(client, name, &age("circuit.wtns")));

        for options in [&["--replace"][..], &[]] {
            let mut add = add_files(client, name, &paths);
            let said = succeeded(add.args(["--inputs", MARKED_LIST]).args(options));
            assert!(
                said.contains("(commitment, today, years)") && !said.contains("no JSON"),
                "{said}"
            );
        }
        let done = proved(client, &submit(client, name, &age("input.json")));
        assert_signals(&done, "bn128");
        assert_eq!(done["outputs_checked"], false);

        let failed = ended(client, &submit(client, name, &age("bad_input.json")));
        assert_eq!(failed["error_code"], "witness_unsatisfied", "{failed}");
        fs::write(&inputs, r#"{"birth":[1,2,3],"today":1,"years":1}"#).unwrap();
        assert!(said_with(1, &prove(client, name, &inputs)).contains("`salt` is missing"));
        fs::write(&inputs, r#"{"salt":"$(id)"}"#).unwrap();
        assert!(said_with(1, &prove(client, name, &inputs)).contains("`salt` is not an integer"));
    }
    // No worker has a program for this one.
    succeeded(&mut add_files(client, "other", &[age_check("bls12381", "circuit.zkey")]));
    let said = said_with(1, &prove(client, "other", &age("input.json")));
    assert!(said.contains("no witness generator"), "{said}");
    assert!(!node.said().contains("is paused"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_prepared_circuit_keeps_its_programs() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    programs.bind("default", &age("circuit.zkey"), Some(&age("own.wasm")));
    let node = node_with(folder.path(), &programs);
    let client = &node.client;
    let files = [age("circuit.zkey"), age("circuit.sym")];
    succeeded(add_files(client, "age", &files).args(["--inputs", LIST]));
    succeeded(&mut command(client, &["circuit", "prepare", "age", "--wait"]));
    proved(client, &submit(client, "age", &age("input.json")));
    assert_eq!(programs.runs(), [1, 1]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_large_generator_only_describes_the_inputs_for_a_witness_program() {
    let folder = tempfile::tempdir().unwrap();
    let mut programs = Programs::new(&folder.path().join("programs"), &executable());
    programs.bind("default", &age("circuit.zkey"), Some(&age("own.wasm")));
    let node = node_with(folder.path(), &programs);
    let files = [age("circuit.zkey"), large_generator(folder.path())];
    succeeded(&mut add_files(&node.client, "age", &files));
    let task = submit(&node.client, "age", &age("input.json"));
    assert_signals(&proved(&node.client, &task), "bn128");
    assert_eq!(programs.runs(), [1, 1]);
}

/// A client of a new tenant that has `age_check` without its generator.
struct Tenant {
    client: Client,
    key: String,
}

impl Tenant {
    fn new(lab: &Lab, client: &Client, name: &str) -> Self {
        let operate = |args: &[&str]| {
            command(client, args)
                .arg("--token-file")
                .arg(lab.path("token"))
                .bounded_output()
                .unwrap()
        };
        poll_until("the tenant", || {
            operate(&["tenant", "add", name]).status.success().then_some(())
        });
        let create = ["keys", "create", "a", "--role", "admin", "--tenant", name];
        let key = task(&operate(&[&create[..], &["--output", "json"]].concat()))["key"].take();
        let tenant = Self { client: client.clone(), key: key.as_str().unwrap().to_owned() };
        let files = ["circuit.r1cs", "circuit.sym", "circuit.zkey"].map(age);
        succeeded(add_files(client, "age", &files).env("ZKPNET_API_KEY", &tenant.key));
        tenant
    }

    fn ask(&self, args: &[&str]) -> Value {
        let mut command = command(&self.client, args);
        task(
            &command
                .args(["--output", "json"])
                .env("ZKPNET_API_KEY", &self.key)
                .bounded_output()
                .unwrap(),
        )
    }

    fn submit(&self, inputs: &str) -> String {
        let task = self.ask(&["task", "prove", "age", age(inputs).to_str().unwrap()]);
        task["task_id"].as_str().unwrap().to_owned()
    }

    /// Waits for a task's proof, and returns the name of its worker.
    fn prover_of(&self, task: &str) -> Value {
        self.ask(&["task", "get", task, "--wait", "120s"])["worker_id"].take()
    }

    fn assert_waits_for_program(&self, task: &str) {
        let waits = self.ask(&["task", "explain", task])["waiting_for"].take();
        assert_eq!(waits["reason"], "worker_program", "{waits}");
        assert!(waits["detail"].as_str().unwrap().contains("a witness program for circuit age"));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_task_waits_for_a_worker_that_has_the_program_of_its_own_tenant() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "60s".to_owned())];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let [shop, other] = ["shop", "other"].map(|name| Tenant::new(&lab, &client, name));
    let plain = lab.worker_with("a-plain", &hosts, &[]).0;
    let mut early = command(&client, &["task", "prove", "age"]);
    early.arg(age("input.json")).env("ZKPNET_API_KEY", &shop.key);
    assert!(said_with(1, &early.bounded_output().unwrap()).contains("no witness generator"));
    // A worker that has had the programs is turned off.
    let mut of_both = Programs::new(&lab.path("of-both"), &executable());
    for tenant in ["shop", "other"] {
        of_both.bind(tenant, &age("circuit.r1cs"), Some(&age("own.wasm")));
    }
    let file = [("ZKPNET_CONFIG", of_both.write_configuration().display().to_string())];
    let (mut off, pages) = lab.worker_with("c-off", &hosts, &file);
    off.until_ready(&pages);
    off.stop();
    let waiting = [&shop, &other].map(|tenant| tenant.submit("input.json"));
    // A finished witness does not wait behind them.
    assert_eq!(shop.prover_of(&shop.submit("circuit.wtns")), "a-plain");
    shop.assert_waits_for_program(&waiting[0]);
    let health = client.get("/health").unwrap().text;
    assert!(health.contains("no_worker"), "{health}");

    let mut programs = Programs::new(&lab.path("programs"), &executable());
    programs.bind("shop", &age("circuit.r1cs"), Some(&age("own.wasm")));
    let file = [("ZKPNET_CONFIG", programs.write_configuration().display().to_string())];
    let _equipped = lab.worker_with("b-equipped", &hosts, &file).0;
    assert_eq!(shop.prover_of(&waiting[0]), "b-equipped");
    assert_eq!(shop.prover_of(&shop.submit("input.json")), "b-equipped");
    assert_eq!(programs.runs(), [2, 2]);

    // The other tenant has the same files under the same name.
    plain.stop();
    assert_eq!(other.prover_of(&other.submit("circuit.wtns")), "b-equipped");
    other.assert_waits_for_program(&waiting[1]);
    assert_eq!(programs.runs(), [2, 2]);
}

#[test]
#[ignore = "needs circom"]
fn a_generator_in_cpp_computes_witnesses_with_circom() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    let source = "pragma circom 2.0.0;
        template Split() {
            signal input sum, parts[2], place;
            signal output product, share;
            signal pick <-- parts[place];
            sum === parts[0] + parts[1];
            product <== parts[0] * parts[1];
            share <-- sum \\ parts[0];
        }
        component main {public [sum]} = Split();";
    fs::write(file("split.circom"), source).unwrap();
    let mut circom = Command::new("circom");
    circom.args(["split.circom", "--r1cs", "--sym", "--c", "--no_asm"]);
    succeeded(circom.current_dir(folder.path()));
    succeeded(Command::new("make").arg("CFLAGS=-std=c++11 -I.").current_dir(file("split_cpp")));
    let digest = digest(&file("split.r1cs"));
    let program = file("split_cpp/split");
    let setting = format!("digest={digest};witness={}", program.display());
    let node = DevNode::start(&file("data"), &[("ZKPNET_WORKER__PROGRAMS", &setting)]);
    let client = &node.client;
    succeeded(&mut add_files(client, "split", &[file("split.r1cs"), file("split.sym")]));
    let result = |inputs: &str| {
        fs::write(file("input.json"), inputs).unwrap();
        ended(client, &submit(client, "split", &file("input.json")))
    };
    // The generator itself would round the first number, and refuse the second.
    let task =
        result(r#"{"sum": 9007199254740992, "parts": [9007199254740993, "-1"], "place": 0}"#);
    assert_eq!(task["snarkjs"]["publicSignals"][2], "9007199254740992", "{task}");
    for (parts, host, code, reason) in [
        ([1, 2], 0, "witness_unsatisfied", "an assertion failed"),
        ([0, 2], 0, "witness_unsatisfied", "a division by zero"),
        ([1, 1], 2_000_000_000, "generator_failed", "signal 11"),
    ] {
        let task = result(&json!({"sum": 2, "parts": parts, "place": host}).to_string());
        assert_eq!(task["error_code"], code, "{task}");
        assert!(task["error"].as_str().unwrap().contains(reason), "{task}");
    }
}
