//! Circuits, their files and their keys.

use zkpnet_macros::{api_object, api_request, api_response};

/// A circuit that this version supports.
#[api_object(as = Circuit)]
pub struct CircuitDocument {
    /// The circuit's name.
    #[schema(example = "merkle-poseidon-4")]
    pub circuit: String,
    /// The kind of statement that the circuit proves.
    #[schema(example = "merkle_proof")]
    pub circuit_type: String,
    /// The curve of the circuit's proofs.
    #[schema(example = "bls12-381")]
    pub curve: String,
    /// A text for people.
    pub description: String,
    /// The depth of the deepest tree that the circuit accepts.
    pub depth: Option<u32>,
    /// The number of constraints of a user's circuit.
    pub constraints: Option<u32>,
    /// What a task for a user's circuit needs: a value for each name.
    pub inputs: Option<Vec<InputDocument>>,
    /// The files of a user's circuit: `r1cs`, `wasm`, `sym` and `zkey`, as far as it has them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// True if a worker has a witness program for the circuit, and otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_witness_program: bool,
    /// Names the present version of a user's circuit. Its tasks have it as `circuit_version`.
    #[schema(example = "3fa1c05b6d7e8f90")]
    pub version: Option<String>,
    /// Who checks the inputs: `auto`, `coordinator` or `worker`.
    #[schema(example = "auto")]
    pub check_inputs: Option<String>,
    /// Whether the leader computes the outputs of JSON inputs. If false, they rest on trust in the
    /// worker. Each task has its own `outputs_checked`.
    pub outputs_checked: Option<bool>,
    /// False if no task of the circuit keeps its inputs, and otherwise absent.
    pub keep_inputs: Option<bool>,
    /// True if proofs merge equal values, and otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub merge_equal_values: bool,
    /// The parts for BN254 that a circuit on BLS12-381 has, with commas between them.
    pub bn254_parts: Option<String>,
    /// What users should know about the circuit or its key.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The names of the public inputs, in order.
    pub public_inputs: Vec<String>,
    /// Whether the circuit has a key. A built-in circuit has none at first.
    pub has_key: bool,
    /// How much of the key is made, in percent. Only the leader tells this.
    pub key_progress: Option<u8>,
    /// The digest of the circuit's constraints.
    pub constraint_digest: Option<String>,
    /// The digest of the proving key.
    pub proving_key: Option<String>,
    /// The digest of the verifying key (BLAKE3 of its bytes).
    pub verifying_key: Option<String>,
    /// The digest of the verifying key that the circuit had before this version, if that differs.
    /// Only the responses to a replacement and to a rollback have it.
    pub previous_verifying_key: Option<String>,
    /// How the key was made. `dev` means randomness of a single machine, which is not suitable for
    /// production.
    #[schema(example = "dev")]
    pub key_origin: Option<String>,
    /// `refused` if `keys.require` refuses the key, or else `unchecked` if it needs another check.
    /// `warnings` says more.
    #[schema(example = "refused")]
    pub key_problem: Option<String>,
    /// The state of the key's preparation: `waiting`, `preparing`, `checking`, `ready` or `failed`.
    /// It is `included` for a key that was added with its points; lists leave that out.
    #[schema(example = "ready")]
    pub preparation: Option<String>,
    /// How much of the preparation is done, in percent. Only the leader tells this.
    pub preparation_progress: Option<u8>,
    /// Why the latest attempt at the preparation failed.
    pub preparation_error: Option<String>,
}

/// An input of a user's circuit.
#[api_object(as = CircuitInput)]
pub struct InputDocument {
    /// The name.
    pub name: String,
    /// The length of each dimension, if the input is an array.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dimensions: Vec<u32>,
    /// Whether everyone who checks a proof sees the values.
    pub public: bool,
}

/// One page of the circuits.
#[api_response(as = CircuitListAnswer)]
pub struct CircuitListResponse {
    /// The circuits of this version.
    pub circuits: Vec<CircuitDocument>,
    /// Send this as `cursor` to get the next page. Absent on the last page. Only requests with
    /// `Accept: application/json; pages=true` get pages.
    pub next_cursor: Option<String>,
}

/// What the check of a stored key needs.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct CheckKeyRequest {
    /// The digest of the uploaded powers of tau (`.ptau`) that the key was made from. The origin
    /// `ceremony` needs them.
    pub ptau: Option<String>,
}

