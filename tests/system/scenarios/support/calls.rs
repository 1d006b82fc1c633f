//! Blocking calls. Their callers learn no task's id, so the public signal connects a call with its
//! task.

use super::circuits::{self, CALLED, SLOW};
use super::client::Client;
use super::statements::{Kind, Statements};
use super::{Cluster, LIMIT, poll_until};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use zkpnet_test_support::programs::{digest, write_script};
use zkpnet_test_support::zkpnet;

/// The `http.wait_max` of a cluster that takes blocking calls. It is shorter than the wait of
/// `Plan::impatient`, as it is by default.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(3);

/// The blocking calls to one cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    /// The API key of each circuit.
    keys: Arc<Mutex<BTreeMap<&'static str, String>>>,
    /// The number of each call, and the proof that it got.
    made: Arc<Mutex<BTreeMap<u64, Option<Value>>>>,
}

impl Cluster {
    /// Sets up the processes before they start. A program makes the proofs of [`SLOW`]. It sleeps
    /// for a second, so that workers can be overloaded while the machine is not.
    pub(crate) fn prepare_for_calls(&mut self, workers: &[&str]) {
        let r1cs = self.folder().join("slow.r1cs");
        let program = self.folder().join("slow-prover");
        std::fs::write(&r1cs, SLOW.r1cs()).unwrap();
        let zkpnet = zkpnet().get_program().display().to_string();
        let commands = format!("sleep 1\nexec '{zkpnet}' groth16 prove --allow-test-key \"$@\"");
        write_script(&program, &commands);
        let entry = format!("digest={};prover={}", digest(&r1cs), program.display());
        for worker in workers {
            self.process(worker).set_variable("ZKPNET_WORKER__PROGRAMS", &entry);
        }
        let wait_max = format!("{}s", WAIT_MAX.as_secs());
        for host in [self.coordinators.clone(), vec!["gateway".to_owned()]].concat() {
            self.process(&host).set_variable("ZKPNET_HTTP__WAIT_MAX", &wait_max);
        }
    }

    /// Adds the circuits of blocking calls, each with an API key.
    pub(crate) fn add_called_circuits(&self) {
        let client = self.client("gateway", LIMIT);
        for circuit in [CALLED, SLOW] {
            poll_until("the circuit", || circuit.try_add_with_generator(&client));
            let request = json!({"name": "caller", "role": "prove", "circuit": circuit.name});
            let key = poll_until("an API key", || {
                let response = client.post("/api/v1/keys", &[], &request).ok()?;
                assert!(response.status == 201 || response.status == 503, "{response:?}");
                Some(response.body["key"].as_str()?.to_owned())
            });
            self.book.calls.keys.lock().unwrap().insert(circuit.name, key);
        }
    }
}

impl Calls {
    /// Makes the call of this number. Returns whether it got a proof.
    pub(crate) fn make(&self, client: &Client, number: u64) -> bool {
        let name = Kind::of(number).circuit().unwrap().name;
        let key = self.keys.lock().unwrap()[name].clone();
        self.made.lock().unwrap().insert(number, None);
        let path = format!("/api/v1/circuits/{name}/input?key={key}");
        let proof = client.call(&path, &json!({"secret": number.to_string()}));
        let is_proved = proof.is_some();
        self.made.lock().unwrap().insert(number, proof);
        is_proved
    }

    /// Whether a task in a list belongs to a blocking call.
    pub(super) fn owns(task: &Value) -> bool {
        let name = task["circuit"].as_str().unwrap().split(':').next();
        [CALLED, SLOW].iter().any(|circuit| Some(circuit.name) == name)
    }

    /// Waits for the end of all tasks of calls. Each call must have been proved once at most, and
    /// its caller must have got that proof or none. Returns how many tasks were completed.
    pub(super) fn check(
        &self,
        cluster: &Cluster,
        tasks: &[Value],
        harm: &mut Vec<String>,
    ) -> usize {
        let made = self.made.lock().unwrap().clone();
        let signal = |number| format!("0x{:064x}", circuits::signal(number));
        let mut unproved: BTreeMap<_, _> =
            made.iter().map(|call| (signal(*call.0), call)).collect();
        let client = cluster.client("gateway", LIMIT);
        let mut statements = Statements::default();
        for id in tasks.iter().map(|task| task["task_id"].as_str().unwrap()) {
            let task = poll_until("the task of a call to end", || {
                let (_, task) = client.look(id, "?wait=1s");
                let is_over =
                    matches!(task["status"].as_str()?, "completed" | "failed" | "cancelled");
                is_over.then_some(task)
            });
            if task["status"] != "completed" {
                continue;
            }
            let signal = task["public_inputs"]["signal_0"].as_str().unwrap();
            let Some((number, got)) = unproved.remove(signal) else {
                harm.push(format!("no call asked for this proof, or it was made twice: {task}"));
                continue;
            };
            if got.as_ref().is_some_and(|proof| *proof != task["snarkjs"]["proof"]) {
                harm.push(format!("call {number} got another proof than that of {task}"));
            }
            let wrong = statements.check(cluster, *number, &task).err();
            harm.extend(wrong.map(|what| format!("call {number}: {what}: {task}")));
        }
        let answered = unproved.values().filter(|(_, got)| got.is_some());
        harm.extend(answered.map(|(number, _)| format!("no task has the proof of call {number}")));
        if !made.is_empty() {
            let answered = made.values().flatten().count();
            println!("blocking calls: {} made, {answered} answered with a proof", made.len());
        }
        made.len() - unproved.len()
    }
}
