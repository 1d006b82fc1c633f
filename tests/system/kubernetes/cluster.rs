//! A Kubernetes of one node with an empty namespace, and an operator's folder with a release.

use crate::acceptance::{Service, age_check};
use serde_json::Value;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::system::enter_network_of;
use zkpnet_test_support::{
    manual_blocks, poll_every, repository, said, said_with, succeeded, without_settings, zkpnet,
};

/// The manual's name. The node has it already, and has no route to a registry.
const REPOSITORY: &str = "registry.example/zkp-coordinator";
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The tag of the program in `ZKPNET_RELEASED`. Without one, this is the program under test, too.
pub(crate) const RELEASED: &str = "released";
/// The release, the chart and the image, for Helm's commands.
pub(crate) const CHART: &str =
    "zkpnet zkpnet-chart-*.tgz --set image.repository=registry.example/zkp-coordinator";
pub(crate) const UPGRADE: &str =
    "helm upgrade zkpnet zkpnet-chart-*.tgz --reuse-values --wait --timeout 10m";
/// Comes before each script. It adds the small node's values to Helm's commands.
const PRELUDE: &str = r#"set -e -o pipefail
    trap 'kill $(jobs -p) 2> /dev/null || true' EXIT
    helm() {
        case $1 in
            install | upgrade | template) set -- "$@" --values "$TREE/tests/system/kubernetes/small-node.yaml"
        esac
        command helm "$@"
    }
"#;

pub(crate) struct KubeCluster {
    node: Child,
    folder: tempfile::TempDir,
    began: Instant,
    _turn: MutexGuard<'static, ()>,
}

