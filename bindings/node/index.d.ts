// The types have the names under which programs import them for snarkjs.

export as namespace snarkjs;

/** A stricter type would break programs that were written for `@types/snarkjs`. */
// deno-lint-ignore no-explicit-any
type Untyped = any;
/** A `Source` to read, or an `Output` to write. */
type AnyFile = Untyped;

export type NumericString = string;
export type PublicSignals = NumericString[];
export type Numeric = string | number | bigint;
/** An object stands for a bus. */
export type SignalValueType = Numeric | boolean | ArrayLike<SignalValueType> | CircuitSignals;
export interface CircuitSignals {
  [name: string]: SignalValueType;
}

/** A path, or an object whose `type` is "file", "mem" or "bigMem". The last one has a list of pages. */
export type Output = string | { type: string; fileName?: string; data?: Uint8Array | Uint8Array[] };
/** A file to read. In a browser, a string is a URL. Bytes must not change until the call has ended. */
export type ZKArtifact = Output | Uint8Array;
/** Only a browser takes the last two, a `URL` and a `Blob`. */
export type Source = ZKArtifact | ArrayBuffer | { href: string } | { arrayBuffer(): Promise<ArrayBuffer> };

export interface Progress {
  /** The stages come in this order. */
  stage: "load" | "witness" | "prove";
  /** Steps, or bytes of the key while WebAssembly loads it. */
  done: number;
  /** 0 while it is unknown. */
  total: number;
}

/** A function finds these in any of its `options`. snarkjs' logger and options go there too. */
export interface Options {
  /** An `AbortSignal`. The call rejects at once with its reason. */
  signal?: { readonly aborted: boolean };
  /** If this throws, the call is aborted with that error. */
  onProgress?(progress: Progress): unknown;
}
/** Any value. Unlike `unknown`, it lets the compiler infer the parameter of `onProgress`. */
type Option = Options | NonNullable<unknown> | null | undefined;

export interface Groth16Proof {
  pi_a: NumericString[];
  pi_b: NumericString[][];
  pi_c: NumericString[];
  protocol: string;
  curve: string;
}

/** A proof as an argument. Its points may lack the third coordinate. */
export interface ProofPoints {
  pi_a: readonly Numeric[];
  pi_b: readonly (readonly Numeric[])[];
  pi_c: readonly Numeric[];
  protocol?: string;
  curve?: string;
}

export interface ProofResult<Proof = Groth16Proof> {
  proof: Proof;
  publicSignals: PublicSignals;
}

export interface VerificationKey {
  protocol: string;
  curve: string;
  nPublic: number;
  vk_alpha_1: NumericString[];
  vk_beta_2: NumericString[][];
  vk_gamma_2: NumericString[][];
  vk_delta_2: NumericString[][];
  vk_alphabeta_12: NumericString[][][];
  IC: NumericString[][];
}

export interface Logger {
  info(message: string): unknown;
  error(message: string): unknown;
}

export const groth16: {
  /** Computes the witness, proves it and verifies the proof. */
  fullProve(input: object, wasm: Source, zkey: Source, ...options: Option[]): Promise<ProofResult>;
  /** Rejects a witness that does not satisfy the circuit. */
  prove(zkey: Source, wtns: Source, ...options: Option[]): Promise<ProofResult>;
  /** Resolves to false for a malformed or false proof, and rejects an unusable key. */
  verify(key: unknown, publicSignals: readonly Numeric[], proof: ProofPoints, logger?: Untyped): Promise<boolean>;
  exportSolidityCallData(proof: ProofPoints, publicSignals: readonly Numeric[]): Promise<string>;
};

export const wtns: {
  /** Writes a file, or sets `output.data`. Only its owner can read the file, except on Windows without the addon. */
  calculate(input: object, wasm: AnyFile, output: AnyFile, ...options: Option[]): Promise<void>;
  debug(input: object, wasm: AnyFile, output: AnyFile, sym?: AnyFile, ...options: Option[]): Promise<void>;
  check(r1cs: AnyFile, wtns: AnyFile, ...options: Option[]): Promise<boolean>;
  /** Resolves to a `bigint[]`. */
  exportJson(wtns: AnyFile, ...options: Option[]): Promise<Untyped>;
};

