//! The main job, which every shipped deployment must do: add circuits, prove from JSON and from a
//! large witness, refuse wrong inputs, and report it all as events.
//!
//! The job uses only the program and curl, as a user does. curl repeats a witness only after 503,
//! so it shows faults that the program's retries would hide. Other suites include this
//! file, too.

use serde_json::{Value, json};
use std::io::Cursor;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{
    LIMIT, Process, poll_every, poll_until, said_with, succeeded, without_settings, zkpnet,
};

/// A private input. The JSON inputs and the witnesses contain it as this text.
pub(crate) const CANARY: &str = "2718281828459045235360287471352";

/// A witness of this many wires exceeds the default of `http.body_limit_bytes`, so it is streamed.
const WIRES: usize = 330_000;
const SMALL: &str = "acceptance-age";
const LARGE: &str = "acceptance-wide";

/// A service that is ready and has a worker.
pub(crate) struct Service {
    /// With the scheme, and without a slash at the end.
    pub(crate) url: String,
    /// A key of the role `admin`, if the service requires keys or has a token.
    pub(crate) api_key: Option<String>,
    pub(crate) ca_file: Option<PathBuf>,
}

/// Does the job, and panics if any part fails. It can be repeated on the same service.
pub(crate) fn main_job(service: &Service) {
    println!("the main job at {}", service.url);
    let job = Job { service, folder: tempfile::tempdir().unwrap() };
    job.add_circuits();
    let mut events = job.follow_events();
    let tasks = [job.prove_from_json(), job.prove_from_a_large_witness()];
    job.send_wrong_inputs();
    for task in tasks {
        poll_until(&format!("the event that {task} is completed"), || {
            assert_eq!(events.ended(), None, "the stream of events has ended");
            let said = events.said();
            assert!(!said.contains(CANARY), "an input is in an event");
            let data = said.lines().filter_map(|line| line.strip_prefix("data: "));
            let mut changes = data.filter_map(|data| serde_json::from_str::<Value>(data).ok());
            changes.find(|event| event["task_id"] == task && event["change"] == "completed")
        });
    }
}

struct Job<'a> {
    service: &'a Service,
    folder: tempfile::TempDir,
}