impl KubeCluster {
    /// Moves the calling thread into the node's network, with all that it starts afterwards.
    pub(crate) fn start() -> Self {
        static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
        let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let script = |path: &str| Command::new(repository().join(path));
        let own = (zkpnet().get_program().to_owned(), "test");
        let released =
            std::env::var_os("ZKPNET_RELEASED").map(|program| (program, "test-released"));
        let images = [(VERSION, &own), (RELEASED, released.as_ref().unwrap_or(&own))];
        let images = images.map(|(tag, (program, built))| {
            succeeded(script("docker/ci/images.sh").arg("--binary").arg(program).arg(built));
            let image = format!("{REPOSITORY}:{tag}");
            succeeded(Command::new("docker").args([
                "tag",
                &format!("zkp-coordinator:{built}"),
                &image,
            ]));
            image
        });
        let folder = tempfile::tempdir().unwrap();
        let mut node = script("tests/system/kubernetes/node/start.sh");
        node.arg(folder.path()).args(&images).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut node = node.spawn().unwrap();
        let mut line = String::new();
        BufReader::new(node.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        succeeded(Command::new("docker").arg("rmi").args(images));
        let process = line.trim().strip_prefix("ready ").expect("the node has not started");
        enter_network_of(process);
        let cluster = Self { node, folder, began: Instant::now(), _turn };
        cluster.run(
            r#"kubectl apply -f "$TREE/config/kubernetes/namespace.yaml"
            kubectl config set-context --current --namespace zkpnet
            "$TREE/scripts/release.sh" --chart .
            cp "$CIRCUIT"/{circuit.{zkey,r1cs,sym,wtns},input.json} .
            cp "$CIRCUIT/own.wasm" circuit.wasm"#,
        );
        cluster
    }

    pub(crate) fn step(&self, what: &str) {
        println!("{:>4} s: {what}", self.began.elapsed().as_secs());
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A script in the operator's shell.
    pub(crate) fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("timeout");
        let program = zkpnet();
        without_settings(&mut shell);
        let programs = Path::new(program.get_program()).parent().unwrap().display();
        let client = fs::read_to_string(self.path("client.env")).unwrap_or_default();
        shell.args(["900", "bash", "-c", &format!("{PRELUDE}{script}")]).current_dir(self.path(""));
        shell.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()));
        shell.env("KUBECONFIG", self.path("kubeconfig")).env("HOME", self.path(""));
        shell.env("TREE", repository()).env("CIRCUIT", age_check(""));
        shell.envs([("NO_PROXY", "*"), ("no_proxy", "*")]);
        shell.envs(client.lines().filter_map(|line| line.split_once('=')));
        shell
    }

    pub(crate) fn run(&self, script: &str) -> String {
        succeeded(&mut self.shell(script)).trim().to_owned()
    }

    /// Runs a script that must fail and name this cause.
    pub(crate) fn refused(&self, script: &str, cause: &str) {
        let said = said_with(1, &self.shell(script).bounded_output().unwrap());
        assert!(said.contains(cause), "{script}: {said}");
    }

    /// Waits until a job has logged this, where the manual says to look.
    pub(crate) fn await_setup_log(&self, text: &str) {
        let logs = || self.shell("kubectl logs -l role=setup").bounded_output().unwrap();
        until(text, || said(&logs()).contains(text).then_some(()));
    }

    /// Repeats a command that prints JSON until it succeeds.
    pub(crate) fn json(&self, script: &str) -> Value {
        until(script, || {
            let output = self
                .shell(script)
                .bounded_output()
                .ok()
                .filter(|output| output.status.success())?;
            serde_json::from_slice(&output.stdout).ok()
        })
    }

    /// Runs the commands below a heading of the manual.
    pub(crate) fn follow(&self, heading: &str) -> String {
        self.step(heading);
        self.run(&manual_blocks("kubernetes.md", heading).join("\n"))
    }

    /// Lets later scripts use the gateways' service, as an application in the cluster does.
    pub(crate) fn connect(&self, scheme: &str) -> Service {
        let address = self.run("kubectl get service gateway -o jsonpath={.spec.clusterIP}");
        let url = match scheme {
            "https" => format!("https://{}", relay_to(format!("{address}:443"))),
            _ => format!("http://{address}"),
        };
        self.run("kubectl exec coordinator-0 -- cat /run/zkp/ca.pem > ca.pem");
        let key = self.run("kubectl exec coordinator-0 -- zkpnet keys create test --role admin");
        let client = format!("ZKPNET_SERVER={url}\nZKPNET_API_KEY={key}\nZKPNET_CA_FILE=ca.pem");
        fs::write(self.path("client.env"), client).unwrap();
        Service { url, api_key: Some(key), ca_file: Some(self.path("ca.pem")) }
    }

    /// Waits until all pods are up to date, and the members are healthy.
    pub(crate) fn settle(&self) {
        self.run(
            "kubectl rollout status statefulset/coordinator deployment/gateway deployment/worker
            kubectl exec coordinator-0 -- zkpnet cluster wait --healthy",
        );
    }

    pub(crate) fn cluster(&self) -> Value {
        self.json("kubectl exec coordinator-0 -- zkpnet cluster status --output json")
    }

    /// What no install or upgrade may change: the cluster's id, the secrets and the volumes.
    pub(crate) fn identity(&self) -> [String; 3] {
        [
            self.cluster()["cluster_id"].as_str().unwrap().to_owned(),
            self.run("kubectl get secrets -l owner!=helm -o jsonpath={..resourceVersion}"),
            self.run("kubectl get pvc -o jsonpath={..uid}"),
        ]
    }

    pub(crate) fn assert_first_start_is_over(&self) {
        self.run("kubectl wait --for=condition=Complete job --all --timeout=180s");
        assert_eq!(self.json("kubectl get configmap first-start -o json")["data"], Value::Null);
    }
}

impl Drop for KubeCluster {
    fn drop(&mut self) {
        let script = "kubectl get pods,hpa; kubectl events | tail -20
            kubectl logs -l app=zkpnet --prefix --tail 15 --ignore-errors";
        if std::thread::panicking()
            && let Ok(output) = self.shell(script).bounded_output()
        {
            eprintln!("{}", said(&output));
        }
        self.step("the test ends");
        // This closes the script's input, which ends it.
        let _ = self.node.wait();
    }
}

/// The blocks of commands below a heading of the manual.
pub(crate) fn blocks<const N: usize>(heading: &str) -> [String; N] {
    manual_blocks("kubernetes.md", heading).try_into().unwrap()
}

/// Polls slowly, because most probes start kubectl.
pub(crate) fn until<T>(what: &str, probe: impl FnMut() -> Option<T>) -> T {
    poll_every(Duration::from_secs(1), what, probe)
}

/// The gateways' certificate names loopback, but no address of their service. `kubectl
/// port-forward` would end with the first pod that it chose.
fn relay_to(service: String) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&service) else { continue };
            let back = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (mut from, mut to) in [(client, server), back] {
                std::thread::spawn(move || {
                    (std::io::copy(&mut from, &mut to), to.shutdown(Shutdown::Write))
                });
            }
        }
    });
    address
}
