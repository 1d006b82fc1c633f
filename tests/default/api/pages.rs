//! Pages end at a size in bytes. Long names of signals make the items large, but cheap to prove.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::Cursor;
use tempfile::TempDir;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_test_support::postgres::Postgres;
use zkpnet_test_support::{DevNode, poll_until, succeeded, zkpnet};

const MIB: usize = 1 << 20;
/// With 125 outputs, a task has just under 1 MiB.
const NAME_BYTES: usize = 8_000;
const ONE: [u8; 32] = {
    let mut one = [0; 32];
    one[0] = 1;
    one
};

struct Node {
    node: DevNode,
    folder: TempDir,
}

impl Node {
    fn start(settings: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self { node: DevNode::start(&folder.path().join("data"), settings), folder }
    }

    fn run(&self, line: &str) -> String {
        let server = format!("http://{}", self.node.client.address());
        succeeded(
            zkpnet().args(line.split(' ')).env("ZKPNET_SERVER", server).current_dir(&self.folder),
        )
    }

    /// Adds a circuit whose outputs are all the square of its input.
    fn add(&self, name: &str, outputs: u32) {
        let (mut matrices, input): ([Matrix; 3], _) = (Default::default(), outputs + 1);
        let mut sym = Vec::new();
        for output in 1..=outputs {
            for (matrix, wire) in matrices.iter_mut().zip([input, input, output]) {
                matrix.push([Term { wire, coefficient: 0 }]);
            }
            sym.push(format!(
                "{output},{output},0,main.{}[{}]\n",
                "o".repeat(NAME_BYTES),
                output - 1
            ));
        }
        sym.push(format!("{input},{input},0,main.x\n"));
        let r1cs = R1cs {
            curve: Curve::Bn254,
            wires: outputs + 2,
            public_outputs: outputs,
            public_inputs: 0,
            private_inputs: 1,
            matrices,
            coefficients: vec![ONE],
        };
        r1cs.write(File::create(self.folder.path().join("c.r1cs")).unwrap()).unwrap();
        fs::write(self.folder.path().join("c.sym"), sym.concat()).unwrap();
        self.run(&format!("circuit add --name {name} c.r1cs --sym c.sym"));
    }

    /// Adds a circuit, and submits tasks. Returns their ids, newest first.
    fn submit(&self, count: usize, outputs: u32) -> Vec<Value> {
        self.add(&format!("c{outputs}"), outputs);
        let mut file = Cursor::new(Vec::new());
        let values = vec![ONE; outputs as usize + 2];
        Witness::new(Curve::Bn254, values).unwrap().write(&mut file).unwrap();
        let body = json!({"witness": BASE64_STANDARD.encode(file.get_ref())}).to_string();
        let path = format!("/api/v1/circuits/c{outputs}/prove");
        let submit = |_| {
            let response = self.node.client.send("POST", &path, &[], body.as_bytes()).unwrap();
            assert_eq!(response.status, 202, "{}", response.text);
            response.body["task_id"].clone()
        };
        let mut ids: Vec<_> = (0..count).map(submit).collect();
        ids.reverse();
        ids
    }

    /// Follows the cursors. With a body, the requests are POSTs.
    fn pages(&self, path: &str, body: &str) -> Vec<Value> {
        let mut pages = Vec::new();
        let mut next = Some(format!("/api/v1/{path}"));
        let method = if body.is_empty() { "GET" } else { "POST" };
        let mark = if path.contains('?') { '&' } else { '?' };
        while let Some(target) = next {
            let headers =
                [("content-type", "application/json"), ("accept", "application/json; pages=true")];
            let page = self.node.client.send(method, &target, &headers, body.as_bytes()).unwrap();
            assert_eq!(page.status, 200, "{}", page.text);
            assert!(page.text.len() <= 16 * MIB, "a gateway refuses {} bytes", page.text.len());
            assert!(pages.len() < 20, "the list does not end");
            next = page.body["next_cursor"]
                .as_str()
                .map(|cursor| format!("/api/v1/{path}{mark}cursor={cursor}"));
            pages.push(page.body);
        }
        pages
    }
}

/// One field of all items, and the number of items on each page.
fn listed(pages: &[Value], list: &str, field: &str) -> (Vec<Value>, Vec<usize>) {
    let items = pages.iter().map(|page| page[list].as_array().unwrap());
    (
        items.clone().flatten().map(|item| item[field].clone()).collect(),
        items.map(Vec::len).collect(),
    )
}

