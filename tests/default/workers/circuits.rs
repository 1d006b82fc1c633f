//! Users' circuits on a worker: one budget of memory with the built-in ones, and a disk that is a
//! cache. The files come from real worker ports.

use crate::actors::provers::shared_key;
use crate::actors::support::{LONG_LEASE, Rig, Worker, poll_until};
use crate::workers::remote::{Guards, open_one};
use metrics_exporter_prometheus::PrometheusBuilder;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use zkpnet_actors::runtime::{CpuPool, Supervisor};
use zkpnet_builtin::catalog;
use zkpnet_ledger::{BlobId, CircuitId, Digest, FailureKind, TaskId, TenantId};
use zkpnet_proof::{CircuitInput, Stop, UserInput};
use zkpnet_rpc::{ClientOptions, RemoteCoordinator};
use zkpnet_sealing::InputFile;
use zkpnet_store::Store;
use zkpnet_store::sha256;
use zkpnet_test_support::metric;
use zkpnet_worker::prover_pool::ProofMaker;
use zkpnet_worker::prover_pool::{FetchError, Groth16Prover, KeySource, Prove, ProverPool};

const CURVES: [&str; 2] = ["bn128", "bls12381"];

fn fixture(curve: &str, file: &str) -> PathBuf {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom");
    fixtures.join(curve).join("age_check").join(file)
}

/// The constraints and the key of `age_check`.
fn digests(curve: &str) -> [Digest; 2] {
    ["circuit.r1cs", "circuit.zkey"]
        .map(|name| sha256(File::open(fixture(curve, name)).unwrap()).unwrap())
}

fn request_with(curve: &str, inputs: Vec<u8>) -> Prove {
    let [constraints, key] = digests(curve);
    Prove {
        circuit: CircuitId::users(curve).unwrap(),
        proving_key: key,
        constraints: None,
        input: CircuitInput::User(UserInput {
            constraints,
            generator: None,
            symbols: None,
            inputs,
        }),
        witness: None,
        hints: Default::default(),
        stop: Stop::new(),
    }
}

fn request(curve: &str) -> Prove {
    request_with(curve, fs::read(fixture(curve, "circuit.wtns")).unwrap())
}

/// A store with the Merkle key and `age_check` on both curves.
fn full_store(folder: &Path) -> Store {
    let store = Store::in_keys_dir(folder).unwrap();
    store.put_key(&shared_key()).unwrap();
    for path in
        CURVES.iter().flat_map(|curve| ["circuit.r1cs", "circuit.zkey"].map(|f| fixture(curve, f)))
    {
        store.put(&mut File::open(path).unwrap()).unwrap();
    }
    store
}

fn held(prover: &Groth16Prover) -> Vec<String> {
    prover.held_keys().iter().map(|id| id.as_str().to_owned()).collect()
}

fn flip_a_bit(path: &Path) {
    let written = fs::metadata(path).unwrap().modified().unwrap();
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
    // A coarse clock can give both writes one time, and the store would trust its recent check.
    let file = File::options().write(true).open(path).unwrap();
    file.set_modified(written - Duration::from_secs(2)).unwrap();
}

#[test]
fn one_budget_and_the_gauges_cover_both_kinds_of_circuits() {
    let folder = tempfile::tempdir().unwrap();
    let store = full_store(folder.path());
    let load_both = |bytes_max: u64| {
        let recorder = PrometheusBuilder::new().build_recorder();
        let prover = metrics::with_local_recorder(&recorder, || Groth16Prover::new(store.clone()));
        let prover = prover.with_memory_limit(bytes_max);
        let gauges = || {
            let page = recorder.handle().render();
            (metric(&page, "zkpnet_prover_keys"), metric(&page, "zkpnet_prover_key_bytes"))
        };
        prover.preload(catalog::find("merkle-poseidon-4").unwrap()).unwrap();
        let first = gauges();
        prover.make(&request("bn128"), &|| {}).unwrap();
        (held(&prover), first, gauges())
    };
    let (names, (1, of_merkle), (2, of_both)) = load_both(u64::MAX) else { panic!("other counts") };
    assert_eq!(names, ["bn128:latest", "merkle-poseidon-4"]);
    assert!(of_both > of_merkle && of_merkle > 0);
    let (names, _, gauges) = load_both(of_both - 1);
    assert_eq!((names, gauges), (vec!["bn128:latest".to_owned()], (1, of_both - of_merkle)));
}

