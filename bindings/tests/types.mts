// Is only checked by tsc, as an ES module and as a CommonJS one.
import { type CircuitSignals, configure, engine, groth16, type Groth16Proof, wtns, zKey } from "snarkjs";
import * as snarkjs from "snarkjs";

export async function use(zkey: Uint8Array): Promise<[Groth16Proof, boolean, string]> {
  const input: CircuitSignals = { a: 1n, b: [["2", 3]], point: { x: true } };
  const witness = { type: "mem" };
  await wtns.calculate(input, "circuit.wasm", witness);
  await groth16.prove(zkey, witness);
  // @ts-expect-error: the files are missing
  await zKey.newZKey();
  // @ts-expect-error: the key is missing
  await groth16.fullProve(input, "circuit.wasm");
  const { proof, publicSignals } = await groth16.fullProve(input, "circuit.wasm", zkey, console, {}, { singleThread: true });
  const isValid = await groth16.verify(await zKey.exportVerificationKey(zkey), publicSignals, proof, console);
  return [proof, isValid, await groth16.exportSolidityCallData(proof, publicSignals)];
}

export async function inBrowser(wasm: URL, zkey: File, signal: AbortSignal, bar: HTMLProgressElement): Promise<string> {
  configure({ workers: 2, relaxedSimd: false, strictInputs: true });
  // @ts-expect-error: there is no such setting
  configure({ threads: 2 });
  await groth16.fullProve({}, wasm, zkey, { signal, onProgress: ({ done, total }) => (bar.value = done / total) });
  return (await engine()).name;
}

export async function build(ptau: unknown, name: string | undefined): Promise<[Uint8Array[], bigint, string]> {
  const zkey = { type: "mem" };
  await snarkjs.powersOfTau.newAccumulator(await snarkjs.curves.getCurveFromName("bn128"), 8, ptau);
  if (await zKey.newZKey("circuit.r1cs", ptau, zkey, console) === -1) throw new Error("too few powers");
  const info: snarkjs.R1CSInfoType = await snarkjs.r1cs.info("circuit.r1cs");
  return [
    [await zKey.contribute(zkey, "1.zkey", name, "entropy"), await zKey.beacon("1.zkey", "2.zkey", name, "0a", "10")],
    info.prime,
    await zKey.exportSolidityVerifier("2.zkey", { groth16: "<%= nPublic %>" }),
  ];
}

export async function ownTypes(): Promise<[string[], string[], string[], number]> {
  const own: { protocol: "groth16"; IC: [string, string, string][] } = await zKey.exportVerificationKey("circuit.zkey");
  const { IC, power } = await zKey.exportVerificationKey("circuit.zkey");
  return [own.IC[0], IC.map((point) => point[0]), await wtns.exportJson("witness.wtns") as string[], power];
}

export async function anyProtocol(protocol: "groth16" | "plonk" | "fflonk"): Promise<string> {
  const { proof, publicSignals } = await snarkjs[protocol].fullProve({}, "circuit.wasm", "circuit.zkey", console);
  await snarkjs[protocol].verify({}, publicSignals, proof as Groth16Proof & snarkjs.PlonkProof & snarkjs.FflonkProof);
  return "pi_a" in proof ? proof.pi_a[0] : "A" in proof ? proof.eval_zw : proof.evaluations.ql;
}

export const fields = (proof: snarkjs.PlonkProof | snarkjs.FflonkProof): Record<string, unknown> => proof;

export const stored = (proof: Record<string, unknown>): snarkjs.PlonkProof => proof;
export const checked = (proof: snarkjs.PlonkProof): Promise<boolean> => snarkjs.plonk.verify({}, proof.A, proof);

export const code: snarkjs.ErrorCode = "ZKPNET_ASSERT_FAILED";
// @ts-expect-error: a code has its prefix
export const misspelt: snarkjs.ErrorCode = "ASSERT_FAILED";