/// The key to replace.
#[api_request]
pub struct ReplaceKeyRequest {
    /// The circuit's name.
    #[schema(example = "merkle-poseidon-4")]
    pub circuit: String,
    /// The digest of the current verifying key. It ensures that a repeated request does not replace
    /// the next key. Absent if the circuit has no key yet.
    pub replaces: Option<String>,
    /// For a user's circuit, the digest of an uploaded `.zkey`. For a built-in one, the digest of
    /// uploaded parameters of bellman, or of a proving key in the leader's `storage.keys_dir`. If
    /// absent, a new key is made for a built-in circuit.
    pub key: Option<String>,
    /// The digest of the powers of tau (`.ptau`) that a user's key was made from. With them, the
    /// service checks the key's ceremony.
    pub ptau: Option<String>,
}

/// The answer after a key was replaced.
#[api_response(as = ReplaceKeyAnswer)]
pub struct ReplaceKeyResponse {
    /// The circuit's name.
    pub circuit: String,
    /// The digest of the new verifying key.
    pub verifying_key: String,
    /// The digest of the withdrawn verifying key. Absent if the circuit had no other key.
    pub previous_verifying_key: Option<String>,
    /// A text for people.
    pub message: String,
}

/// A new key of snarkjs.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct ReplaceZkeyRequest {
    /// The digest of an uploaded `.zkey`.
    // The service refuses a missing key, with its reason.
    #[schema(required = true)]
    pub key: Option<String>,
    /// The digest of the current verifying key. It ensures that a repeated request does not replace
    /// the next key. Absent if the circuit has no key yet.
    pub replaces: Option<String>,
    /// The digest of the powers of tau (`.ptau`) that the key was made from. With them, the service
    /// checks the key's ceremony.
    pub ptau: Option<String>,
}

/// How much of a file has been received.
#[api_response(as = UploadAnswer)]
pub struct UploadResponse {
    /// The SHA-256 digest of the whole file.
    pub digest: String,
    /// How many bytes have been received. The next piece begins here.
    pub received: u64,
    /// Whether a majority of the coordinators has the whole file.
    pub complete: bool,
}

/// A new circuit, as files that were uploaded before. Each is named by its SHA-256 digest.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct AddCircuitRequest {
    /// The circuit's name, with an optional tag: `age-check` or `age-check:v2`. Without a tag, the
    /// tag is `latest`.
    #[schema(example = "age-check")]
    pub name: String,
    /// The constraints (`.r1cs`). Needed without `zkey`, and with `ptau`. With them, a wrong
    /// witness is told from a wrong key.
    pub r1cs: Option<String>,
    /// The witness generator: a `.wasm`, or a witness graph of circom-witnesscalc. Without it,
    /// clients must send finished witnesses.
    pub wasm: Option<String>,
    /// The names of the signals (`.sym`). Without them, public signals are numbered.
    pub sym: Option<String>,
    /// The key (`.zkey`). It can be left out only for a development key.
    pub zkey: Option<String>,
    /// The powers of tau (`.ptau`) that the key was made from. With them, the service checks the
    /// key's ceremony.
    pub ptau: Option<String>,
    /// In place of files: another tag of this name, such as `age-check:v2`. The circuit gets its
    /// files and its key, which are not checked again.
    pub from: Option<String>,
    /// Whether the name moves to these files if another circuit has it. Open tasks finish with
    /// their own version.
    pub replace: Option<bool>,
    /// Whether a key with which anyone can forge proofs is accepted. Its origin is then `dev`.
    pub allow_test_key: Option<bool>,
    /// Whether parts for BN254 that are wrong or unsafe on BLS12-381 are accepted.
    pub allow_bn254_parts: Option<bool>,
    /// Whether the service makes a development key in place of `zkey`. Anyone who controls the
    /// machine that makes it can forge proofs. `zkpnet dev` needs this only to replace a better
    /// key.
    pub dev_key: Option<bool>,
    /// All inputs, such as `salt` or `birth[3]`. A witness program gets no JSON without them,
    /// unless the circuit has a `wasm`, or both `r1cs` and `sym`. Without a `sym`, each array needs
    /// its sizes, and all public signals are marked in their order: `output:hash`, `public:today`.
    pub inputs: Option<Vec<String>>,
    /// Who computes each witness before its task is accepted: the `coordinator`, only the `worker`,
    /// or with `auto` the coordinator if that is cheap. The choice holds for all tags of the name,
    /// and makes no new version. With `name` alone, it is all that changes.
    #[schema(pattern = "^(auto|coordinator|worker)$")]
    pub check_inputs: Option<String>,
    /// With `false`, no task of the circuit keeps its inputs, whatever its request says. This
    /// choice holds for all tags too.
    pub keep_inputs: Option<bool>,
    /// With `true`, proofs are faster if many wires have equal values, and their duration reveals
    /// how many. This choice holds for all tags too.
    pub merge_equal_values: Option<bool>,
}