#[test]
fn a_circuit_that_needs_more_memory_than_is_allowed_is_not_loaded() {
    let folder = tempfile::tempdir().unwrap();
    let needed = zkpnet_proof::circom::memory_of_key(&fixture("bn128", "circuit.zkey")).unwrap();
    let prover = |bytes| Groth16Prover::new(full_store(folder.path())).with_circuits_up_to(bytes);
    let cause = prover(needed - 1).make(&request("bn128"), &|| {}).unwrap_err();
    assert_eq!(cause.kind, FailureKind::KeyUnavailable);
    assert!(cause.message().contains("MiB of memory"), "{}", cause.message());
    // The constraints take some kilobytes more than the key alone.
    prover(needed + (64 << 10)).make(&request("bn128"), &|| {}).unwrap();
}

#[test]
fn a_damaged_file_in_a_coordinators_store_fails_the_attempt_and_blames_no_circuit() {
    let folder = tempfile::tempdir().unwrap();
    let store = full_store(folder.path());
    let key = store.path(&digests("bn128")[1]);
    flip_a_bit(&key);
    let prover = Groth16Prover::new(store);
    for _ in 0..2 {
        assert_eq!(
            prover.make(&request("bn128"), &|| {}).unwrap_err().kind,
            FailureKind::FileUnavailable
        );
    }
    assert!(key.with_extension("damaged").exists());
}

/// A coordinator's files, and a worker's disk that takes only so many of them.
struct Source {
    all: Store,
    cache: PathBuf,
    files_max: usize,
    /// The files that the worker had when each fetch had begun.
    seen: Mutex<Vec<BTreeSet<Digest>>>,
}

impl Source {
    fn cached(&self) -> BTreeSet<Digest> {
        let entries = fs::read_dir(&self.cache).into_iter().flatten();
        entries.filter_map(|entry| entry.unwrap().file_name().to_str()?.parse().ok()).collect()
    }

    /// A prover whose cache has room for so many bytes.
    fn prover(folder: &Path, bytes_max: u64, files_max: usize) -> (Groth16Prover, Arc<Self>) {
        let all = full_store(&folder.join("all"));
        let cache = folder.join("cache");
        let store = Store::at(&cache);
        store.limit_as_cache(bytes_max);
        let prover = Groth16Prover::new(store);
        let source = Arc::new(Self { all, cache, files_max, seen: Mutex::default() });
        (prover.with_source(source.clone()), source)
    }
}

impl KeySource for Source {
    fn fetch(&self, id: BlobId, store: &Store) -> Result<(), FetchError> {
        if self.cached().len() >= self.files_max {
            self.cached().iter().for_each(|file| store.evict(*file).unwrap());
        }
        if self.cached().len() >= self.files_max {
            return Err(FetchError::NoSpace("the disk is full".to_owned()));
        }
        let content = fs::read(self.all.path(&Digest(id.digest.0))).unwrap();
        let total = content.len() as u64;
        let (first, rest) = content.split_at(1);
        store.receive(id, TenantId::DEFAULT, 0, total, first).unwrap();
        self.seen.lock().unwrap().push(self.cached());
        store.receive(id, TenantId::DEFAULT, 1, total, rest).unwrap();
        Ok(())
    }

    fn fetch_without_disk(&self, _: Digest) -> Result<Vec<u8>, FetchError> {
        Err(FetchError::Source("no such key".to_owned()))
    }
}

#[test]
fn a_full_cache_evicts_before_it_fetches_and_keeps_the_files_of_loaded_circuits() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = CURVES.map(digests);
    let (prover, source) = Source::prover(folder.path(), 0, usize::MAX);
    prover.make(&request("bn128"), &|| {}).unwrap();
    prover.make(&request("bls12381"), &|| {}).unwrap();
    assert_eq!(source.cached().len(), 4, "both circuits are loaded");
    drop(prover);
    second.iter().for_each(|file| fs::remove_file(source.cache.join(file.to_string())).unwrap());
    assert_eq!(source.cached(), BTreeSet::from(first));

    let (prover, source) = Source::prover(folder.path(), 0, usize::MAX);
    prover.make(&request("bls12381"), &|| {}).unwrap();
    assert_eq!(*source.seen.lock().unwrap(), [BTreeSet::new(), BTreeSet::from([second[0]])]);
}

#[actix_rt::test]
async fn a_task_shows_the_load_that_it_waited_for_and_a_later_one_shows_none() {
    let folder = tempfile::tempdir().unwrap();
    let (prover, _) = Source::prover(folder.path(), u64::MAX, usize::MAX);
    let (supervisor, _given_up) = Supervisor::launch();
    let threads = CpuPool::start("prover", 1, 1).unwrap();
    let pool = ProverPool::launch(&supervisor, threads, Arc::new(prover)).await;
    let load_of = async |received| {
        let attempted = pool.prove(request("bn128"), received, &Default::default(), || {}).await;
        let steps = attempted.resource_usage.unwrap().steps;
        attempted.result.map(|_| [steps.fetching_ms, steps.loading_ms]).unwrap()
    };
    let received = Instant::now();
    let first = load_of(received).await;
    assert_ne!(first, [0, 0]);
    assert_eq!(load_of(received).await, first);
    assert_eq!(load_of(Instant::now()).await, [0, 0]);
    supervisor.retire().await;
}