/** The functions of both phases of a ceremony. */
interface Phase {
  /** Resolves to the contribution's hash. */
  contribute(from: AnyFile, to: AnyFile, name?: string, entropy?: Untyped, ...options: Option[]): Promise<Uint8Array>;
  /** Resolves to the contribution's hash as a `Uint8Array`, or to false if the beacon or the exponent is unusable. */
  beacon(
    from: AnyFile, to: AnyFile, name: string | undefined, hex: string, exponent: number | string, ...options: Option[]
  ): Promise<Untyped>;
  exportJson(file: AnyFile, ...options: Option[]): Promise<Untyped>;
}

export const zKey: Phase & {
  /** Resolves to the circuit's hash as a `Uint8Array`, or to -1 if the powers of tau do not fit the circuit. */
  newZKey(r1cs: AnyFile, ptau: AnyFile, output: AnyFile, ...options: Option[]): Promise<Untyped>;
  verifyFromR1cs(r1cs: AnyFile, ptau: AnyFile, zkey: AnyFile, ...options: Option[]): Promise<boolean>;
  /** `Key` is inferred if you have your own type for the result. A key for PLONK or FFLONK has other fields. */
  exportVerificationKey<Key>(zkey: AnyFile, ...options: Option[]): Promise<VerificationKey & Record<string, Untyped> & Key>;
  /** `templates.groth16_bls12381` or `groth16_bn128` is an EJS template, which runs as code. The default is zkpnet's contract. */
  exportSolidityVerifier(zkey: AnyFile, templates?: Untyped, ...options: Option[]): Promise<string>;
  /** As `verifyFromR1cs`, but it trusts the key before the first contribution, and warns of that. */
  verifyFromInit(initial: AnyFile, ptau: AnyFile, zkey: AnyFile, ...options: Option[]): Promise<boolean>;
  exportBellman(zkey: AnyFile, challenge: AnyFile, ...options: Option[]): Promise<void>;
  bellmanContribute(curve: Untyped, challenge: AnyFile, response: AnyFile, entropy?: Untyped, ...options: Option[]): Promise<Uint8Array>;
  importBellman(from: AnyFile, response: AnyFile, to: AnyFile, name?: string, ...options: Option[]): Promise<boolean>;
};

export const powersOfTau: Phase & {
  /** Resolves to the hash of the first challenge. */
  newAccumulator(curve: Untyped, power: number, output: AnyFile, ...options: Option[]): Promise<Uint8Array>;
  preparePhase2(from: AnyFile, to: AnyFile, ...options: Option[]): Promise<void>;
  verify(ptau: AnyFile, ...options: Option[]): Promise<boolean>;
  exportChallenge(ptau: AnyFile, challenge: AnyFile, ...options: Option[]): Promise<Uint8Array>;
  challengeContribute(curve: Untyped, challenge: AnyFile, response: AnyFile, entropy?: Untyped, ...options: Option[]): Promise<void>;
  importResponse(from: AnyFile, response: AnyFile, to: AnyFile, name?: string, withPoints?: Untyped, ...options: Option[]): Promise<Uint8Array>;
  convert(from: AnyFile, to: AnyFile, ...options: Option[]): Promise<void>;
  truncate(ptau: AnyFile, prefix: Untyped, ...options: Option[]): Promise<boolean>;
};

export interface R1CSInfoType extends
  Record<"n8" | "nConstraints" | "nLabels" | "nOutputs" | "nPrvInputs" | "nPubInputs" | "nVars", number>,
  Record<"constraints" | "curve" | "customGates" | "customGatesUses" | "F", Untyped> {
  prime: bigint;
  useCustomGates: boolean;
}

export const r1cs: {
  info(r1cs: AnyFile, ...options: Option[]): Promise<R1CSInfoType>;
  exportJson(r1cs: AnyFile, ...options: Option[]): Promise<Untyped>;
  /** Logs the constraints of a result of `info`. */
  print(circuit: Untyped, symbols: Untyped, logger?: Untyped): void;
};

export const curves: {
  getCurveFromName(name: string, options?: Untyped): Promise<Untyped>;
  getCurveFromQ(modulus: Numeric, options?: Untyped): Promise<Untyped>;
  getCurveFromR(order: Numeric, options?: Untyped): Promise<Untyped>;
};

