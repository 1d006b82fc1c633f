// The types have the names under which programs import them for snarkjs.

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

/** A function finds these in any of its `options`. snarkjs' logger and options are ignored there. */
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

export interface ProofResult {
  proof: Groth16Proof;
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
  verify(key: unknown, publicSignals: readonly Numeric[], proof: ProofPoints, logger?: Logger | null): Promise<boolean>;
  exportSolidityCallData(proof: ProofPoints, publicSignals: readonly Numeric[]): Promise<string>;
};

export const wtns: {
  /** Writes a file, or sets `output.data`. Only its owner can read a new file, except on Windows without the addon. */
  calculate(input: object, wasm: Source, output: Output, ...options: Option[]): Promise<void>;
};

export const zKey: {
  exportVerificationKey(zkey: Source, ...options: Option[]): Promise<VerificationKey>;
};

/** The functions that only throw an error have no types, so that the compiler finds their calls. */
export const powersOfTau: unknown, r1cs: unknown, plonk: unknown, fflonk: unknown, curves: unknown;
/** No function takes or gives these. The declarations of other packages name them. */
export type PlonkProof = Record<string, unknown>;
export type FflonkProof = Record<string, unknown>;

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
  /** For WebAssembly: from 0 to 16. The default is one for each core. */
  workers?: number;
  /** For WebAssembly: with false, integers are used everywhere. */
  relaxedSimd?: boolean;
}

/** Changes these settings for later calls, and releases WebAssembly's cached keys. `undefined` restores a default. */
export function configure(settings: Settings): void;