#[test]
fn a_full_disk_unloads_an_idle_circuit_whose_files_are_in_the_way() {
    let folder = tempfile::tempdir().unwrap();
    let (prover, source) = Source::prover(folder.path(), u64::MAX, 2);
    for curve in CURVES {
        prover.make(&request(curve), &|| {}).unwrap();
        assert_eq!(held(&prover), [format!("{curve}:latest")]);
        assert_eq!(source.cached(), BTreeSet::from(digests(curve)));
    }
    let (prover, _) = Source::prover(&folder.path().join("small"), u64::MAX, 1);
    let cause = prover.make(&request("bn128"), &|| {}).unwrap_err();
    assert_eq!((cause.kind, cause.message()), (FailureKind::KeyUnavailable, "the disk is full"));
}

#[test]
fn a_large_input_leaves_the_cache_after_its_proof_and_stays_in_a_coordinators_store() {
    let folder = tempfile::tempdir().unwrap();
    let (prover, source) = Source::prover(folder.path(), u64::MAX, usize::MAX);
    let witness = fs::read(fixture("bn128", "circuit.wtns")).unwrap();
    let (key, content) = InputFile::seal(TaskId(uuid::Uuid::from_u128(1)), &witness).unwrap();
    let file = source.all.put(&mut content.as_slice()).unwrap();
    let request = request_with("bn128", InputFile::new(file, key).reference());
    prover.make(&request, &|| {}).unwrap();
    assert_eq!(source.cached(), BTreeSet::from(digests("bn128")));
    Groth16Prover::new(source.all.clone()).make(&request, &|| {}).unwrap();
    assert!(source.all.has(&file));
}

#[actix_rt::test]
async fn a_damaged_key_is_replaced_by_the_copy_of_the_first_coordinator_that_has_a_sound_one() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let rig = Rig::single(&path("rig"), Worker::None, LONG_LEASE).await;
    let [bad, _, own] = ["bad", "good", "own"].map(|name| full_store(&path(name)));
    let [constraints, key] = digests("bn128");
    let of_bad = bad.path(&key);
    let of_own = own.path(&key);
    [&of_bad, &of_own].into_iter().for_each(|path| flip_a_bit(path));
    // The transfer of the constraints was interrupted. It can only be resumed, because the
    // coordinators' first byte is wrong.
    let r1cs = own.path(&constraints);
    let content = fs::read(fixture("bn128", "circuit.r1cs"));
    let mut content = content.unwrap();
    fs::remove_file(&r1cs).unwrap();
    fs::write(r1cs.with_extension("part"), &content[..100]).unwrap();
    content[0] ^= 1;
    let mut ports = Vec::new();
    let mut coordinators = Vec::new();
    for name in ["bad", "good"] {
        fs::write(path(name).join("circuits").join(constraints.to_string()), &content).unwrap();
        let port = open_one(&rig, &path(name), Guards::default()).await;
        coordinators.push(port.addr().to_string());
        ports.push(port);
    }
    let source = RemoteCoordinator::new(ClientOptions { coordinators, token: None, tls: None });
    own.limit_as_cache(u64::MAX);
    let prover = Groth16Prover::new(own).with_source(Arc::new(source.unwrap()));
    tokio::task::spawn_blocking(move || prover.make(&request("bn128"), &|| {}))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(sha256(File::open(&of_own).unwrap()).unwrap(), key);
    assert!(!of_own.with_extension("damaged").exists());
    poll_until("the coordinator sets its copy aside", async || {
        of_bad.with_extension("damaged").exists().then_some(())
    })
    .await;
    assert!(bad.has(&constraints), "the file was read from its beginning");
    for port in ports {
        port.stop(Duration::ZERO).await;
    }
    rig.stop().await;
}

#[test]
fn with_the_leaders_witness_a_worker_reads_no_inputs_and_still_checks_the_constraints() {
    let folder = tempfile::tempdir().unwrap();
    let prover = Groth16Prover::new(full_store(folder.path()));
    let prove = |file: &str| {
        let witness = zkpnet_circom::Witness::read(File::open(fixture("bn128", file)).unwrap());
        let witness = Some(Arc::new(witness.unwrap()));
        prover.make(&Prove { witness, ..request_with("bn128", b"no JSON".to_vec()) }, &|| {})
    };
    prove("circuit.wtns").unwrap();
    assert_eq!(prove("bad.wtns").unwrap_err().kind, FailureKind::WitnessUnsatisfied);
}
