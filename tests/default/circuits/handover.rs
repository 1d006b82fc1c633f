//! The leader gives the witness that it has computed to the task's worker, and to no other.

use super::as_shipped::add_files;
use super::checks::inputs;
use super::preparation::proto::{self, assignment, order::Order, worker_client::WorkerClient};
use super::*;
use tonic::transport::Channel;
use zkpnet_test_support::graphs::{Graph, MUL};

/// Such a witness is too long for an order.
const WIDE: usize = 8_300;
const SESSION: u64 = 7;

/// The files of a circuit whose output is the square of `x`. All other wires are `x`.
fn wide_circuit(folder: &Path) -> [PathBuf; 2] {
    let mut matrices: [Matrix; 3] = Default::default();
    for (matrix, wire) in matrices.iter_mut().zip([2, 2, 1]) {
        matrix.push([Term { wire, coefficient: 0 }]);
    }
    let r1cs = R1cs {
        curve: Curve::Bn254,
        wires: WIDE as u32,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 1,
        matrices,
        coefficients: vec![element(1)],
    };
    let mut graph = Graph::default();
    graph.inputs.push(("x", &[], None));
    let [one, x] = [0, 1].map(|value| graph.input(value));
    graph.wires = vec![one, graph.operation(MUL, &[x, x])];
    graph.wires.resize(WIDE, x);
    let files = ["wide.r1cs", "wide.wcd"].map(|name| folder.join(name));
    r1cs.write(File::create(&files[0]).unwrap()).unwrap();
    std::fs::write(&files[1], graph.file(1)).unwrap();
    files
}

fn element(value: u8) -> [u8; 32] {
    std::array::from_fn(|index| if index == 0 { value } else { 0 })
}

/// A coordinator with the circuits `age` and `wide`.
fn coordinator(lab: &Lab, hosts: &[Host]) -> Process {
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "10m".to_owned())];
    let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let age = ["circuit.zkey", "circuit.r1cs", "own.wasm"].map(|file| age_check("bn128", file));
    succeeded(add_files(&client, "age", &age).arg("--token-file").arg(lab.path("token")));
    let mut wide = add_files(&client, "wide", &wide_circuit(&lab.path("")));
    succeeded(wide.args(["--dev-key", "--token-file"]).arg(lab.path("token")));
    coordinator
}

fn submit_batch(client: &Client, tasks: &[(&str, Value)]) -> Vec<String> {
    let tasks = tasks.iter().map(|(circuit, inputs)| json!({"circuit": circuit, "inputs": inputs}));
    let batch = json!({"tasks": tasks.collect::<Vec<_>>()});
    let mut response = client.post("/api/v1/tasks/batch", &[], &batch).unwrap();
    assert_eq!(response.status, 202, "{}", response.text);
    serde_json::from_value(response.body["task_ids"].take()).unwrap()
}

struct MockWorker {
    name: &'static str,
    runtime: tokio::runtime::Runtime,
    client: WorkerClient<Channel>,
    token: String,
    orders: Option<tonic::Streaming<proto::Order>>,
}

impl MockWorker {
    fn register(lab: &Lab, host: &Host, name: &'static str, circuits: &[&str]) -> Self {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let connect = WorkerClient::connect(format!("http://127.0.0.1:{}", host.grpc));
        let client = runtime.block_on(connect).unwrap();
        let token = std::fs::read_to_string(lab.path("token")).unwrap();
        let mut mock = Self { name, runtime, client, token, orders: None };
        let work = mock.request(proto::WorkRequest {
            worker: name.to_owned(),
            session: SESSION,
            capacity: 8,
            circuits: circuits.iter().map(ToString::to_string).collect(),
            holds: Some(Default::default()),
            ..Default::default()
        });
        mock.orders = Some(mock.runtime.block_on(mock.client.work(work)).unwrap().into_inner());
        mock
    }

    fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        let token = format!("Bearer {}", self.token.trim());
        request.metadata_mut().insert("authorization", token.parse().unwrap());
        request
    }

    fn assignment(&mut self) -> proto::Assignment {
        let orders = self.orders.as_mut().unwrap();
        loop {
            let next = async { tokio::time::timeout(LIMIT, orders.message()).await };
            let message = self.runtime.block_on(next).unwrap().unwrap().unwrap();
            if let Some(Order::Assign(assignment)) = message.order {
                return assignment;
            }
        }
    }

    fn fetch(&mut self, session: u64, lease: Option<proto::Lease>) -> Option<Vec<u8>> {
        let worker = self.name.to_owned();
        let request = self.request(proto::FetchWitnessRequest { worker, session, lease });
        let chunks = self.runtime.block_on(self.client.fetch_witness(request));
        let mut chunks = chunks.ok()?.into_inner();
        let next = || self.runtime.block_on(chunks.message()).unwrap();
        Some(std::iter::from_fn(next).flat_map(|chunk| chunk.values).collect())
    }

    fn give_back(&mut self, lease: Option<proto::Lease>) {
        let update = Some(proto::report_request::News::GivenBack(proto::GivenBack {}));
        let worker = self.name.to_owned();
        let report = proto::ReportRequest {
            worker,
            session: SESSION,
            lease,
            news: update,
            ..Default::default()
        };
        let request = self.request(report);
        self.runtime.block_on(self.client.report(request)).unwrap();
    }
}

#[test]
fn only_the_holder_of_the_lease_gets_the_witness_and_only_once() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let _coordinator = coordinator(&lab, &hosts);
    let client = &hosts[0].client();
    let mut other = MockWorker::register(&lab, &hosts[0], "other", &[]);
    let kinds = ["circom", "circom-2", "circom-3"];
    let mut holder = MockWorker::register(&lab, &hosts[0], "holder", &kinds);

    submit_batch(client, &[("wide", json!({"x": 3}))]);
    let proto::Assignment { lease, witness, .. } = holder.assignment();
    assert_eq!(witness, Some(assignment::Witness::CanFetchWitness(true)));
    let later = lease.clone().map(|lease| proto::Lease { attempt: 2, ..lease });
    assert_eq!(other.fetch(SESSION, lease.clone()), None);
    assert_eq!(holder.fetch(SESSION + 1, lease.clone()), None);
    assert_eq!(holder.fetch(SESSION, later), None);
    let mut expected = vec![element(1), element(9)];
    expected.resize(WIDE, element(3));
    assert!(holder.fetch(SESSION, lease.clone()).unwrap() == expected.as_flattened());
    assert_eq!(holder.fetch(SESSION, lease), None);

    let cancelled = submit_batch(client, &[("wide", json!({"x": 4}))]);
    let lease = holder.assignment().lease;
    succeeded(&mut command(client, &["task", "cancel", &cancelled[0]]));
    assert_eq!(holder.fetch(SESSION, lease), None);

    let finished = age_check("bn128", "circuit.wtns");
    submit(client, "age", &finished);
    assert_eq!(holder.assignment().witness, None, "the inputs are the witness");

    submit_batch(client, &[("age", inputs("input.json"))]);
    let first = holder.assignment();
    let Some(assignment::Witness::Attached(chunk)) = first.witness else { panic!("no witness") };
    let expected = Witness::read(File::open(finished).unwrap()).unwrap();
    assert!(chunk.values == expected.values().as_flattened());
    holder.give_back(first.lease);
    let second = holder.assignment();
    assert_eq!((second.input, second.witness), (first.input, None));
}

#[test]
fn a_worker_proves_with_the_leaders_witness_and_computes_one_that_a_restart_has_lost() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let coordinator = coordinator(&lab, &hosts);
    let client = &hosts[0].client();
    let both = [("wide", json!({"x": 3})), ("age", inputs("input.json"))];
    let lost = submit_batch(client, &both);
    coordinator.kill();
    let _coordinator = lab.coordinator(&hosts[0], &JoinMode::Has);
    lab.ready(&hosts[0]);
    let held = submit_batch(client, &both);
    let _worker = lab.worker(&hosts);
    for (lost, held) in lost.iter().zip(&held) {
        let [lost, held] = [lost, held].map(|task| proved(client, task));
        assert_eq!(held["public_inputs"], lost["public_inputs"]);
        assert_eq!([&held["attempts"], &lost["attempts"]], [1, 1]);
        assert_eq!(held["steps_ms"]["witness"], 0, "{held}");
        assert!(held["outputs_checked"] == true && held["started_at"].is_string(), "{held}");
    }
}

#[test]
fn a_blocking_call_to_a_dev_node_needs_no_second_witness() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    succeeded(&mut add_files(&node.client, "wide", &wide_circuit(folder.path())));
    let body = json!({"inputs": {"x": 3}});
    let task = node.client.post("/api/v1/circuits/wide/prove?wait=60s", &[], &body).unwrap().body;
    assert!(task["status"] == "completed" && task["steps_ms"]["witness"] == 0, "{task}");
}
