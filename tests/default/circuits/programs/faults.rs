//! Programs that crash, hang, lie or take too much, and what a program can see.

use super::*;
use std::time::Duration;

/// Starts two processes that never end. One leaves its parent, its group and its session.
const FORK: &str = "(setsid sleep 1000 & echo $! >> $LAB/pids); sleep 1000 & echo $! >> $LAB/pids
    echo $$ >> $LAB/pids; pwd > $LAB/folder; touch $LAB/forked";

/// After this, the inputs may be the cause of a failure.
const READ: &str = r#"cat "$1" > /dev/null"#;

/// A coordinator with `age_check` and no generator, and a worker whose programs the test writes.
struct ProgramCluster {
    client: Client,
    worker: Option<Process>,
    coordinator: Process,
    hosts: Vec<Host>,
    lab: Lab,
}

impl ProgramCluster {
    /// `limits` are further keys of the entry in `worker.programs`.
    fn start(limits: &str) -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(1, "coordinator");
        let settings = [
            // A worker that a busy machine delays must not be lost.
            ("ZKPNET_TASKS__LEASE_DURATION", "60s".to_owned()),
            ("ZKPNET_TASKS__MAX_ATTEMPTS", "1".to_owned()),
            ("ZKPNET_LOG__LEVEL", "debug".to_owned()),
        ];
        let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
        lab.ready(&hosts[0]);
        let client = hosts[0].client();
        let mut add =
            add_files(&client, "age", &["circuit.r1cs", "circuit.sym", "circuit.zkey"].map(age));
        succeeded(add.arg("--token-file").arg(lab.path("token")));
        let mut cluster = Self { client, worker: None, coordinator, hosts, lab };
        cluster.repair();
        cluster.start_worker(limits);
        cluster
    }

    fn start_worker(&mut self, limits: &str) {
        self.start_worker_with_grace(limits, "1s");
    }

    fn start_worker_with_grace(&mut self, limits: &str, grace: &str) {
        let [lab, witness, prover] = ["", "witness", "prover"].map(|name| self.lab.path(name));
        let entry = format!(
            "digest={};witness={};prover={};environment=LAB={} AGE={} PROGRAM={} PASSED;{limits}",
            digest(&age("circuit.r1cs")),
            witness.display(),
            prover.display(),
            lab.display(),
            age("").display(),
            executable().display(),
        );
        let settings = [
            ("ZKPNET_WORKER__PROGRAMS", entry),
            ("ZKPNET_LOG__LEVEL", "debug".to_owned()),
            ("ZKPNET_SHUTDOWN__GRACE", grace.to_owned()),
            ("PASSED", "on".to_owned()),
        ];
        // The worker inherits a descriptor, as from a careless service manager.
        let mut worker = Command::new("sh");
        worker.args(["-c", r#"exec "$0" "$@" 7< /etc/passwd"#]).arg(executable());
        let (mut worker, pages) = self.lab.worker_of(worker, "worker", &self.hosts, &settings);
        worker.until_ready(&pages);
        self.worker = Some(worker);
    }

    fn write(&self, step: &str, commands: &str) {
        write_script(&self.lab.path(step), commands);
    }

    fn repair(&self) {
        self.write("witness", r#"cat $AGE/circuit.wtns > "$2""#);
        self.write("prover", r#"cat $AGE/proof.json > "$3""#);
    }

    fn prove(&self, inputs: &Path) -> Value {
        ended(&self.client, &submit(&self.client, "age", inputs))
    }

    /// Checks that a task fails with this program, and that the worker is to blame.
    fn fails(&self, step: &str, commands: &str, reason: &str) {
        self.write(step, commands);
        let task = self.prove(&age("input.json"));
        let attempt = &task["attempt_history"][0];
        assert_eq!(attempt["cause"], "prover_error", "{commands}: {task}");
        let message = attempt["message"].as_str().unwrap();
        assert!(message.starts_with(&format!("the {step} program {reason}")), "{commands}: {task}");
        assert!(!task.to_string().contains(SECRET), "{task}");
        // A proof in between keeps the worker from being paused.
        self.repair();
        assert_signals(&self.prove(&age("input.json")), "bn128");
    }

    /// Checks that the task fails if the witness program reads its inputs and then does this, and
    /// that the worker is not paused.
    fn fails_on_inputs(&self, circuit: &str, commands: &str, reason: &str) {
        self.write("witness", &format!("{READ}; {commands}"));
        let task = ended(&self.client, &submit(&self.client, circuit, &age("input.json")));
        let attempt = &task["attempt_history"][0];
        assert_eq!([&task["status"], &attempt["cause"]], ["failed", "generator_failed"], "{task}");
        assert!(attempt["message"].as_str().unwrap().contains(reason), "{commands}: {task}");
        assert!(!task.to_string().contains(SECRET), "{task}");
        assert!(!self.coordinator.said().contains("is paused"), "{commands}");
    }

    /// Adds the circuit `checked`, whose witnesses the coordinator computes, too.
    fn add_with_generator(&self) {
        let files = ["circuit.r1cs", "own.wasm", "circuit.zkey"].map(age);
        let mut add = add_files(&self.client, "checked", &files);
        succeeded(add.arg("--token-file").arg(self.lab.path("token")));
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.lab.path(name)).unwrap()
    }

    /// Submits a task whose program forks and hangs. Returns when it does.
    fn hang(&self) -> String {
        self.write("witness", &format!("{FORK}; wait"));
        let task = submit(&self.client, "age", &age("input.json"));
        poll_until("the program to fork", || fs::remove_file(self.lab.path("forked")).ok());
        task
    }

    fn until_nothing_is_left(&self) {
        let pids = self.read("pids");
        let processes = pids.lines().map(|pid| Path::new("/proc").join(pid));
        for path in processes.chain([self.read("folder").trim().into()]) {
            poll_until(&format!("{} to go", path.display()), || (!path.exists()).then_some(()));
        }
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn no_point_of_a_programs_proof_leaves_the_worker() {
    let cluster = ProgramCluster::start("");
    let [first, second] = [(); 2].map(|()| cluster.prove(&age("input.json")));
    [&first, &second].into_iter().for_each(|task| assert_signals(task, "bn128"));
    let fixed = crate::circuits::as_shipped::read_json(&age("proof.json"));
    for point in ["pi_a", "pi_b", "pi_c"] {
        let [first, second] = [&first, &second].map(|task| &task["snarkjs"]["proof"][point]);
        assert!(first != second && ![first, second].contains(&&fixed[point]), "{point}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_failure_that_no_input_explains_is_the_workers_fault_and_no_output_is_in_a_log() {
    let cluster = ProgramCluster::start("");
    let spill = r#"cat "$1"; cat "$1" >&2"#;
    let genuine = fs::read_to_string(age("input.json")).unwrap();
    cluster.fails("witness", "exit 3", "exited with code 3, without reading its inputs");
    cluster.fails_on_inputs("age", &format!("{spill}; kill -SEGV $$"), "was ended by signal 11");
    cluster.fails("witness", "kill -KILL 0", "was ended by signal 9");
    cluster.fails("witness", "true", "wrote no valid .wtns file");
    cluster.fails("witness", r#"rm "$2"; mkfifo "$2""#, "wrote no valid .wtns file");
    cluster.fails("witness", r#"head -c 1000000 /dev/zero > "$2""#, "wrote a file of more than");
    let other_curve = r#"cat $AGE/../../bls12381/age_check/circuit.wtns > "$2""#;
    cluster.fails("witness", other_curve, "wrote a witness that is for bls12-381");
    cluster.fails("prover", &format!("{spill}; exit 1"), "exited with code 1");
    cluster.fails("prover", r#"echo {} > "$3""#, "wrote no valid proof.json");

    // These witnesses and proofs are valid, but for another public or private input.
    for (own, other) in [(r#""years": 18"#, r#""years": 17"#), ("2004", "2003")] {
        fs::write(cluster.lab.path("other.json"), genuine.replace(own, other)).unwrap();
        let witness = r#"$PROGRAM wtns calculate $AGE/own.wasm $LAB/other.json "$2""#;
        cluster.fails("witness", witness, "wrote a witness for other inputs");
        let proof = r#"$PROGRAM groth16 fullprove $LAB/other.json $AGE/own.wasm "$1" "$3" "$4""#;
        cluster.fails("prover", proof, "wrote a proof that does not verify");
    }
    for log in [cluster.coordinator.said(), cluster.worker.as_ref().unwrap().said()] {
        assert!(!log.contains(SECRET), "an input is in a log");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn wrong_inputs_fail_their_task_at_once_and_pause_no_worker() {
    let cluster = ProgramCluster::start("");
    for (commands, reason) in [
        ("echo Failed assert in template/function A line 1; kill -ABRT $$", "an assertion failed"),
        ("echo Out of bounds exception in template/function A; kill -ABRT $$", "out of bounds"),
        ("echo Division by zero in template/function A; kill -ABRT $$", "a division by zero"),
        ("exit 65", "it refused them"),
        ("kill -FPE $$", "a division by zero"),
    ] {
        cluster.write("witness", commands);
        for _ in 0..2 {
            let task = cluster.prove(&age("input.json"));
            assert_eq!(task["error_code"], "witness_unsatisfied", "{task}");
            assert!(task["error"].as_str().unwrap().contains(reason), "{task}");
        }
    }
    // A stale `.sym` has other names than the program.
    cluster.write("witness", "echo Signal not found; kill -ABRT $$");
    for _ in 0..4 {
        assert_eq!(cluster.prove(&age("input.json"))["error_code"], "generator_failed");
    }
    // A witness graph checks no assertion, and rapidsnark then writes a false proof.
    cluster.write("witness", r#"cat $AGE/bad.wtns > "$2""#);
    let wrong = Witness::read(File::open(age("bad.wtns")).unwrap()).unwrap();
    let value = |wire: usize| {
        let digits: Vec<u8> = wrong.values()[wire].iter().rev().copied().collect();
        format!("0x{}", hex::encode(digits))
    };
    let inputs = json!({"today": value(2), "years": value(3), "birth": ([4, 5, 6].map(value)), "salt": value(7)});
    fs::write(cluster.lab.path("wrong.json"), inputs.to_string()).unwrap();
    for commands in [r#"echo {} > "$3""#, r#"head -c 100000 /dev/zero > "$3""#] {
        cluster.write("prover", commands);
        let task = cluster.prove(&cluster.lab.path("wrong.json"));
        assert_eq!(task["error_code"], "witness_unsatisfied", "{task}");
        assert!(task["error"].as_str().unwrap().contains("constraint 406"), "{task}");
    }
    assert!(!cluster.coordinator.said().contains("is paused"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn no_crash_that_inputs_can_cause_pauses_a_worker() {
    let cluster = ProgramCluster::start("");
    cluster.add_with_generator();
    for circuit in ["age", "checked"] {
        for (commands, reason) in [
            ("kill -SEGV $$", "was ended by signal 11"),
            ("kill -KILL $$", "was ended by signal 9"),
            ("exit 101", "exited with code 101"),
            (r#"cat "$1" > "$2""#, "wrote no valid .wtns file"),
        ] {
            cluster.fails_on_inputs(circuit, commands, reason);
        }
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_program_that_disagrees_with_the_generator_pauses_no_worker() {
    let cluster = ProgramCluster::start("");
    cluster.add_with_generator();
    let other = fs::read_to_string(age("input.json")).unwrap().replace("2004", "2003");
    fs::write(cluster.lab.path("other.json"), other).unwrap();
    cluster.write("prover", r#"$PROGRAM groth16 prove "$@""#);
    let witness = r#"$PROGRAM wtns calculate $AGE/own.wasm $LAB/other.json "$2""#;
    for _ in 0..3 {
        cluster.fails_on_inputs("checked", witness, "a witness for other inputs");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_broken_program_loses_no_task_and_only_a_sound_program_refutes_it() {
    let cluster = ProgramCluster::start("");
    cluster.add_with_generator();
    let mut sound = Programs::new(&cluster.lab.path("sound"), &executable());
    sound.bind("default", &age("circuit.r1cs"), Some(&age("own.wasm")));
    let file = [("ZKPNET_CONFIG", sound.write_configuration().display().to_string())];
    // The first worker has the key in memory, and its name comes first. So it gets each task first.
    cluster.fails_on_inputs("checked", "kill -SEGV $$", "signal 11");
    let prove_beside = |name, settings: &[(&'static str, String)], crashes| {
        let (mut second, pages) = cluster.lab.worker_with(name, &cluster.hosts, settings);
        second.until_ready(&pages);
        for _ in 0..crashes {
            poll_until("a task that the first worker fails", || {
                let task =
                    ended(&cluster.client, &submit(&cluster.client, "checked", &age("input.json")));
                assert_signals(&task, "bn128");
                (task["attempt_history"][0]["cause"] == "generator_failed").then_some(())
            });
        }
        second.stop();
    };
    let is_paused = || cluster.coordinator.said().contains("is paused");
    prove_beside("x-generator", &[], 4);
    assert!(!is_paused());
    prove_beside("y-program", &file, 3);
    poll_until("the pause", || is_paused().then_some(()));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn memory_and_output_are_limited() {
    let cluster = ProgramCluster::start("memory_bytes_max=32MiB");
    cluster.fails("witness", "yes", "printed more than 64 MiB");
    let too_much = "used more than its memory_bytes_max of 32 MiB";
    // `tail` keeps a line in memory until it ends.
    let eat = "(head -c 100000000 /dev/zero; sleep 1000) | tail";
    cluster.fails("witness", &format!("{READ}; {eat}"), too_much);
    cluster.fails("prover", &format!("(setsid sh -c '{eat}' &); sleep 1000"), too_much);
    cluster.fails("witness", r#"exec cat /dev/zero > "$2""#, too_much);
    let files = "for name in a b; do head -c 20000000 /dev/zero > $name; done; sleep 1000";
    cluster.fails("witness", files, too_much);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_program_that_hangs_is_ended_and_its_task_can_be_retried() {
    let mut cluster = ProgramCluster::start("time_max=200ms");
    cluster.write("witness", &format!("{READ}; sleep 1000"));
    // The task's input is too long for the log.
    let padded =
        fs::read_to_string(age("input.json")).unwrap().replace(',', &(" ".repeat(20_000) + ","));
    let body = format!(r#"{{"inputs": {padded}}}"#);
    let task = cluster.client.send("POST", "/api/v1/circuits/age/prove", &[], body.as_bytes());
    let task = ended(&cluster.client, task.unwrap().body["task_id"].as_str().unwrap());
    let message = task["attempt_history"][0]["message"].as_str().unwrap();
    assert!(message.starts_with("the witness program ran for longer than its time_max of 200ms"));

    cluster.worker.take().unwrap().stop();
    let path = format!("/api/v1/tasks/{}", task["task_id"].as_str().unwrap());
    let again = cluster.client.post(&format!("{path}/retry"), &[], &json!({})).unwrap().body;
    let again = again["task_id"].as_str().unwrap();
    let waits = cluster.client.get(&format!("/api/v1/tasks/{again}/explain")).unwrap().body;
    assert_eq!(waits["waiting_for"]["reason"], "worker_program", "{waits}");
    cluster.repair();
    cluster.start_worker("");
    proved(&cluster.client, again);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn no_process_outlives_its_run_its_task_or_its_worker() {
    let mut cluster = ProgramCluster::start("");
    cluster.write("witness", &format!(r#"{FORK}; rm $LAB/forked; cat $AGE/circuit.wtns > "$2""#));
    assert_signals(&cluster.prove(&age("input.json")), "bn128");
    cluster.until_nothing_is_left();

    let cancel = |cluster: &ProgramCluster, task: &str| {
        cluster.client.post(&format!("/api/v1/tasks/{task}/cancel"), &[], &json!({})).unwrap();
    };
    cancel(&cluster, &cluster.hang());
    cluster.until_nothing_is_left();

    let task = cluster.hang();
    cluster.worker.take().unwrap().stop();
    cluster.until_nothing_is_left();
    cancel(&cluster, &task);

    cluster.start_worker("");
    cluster.hang();
    cluster.worker.take().unwrap().kill();
    cluster.until_nothing_is_left();
}

/// A grace that no test waits for.
const LONG_GRACE: &str = "10m";
const EXIT_LIMIT: Duration = Duration::from_secs(60);

fn signal_twice(process: &Process, signal: &str) {
    process.signal(signal);
    poll_until("the shutdown", || process.said().contains("shutting down").then_some(()));
    process.signal(signal);
}

fn until_in_progress(client: &Client, task: &str) {
    poll_until("the task's start", || {
        let task = client.get(&format!("/api/v1/tasks/{task}")).ok()?.body;
        (task["status"] == "in_progress").then_some(())
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_second_signal_returns_the_task_and_ends_the_worker_with_its_programs() {
    let mut cluster = ProgramCluster::start("");
    cluster.worker.take().unwrap().stop();
    let quit = |cluster: &mut ProgramCluster, signal| {
        let mut worker = cluster.worker.take().unwrap();
        signal_twice(&worker, signal);
        assert!(worker.wait(EXIT_LIMIT).success());
        cluster.until_nothing_is_left();
    };
    cluster.start_worker_with_grace("", LONG_GRACE);
    let task = cluster.hang();
    until_in_progress(&cluster.client, &task);
    quit(&mut cluster, "TERM");
    poll_until("an empty list", || {
        (cluster.client.get("/api/v1/workers").ok()?.body["workers"] == json!([])).then_some(())
    });
    // The task has only one attempt.
    cluster.repair();
    cluster.start_worker_with_grace("", LONG_GRACE);
    proved(&cluster.client, &task);

    cluster.hang();
    cluster.coordinator.signal("STOP");
    quit(&mut cluster, "INT");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_second_signal_to_a_dev_node_costs_its_task_no_attempt() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("witness");
    write_script(&program, "sleep 1000");
    let entry = format!("digest={};witness={}", digest(&age("circuit.r1cs")), program.display());
    let settings = [
        ("ZKPNET_WORKER__PROGRAMS", entry.as_str()),
        ("ZKPNET_SHUTDOWN__GRACE", LONG_GRACE),
        ("ZKPNET_TASKS__MAX_ATTEMPTS", "1"),
    ];
    let mut node = DevNode::start(&folder.path().join("data"), &settings);
    let files = ["circuit.r1cs", "circuit.sym", "circuit.zkey"].map(age);
    succeeded(&mut add_files(&node.client, "age", &files));
    let task = submit(&node.client, "age", &age("input.json"));
    until_in_progress(&node.client, &task);
    signal_twice(&node, "INT");
    assert!(node.wait(EXIT_LIMIT).success());
    write_script(&program, &format!(r#"cat {} > "$2""#, age("circuit.wtns").display()));
    let node = DevNode::start(&folder.path().join("data"), &settings);
    let task = ended(&node.client, &task);
    assert_eq!(
        [&task["status"], &task["attempt_history"][0]["outcome"]],
        ["completed", "returned"],
        "{task}"
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn the_estimate_of_a_task_has_the_cpu_time_of_its_programs_without_their_waits() {
    let mut cluster = ProgramCluster::start("");
    // The system ends the child after one second of CPU time.
    let burn = "sh -c 'ulimit -t 1; while :; do :; done'";
    cluster.write("witness", &format!(r#"{burn}; sleep 1; cat $AGE/circuit.wtns > "$2""#));
    assert_signals(&cluster.prove(&age("input.json")), "bn128");
    cluster.worker.take().unwrap().stop();
    submit(&cluster.client, "age", &age("input.json"));
    let page = cluster.client.get("/metrics").unwrap().text;
    let series = r#"zkpnet_work_cpu_seconds{state="waiting",memory_gib="1"} "#;
    let seconds = page.lines().find_map(|line| line.strip_prefix(series)).unwrap();
    assert!((0.5..2.0).contains(&seconds.parse::<f64>().unwrap()), "{seconds}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_task_loses_no_attempt_while_its_program_is_missing() {
    let cluster = ProgramCluster::start("");
    assert_signals(&cluster.prove(&age("input.json")), "bn128");
    fs::remove_file(cluster.lab.path("prover")).unwrap();
    let task = submit(&cluster.client, "age", &age("input.json"));
    poll_until("the worker to return the task", || {
        cluster.worker.as_ref()?.said().contains("the prover program cannot be run").then_some(())
    });
    write_script(&cluster.lab.path("new"), r#"cat $AGE/proof.json > "$3""#);
    fs::rename(cluster.lab.path("new"), cluster.lab.path("prover")).unwrap();
    proved(&cluster.client, &task);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_program_gets_plain_inputs_in_memory_and_nothing_else_of_the_worker() {
    let cluster = ProgramCluster::start("");
    let commands = r#"cat "$1" > $LAB/input; readlink -m "$1" "$2" > $LAB/files
        tr '\0' '\n' < /proc/$$/environ > $LAB/environment
        ls -l /proc/self/fd/ > $LAB/descriptors
        echo $(ulimit -Hc) $(stat -f -c %T .) $(stat -c %a .) > $LAB/facts
        cat $AGE/circuit.wtns > "$2""#;
    cluster.write("witness", commands);
    let typed = format!(
        r#"{{"years": "0x12", "salt": {SECRET}, "birth": [[2004.0], "0b10", 29], "today": 20261217}}"#
    );
    fs::write(cluster.lab.path("typed.json"), typed).unwrap();
    assert_signals(&cluster.prove(&cluster.lab.path("typed.json")), "bn128");

    let plain = r#"{"today":"20261217","years":"18","birth":["2004","2","29"],"salt":"SALT"}"#;
    assert_eq!(cluster.read("input"), plain.replace("SALT", SECRET));
    let files = cluster.read("files");
    assert!(files.lines().all(|file| file.starts_with("/memfd:")), "{files}");
    let environment = cluster.read("environment");
    let mut names: Vec<_> = environment.lines().filter_map(|line| line.split('=').next()).collect();
    names.sort_unstable();
    let own = ["OMP_NUM_THREADS", "PASSED", "PATH", "PROGRAM", "RAYON_NUM_THREADS", "TMPDIR"];
    assert_eq!(names, [&["AGE", "LAB"][..], &own].concat());
    assert!(environment.contains("PASSED=on\n"), "{environment}");
    // The fourth is the listing's own.
    let descriptors = cluster.read("descriptors");
    assert_eq!(descriptors.matches(" -> ").count(), 4, "{descriptors}");
    assert_eq!(cluster.read("facts"), "0 tmpfs 700\n");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn programs_that_do_not_fit_into_the_memory_together_run_one_after_the_other() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("witness");
    let busy = folder.path().join("busy");
    let busy = busy.display();
    let witness = age("circuit.wtns");
    let commands = format!("mkdir {busy} || exit 65; sleep 0.3; rmdir {busy}");
    write_script(&program, &format!(r#"{commands}; cat {} > "$2""#, witness.display()));
    let digest = digest(&age("circuit.zkey"));
    let entry = format!("digest={digest};witness={};memory_bytes_max=600MiB", program.display());
    let settings = [
        ("ZKPNET_WORKER__PROGRAMS", &*entry),
        ("ZKPNET_PROVER__THREADS", "8"),
        ("ZKPNET_PROVER__PROOFS_MEMORY_BYTES_MAX", "1GiB"),
    ];
    let node = DevNode::start(&folder.path().join("data"), &settings);
    let files = [age("circuit.zkey"), age("circuit.sym")];
    succeeded(add_files(&node.client, "age", &files).args(["--inputs", LIST]));
    for task in [(); 5].map(|()| submit(&node.client, "age", &age("input.json"))) {
        proved(&node.client, &task);
    }
}