/** A program may give these types to any record. The functions' results have all fields. */
export type PlonkProof = Record<string, Untyped>;
export type FflonkProof = Record<string, Untyped>;

type PlonkFields =
  & { protocol: string; curve: string }
  & Record<"A" | "B" | "C" | `T${1 | 2 | 3}` | "Wxi" | "Wxiw" | "Z", NumericString[]>
  & Record<`eval_${"a" | "b" | "c" | "s1" | "s2" | "zw"}`, NumericString>;

type FflonkFields = {
  protocol: string;
  curve: string;
  polynomials: Record<"C1" | "C2" | "W1" | "W2", NumericString[]>;
  evaluations: Record<
    "a" | "b" | "c" | "inv" | `q${"c" | "l" | "m" | "o" | "r"}` | `s${1 | 2 | 3}` | "t1w" | "t2w" | "z" | "zw",
    NumericString
  >;
};

/** The functions of both PLONK and FFLONK. */
interface Protocol<Proof> {
  setup(r1cs: AnyFile, ptau: AnyFile, output: AnyFile, logger?: Untyped): Promise<Untyped>;
  fullProve(input: object, wasm: ZKArtifact, zkey: ZKArtifact, ...options: unknown[]): Promise<ProofResult<Proof>>;
  prove(zkey: ZKArtifact, wtns: ZKArtifact, ...options: unknown[]): Promise<ProofResult<Proof>>;
  verify(key: unknown, publicSignals: readonly Numeric[], proof: PlonkProof | FflonkProof, logger?: Untyped): Promise<boolean>;
}

/** Needs `snarkjs-original`. */
export const plonk: Protocol<PlonkFields> & {
  exportSolidityCallData(proof: PlonkProof, publicSignals: readonly Numeric[]): Promise<string>;
};

/** Needs `snarkjs-original`. */
export const fflonk: Protocol<FflonkFields> & {
  exportSolidityCallData(publicSignals: readonly Numeric[], proof: FflonkProof): Promise<string>;
  exportSolidityVerifier(key: unknown, templates: Untyped, logger?: Untyped): Promise<string>;
};

/** The `code` of this package's errors. An error of the system keeps its own, such as "ENOENT". */
export type ErrorCode =
  | "ZKPNET_INVALID_ARGUMENT"
  | "ZKPNET_INVALID_INPUT"
  | "ZKPNET_ASSERT_FAILED"
  | "ZKPNET_INVALID_WITNESS"
  | "ZKPNET_INVALID_FILE"
  | "ZKPNET_TEST_KEY"
  | "ZKPNET_UNSUPPORTED"
  | "ZKPNET_FAILED";

export interface Circuit {
  fullProve(input: object, ...options: Option[]): Promise<ProofResult>;
  prove(wtns: Source, ...options: Option[]): Promise<ProofResult>;
  /** Waits for the earlier calls, and releases the circuit. Its key may stay in the cache. */
  close(): Promise<void>;
}

/** Loads a circuit once, so that its proofs need not read and hash the files. snarkjs has no such function. */
export function loadCircuit(wasm: Source, zkey: Source, ...options: Option[]): Promise<Circuit>;

export interface Engine {
  name: "addon" | "wasm";
  /** This and the next two are only there for "wasm". */
  kernel?: "relaxed SIMD" | "integers";
  /** The most workers that share a key's points. With 0, the calling thread proves. */
  workers?: number;
  /** Why Node.js has loaded no addon. */
  reason?: string;
}

/** Tells what computes the proofs. */
export function engine(): Promise<Engine>;

export interface Settings {
  /** Admits keys with which anyone can forge proofs. In Node.js, `ZKPNET_ALLOW_TEST_KEY` is the default. */
  allowTestKeys?: boolean;
  /** Refuses an input at or above the modulus instead of reducing it. In Node.js, `ZKPNET_STRICT_INPUTS` is the default. */
  strictInputs?: boolean;
  /** For WebAssembly: from 0 to 16. The default is one for each core. */
  workers?: number;
  /** For WebAssembly: with false, integers are used everywhere. */
  relaxedSimd?: boolean;
}

/** Changes these settings for later calls, and releases WebAssembly's cached keys. `undefined` restores a default. */
export function configure(settings: Settings): void;