impl Job<'_> {
    fn add_circuits(&self) {
        let mut add = self.zkpnet(&["circuit", "add", "--name", SMALL]);
        add.arg("--wasm").arg(age_check("own.wasm")).arg("--zkey").arg(age_check("circuit.zkey"));
        succeeded(&mut add);
        self.write("wide.r1cs", &wide_circuit());
        succeeded(&mut self.zkpnet(&["circuit", "add", "--name", LARGE, "--dev-key", "wide.r1cs"]));
    }

    /// Returns when the stream is open, so that it has every later event.
    fn follow_events(&self) -> Process {
        let mut curl = self.curl("/api/v1/events");
        let mut events = Process::start(curl.arg("--no-buffer"), &self.path("events"));
        poll_until("the stream of events to open", || {
            assert_eq!(events.ended(), None, "there is no stream of events");
            events.said().lines().any(|line| line.starts_with("id: ")).then_some(())
        });
        events
    }

    fn prove_from_json(&self) -> String {
        self.write("inputs.json", &inputs(2004));
        let mut prove = self.zkpnet(&["task", "prove", SMALL, "inputs.json", "--output", "json"]);
        let task = task_id(&succeeded(&mut prove));
        // The key is the one that snarkjs made, not the service's copy.
        let signals = self.verified(&task, &age_check("verification_key.json"));
        assert_eq!(signals[1..], ["20261217", "18"]);
        task
    }

    fn prove_from_a_large_witness(&self) -> String {
        let task = task_id(&self.send_witness(9, 202));
        assert_eq!(self.verified(&task, &Path::new(&task).join("verification_key.json")), ["9"]);
        task
    }

    fn send_wrong_inputs(&self) {
        self.write("wrong.json", &inputs(2020));
        let output = self.zkpnet(&["task", "prove", SMALL, "wrong.json"]).bounded_output().unwrap();
        let refusals = [
            (said_with(1, &output), "an assertion failed"),
            (self.send_witness(8, 422), "does not satisfy constraint 0"),
        ];
        for (said, reason) in refusals {
            assert!(said.contains("invalid_inputs") && said.contains(reason), "{said}");
            assert!(!said.contains(CANARY), "an input is in a refusal");
        }
    }

    /// Sends a witness that claims `square` as the square of 3. Returns the response's body.
    fn send_witness(&self, square: u8, status: u16) -> String {
        self.write("wide.wtns", &wide_witness(square));
        let mut curl = self.curl(&format!("/api/v1/circuits/{LARGE}/prove"));
        curl.args(["-X", "POST", "-T", "wide.wtns", "-w", "\n%{http_code}"]);
        curl.args(["-H", "Content-Type: application/octet-stream"]);
        curl.arg("-H").arg(format!("Idempotency-Key: {}", uuid::Uuid::new_v4()));
        // A busy machine can cause an election.
        let said = poll_every(Duration::from_secs(1), "an answer other than 503", || {
            Some(succeeded(&mut curl)).filter(|said| !said.ends_with("\n503"))
        });
        let (body, code) = said.rsplit_once('\n').unwrap();
        assert_eq!(code, status.to_string(), "{body}");
        body.to_owned()
    }

    /// Follows the task to its end, and verifies its proof without the service. Returns the public
    /// signals.
    fn verified(&self, task: &str, key: &Path) -> Vec<String> {
        let changes = succeeded(&mut self.zkpnet(&["task", "watch", task, "--output", "json"]));
        let last: Value = serde_json::from_str(changes.lines().last().unwrap()).unwrap();
        assert_eq!(last["status"], "completed", "{changes}");
        succeeded(&mut self.zkpnet(&["proof", "export", task, "--to", task]));
        let [public, proof] = ["public.json", "proof.json"].map(|name| self.path(task).join(name));
        succeeded(self.zkpnet(&["proof", "verify"]).arg(key).arg(&public).arg(proof));
        serde_json::from_slice(&std::fs::read(public).unwrap()).unwrap()
    }

    /// The program as a client of the service, with a time limit.
    fn zkpnet(&self, arguments: &[&str]) -> Command {
        let mut command = self.command("timeout");
        // An emulated coordinator takes minutes to make a key.
        let limit = LIMIT * if std::env::var_os("ZKPNET_AARCH64").is_some() { 5 } else { 1 };
        command.arg(limit.as_secs().to_string()).arg(zkpnet().get_program()).args(arguments);
        command.env("ZKPNET_SERVER", &self.service.url);
        command.envs(self.service.api_key.iter().map(|key| ("ZKPNET_API_KEY", key)));
        command.envs(self.service.ca_file.iter().map(|file| ("ZKPNET_CA_FILE", file)));
        command
    }

    fn curl(&self, path: &str) -> Command {
        let mut command = self.command("curl");
        // The stream of events stays open during all other steps.
        command.args([
            "--silent",
            "--show-error",
            "--max-time",
            &(3 * LIMIT.as_secs()).to_string(),
        ]);
        if let Some(key) = &self.service.api_key {
            command.arg("-H").arg(format!("Authorization: Bearer {key}"));
        }
        if let Some(file) = &self.service.ca_file {
            command.arg("--cacert").arg(file);
        }
        command.arg(format!("{}{path}", self.service.url));
        command
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        without_settings(&mut command);
        command.current_dir(self.folder.path()).env("NO_PROXY", "*").env("no_proxy", "*");
        command
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, content: &[u8]) {
        std::fs::write(self.path(name), content).unwrap();
    }
}

fn task_id(response: &str) -> String {
    let task: Value = serde_json::from_str(response).unwrap_or_else(|_| panic!("{response}"));
    task["task_id"].as_str().unwrap_or_else(|| panic!("{response}")).to_owned()
}

pub(crate) fn age_check(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom/bn128/age_check").join(file)
}

/// The claim that a person with this year of birth is an adult in 2026.
fn inputs(year: u16) -> Vec<u8> {
    let inputs = json!({"birth": [year, 2, 29], "salt": CANARY, "today": 20_261_217, "years": 18});
    inputs.to_string().into_bytes()
}

/// A value of the field from its lowest bytes.
fn value(bytes: &[u8]) -> [u8; 32] {
    std::array::from_fn(|position| bytes.get(position).copied().unwrap_or(0))
}

/// A circuit whose output is the square of wire 2. No constraint uses the other wires, so its key
/// and its proofs take little time.
pub(crate) fn wide_circuit() -> Vec<u8> {
    let matrices = [2, 2, 1].map(|wire| {
        let mut matrix = Matrix::default();
        matrix.push([Term { wire, coefficient: 0 }]);
        matrix
    });
    let r1cs = R1cs {
        curve: Curve::Bn254,
        wires: WIRES as u32,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 1,
        matrices,
        coefficients: vec![value(&[1])],
    };
    let mut file = Cursor::new(Vec::new());
    r1cs.write(&mut file).unwrap();
    file.into_inner()
}

fn wide_witness(square: u8) -> Vec<u8> {
    let mut values = vec![value(&[1]), value(&[square]), value(&[3])];
    values.resize(WIRES, value(CANARY.as_bytes()));
    let mut file = Cursor::new(Vec::new());
    Witness::new(Curve::Bn254, values).unwrap().write(&mut file).unwrap();
    file.into_inner()
}