fn tasks(pages: &[Value]) -> (Vec<Value>, Vec<usize>) {
    listed(pages, "tasks", "task_id")
}

#[test]
#[ignore = "is slow"]
fn a_page_of_tasks_ends_at_its_size_or_its_limit_and_has_at_least_one() {
    let node = Node::start(&[]);
    let [old, huge, small] = [(5, 125), (1, 600), (120, 1)].map(|(n, size)| node.submit(n, size));
    let all = [small, huge, old].concat();
    assert_eq!(tasks(&node.pages("tasks?limit=500", "")), (all.clone(), vec![120, 1, 4, 1]));
    assert_eq!(tasks(&node.pages("tasks?limit=110", "")), (all.clone(), vec![110, 10, 1, 4, 1]));

    assert!(node.run("task list --limit 500").contains("for the next page"));
    let table = node.run("task list --all");
    let rows: Vec<_> = table.lines().skip(1).map(|row| row.split(' ').next().unwrap()).collect();
    assert_eq!(all, rows);
}

#[test]
#[ignore = "is slow"]
fn results_come_in_pages_that_a_gateway_accepts() {
    let node = Node::start(&[]);
    let known = node.submit(6, 125);
    let unknown = vec![json!(uuid::Uuid::nil().to_string())];
    let asked = [unknown.clone(), known.clone()].concat();
    let body = json!({"task_ids": asked}).to_string();
    let pages = node.pages("tasks/results?wait=60s", &body);
    assert_eq!(tasks(&pages), (known, vec![4, 2]));
    assert!(pages.iter().all(|page| page["unknown"] == json!(unknown)));

    let path = "/api/v1/tasks/results?cursor=7";
    let headers = [("content-type", "application/json")];
    let beyond = node.node.client.send("POST", path, &headers, body.as_bytes()).unwrap();
    assert_eq!((beyond.status, &beyond.body["field"]), (400, &json!("cursor")));
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn circuits_come_in_pages_that_a_gateway_accepts() {
    let node = Node::start(&[]);
    let circuits = || listed(&node.pages("circuits", ""), "circuits", "circuit");
    let (mut all, _) = circuits();
    for name in ["a:1", "b:1", "c:1"] {
        node.add(name, 190);
        all.push(json!(name));
    }
    assert_eq!(circuits(), (all.clone(), vec![all.len() - 1, 1]));
    assert!(node.run("circuit list").contains("c:1"));
    // Released clients know no cursor here.
    let whole = node.node.client.get("/api/v1/circuits").unwrap().body;
    assert_eq!(listed(&[whole], "circuits", "circuit").0, all);
}

#[test]
fn a_page_of_workers_begins_with_the_one_that_its_cursor_names() {
    let node = Node::start(&[]);
    let workers = |path: &str| listed(&node.pages(path, ""), "workers", "worker_id").0;
    let own = poll_until("the worker", || workers("workers").pop());
    let name = own.as_str().unwrap();
    assert_eq!(workers(&format!("workers?cursor={name}")), [name]);
    assert!(workers(&format!("workers?cursor={name}0")).is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn pages_that_end_within_the_archive_have_every_task_once() {
    let server = Postgres::start_new();
    server.create_database("archive");
    let variables = server.variables("archive");
    let settings: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let archived = |count: &str| {
        let has_all = || server.sql("archive", "SELECT count(*) FROM tasks") == count;
        poll_until("the tasks to be archived", || has_all().then_some(()));
    };
    let earlier = Node::start(&settings);
    let exists = || server.sql("archive", "SELECT to_regclass('tasks') IS NOT NULL") == "t";
    poll_until("the schema", || exists().then_some(()));
    let old = earlier.submit(30, 2_048);
    archived("30");
    drop(earlier);
    let node = Node::start(&settings);
    let all = [node.submit(6, 125), old].concat();
    archived("36");
    // Without its circuit, an old task has short names, and about 170 KB.
    assert_eq!(tasks(&node.pages("tasks", "")), (all.clone(), vec![4, 14, 18]));

    // After a restore, the ledger has tasks that an earlier cluster has archived.
    server.sql("archive", "UPDATE tasks SET epoch = 1, sequence = sequence + 100 WHERE epoch > 1");
    assert_eq!(tasks(&node.pages("tasks", "")).0, all);
}
