// Is only checked by tsc, as an ES module and as a CommonJS one.
import { type CircuitSignals, configure, engine, groth16, type Groth16Proof, wtns, zKey } from "snarkjs";

export async function use(zkey: Uint8Array): Promise<[Groth16Proof, boolean, string]> {
  const input: CircuitSignals = { a: 1n, b: [["2", 3]], point: { x: true } };
  const witness = { type: "mem" };
  await wtns.calculate(input, "circuit.wasm", witness);
  await groth16.prove(zkey, witness);
  // @ts-expect-error: this function only throws
  await zKey.newZKey();
  // @ts-expect-error: the key is missing
  await groth16.fullProve(input, "circuit.wasm");
  const { proof, publicSignals } = await groth16.fullProve(input, "circuit.wasm", zkey, console, {}, { singleThread: true });
  const isValid = await groth16.verify(await zKey.exportVerificationKey(zkey), publicSignals, proof, console);
  return [proof, isValid, await groth16.exportSolidityCallData(proof, publicSignals)];
}

export async function inBrowser(wasm: URL, zkey: File, signal: AbortSignal, bar: HTMLProgressElement): Promise<string> {
  configure({ workers: 2, relaxedSimd: false });
  // @ts-expect-error: there is no such setting
  configure({ threads: 2 });
  await groth16.fullProve({}, wasm, zkey, { signal, onProgress: ({ done, total }) => (bar.value = done / total) });
  return (await engine()).name;
}
