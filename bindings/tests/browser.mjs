// The installed package in the browser that the argument names. The addon verifies its proofs.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { EventEmitter, once } from "node:events";
import fs from "node:fs";
import test, { after, beforeEach } from "node:test";
import { gzipSync } from "node:zlib";
import addon from "snarkjs";
import { reordered, rewrite, stretched } from "./keys.mjs";
import { launch } from "./launcher.mjs";
import { write } from "./registry.mjs";

const [name, { CIRCOM_MODULES, ZKPNET_LONG }] = [process.argv[2], process.env];
const DIST = "node_modules/snarkjs/dist";
const POLICY = "script-src 'self' 'wasm-unsafe-eval'; worker-src blob:";
const PUBLISHED = { skip: !CIRCOM_MODULES && "needs the generators that scripts/install-tools.sh downloads" };
const CURVES = ["bn128", "bls12381"];
const hasFma = process.arch === "arm64" || / fma /.test(fs.readFileSync("/proc/cpuinfo", "utf8"));

const file = (name, curve = "bn128") => `${curve}/age_check/${name}`;
const json = (name, curve) => JSON.parse(fs.readFileSync(file(name, curve)));
const [input, wasm, zkey] = [json("input.json"), file("own.wasm"), file("wide.zkey")];
for (const curve of CURVES) fs.writeFileSync(file("wide.zkey", curve), stretched(file("circuit.zkey", curve), 4));
if (CIRCOM_MODULES) fs.cpSync(CIRCOM_MODULES, "published", { recursive: true });
assert.equal((await addon.engine()).name, "addon");

let browser = await launch({ name });
after(() => browser.close());

async function open(policy = POLICY, page = "/") {
  await browser.open(page, { "Content-Security-Policy": `default-src 'none'; connect-src 'self'; img-src data:; ${policy}` });
}

const configure = (settings) => browser.run((it) => import("/page.mjs").then(() => snarkjs.configure(it)), settings);
const engine = () => browser.run(() => snarkjs.engine());
const countWorkers = () => browser.run(() => workers.size);
const fullProve = (changes) =>
  browser.run((it) => snarkjs.groth16.fullProve(it.input, it.wasm, it.zkey), { input, wasm, zkey, ...changes });
const prove = (...files) => browser.run((files) => snarkjs.groth16.prove(...files), files);

async function assertValid(proving, curve) {
  const { proof, publicSignals } = await proving;
  assert.deepEqual(publicSignals, json("public.json", curve));
  assert.equal(await addon.groth16.verify(json("verification_key.json", curve), publicSignals, proof), true);
}

/** Handles only the next request for a file. */
function serveOnce(path, handle) {
  browser.routes[`/${path}`] = (_, response) => {
    delete browser.routes[`/${path}`];
    return handle(response, fs.readFileSync(path));
  };
}

/** Keeps back the end of a file until the event "release". The event "close" follows the download. */
function holdEnd(path) {
  const events = new EventEmitter();
  serveOnce(path, (response, bytes) => {
    response.on("close", () => events.emit("close")).write(bytes.subarray(0, -10));
    events.once("release", () => response.end(bytes.subarray(-10)));
  });
  return events;
}

beforeEach(async () => {
  await open();
  await configure({ workers: 2 });
});

test("under the manual's policy, a page fetches each file once and nothing else", async () => {
  assert.ok(fs.readFileSync("browser.md", "utf8").includes(POLICY));
  // The report of any other attempt would be a request, too.
  await open(`${POLICY}; report-uri /violation`);
  await configure({});
  const results = [...await Promise.all([fullProve(), fullProve()]), await prove(zkey, file("circuit.wtns"))];
  for (const result of results) await assertValid(result);
  assert.equal(new Set(results.map((it) => it.proof.pi_a[0])).size, 3);
  assert.equal((await engine()).workers, await browser.run(() => Math.min(navigator.hardwareConcurrency, 16)));
  const files = ["page.mjs", `${DIST}/browser.mjs`, wasm, zkey, file("circuit.wtns")];
  assert.deepEqual(browser.requests.sort(), files.map((it) => `GET /${it}`).sort());
});

test("a page downloads at most 700 kB", () => {
  for (const bundle of ["browser.js", "browser.mjs"]) {
    const { length } = gzipSync(fs.readFileSync(`${DIST}/${bundle}`));
    assert.ok(length <= 700_000, `${bundle} has ${length} bytes`);
  }
});

for (const [kernel, relaxedSimd] of [["relaxed SIMD", true], ["integers", false]]) {
  const skip = relaxedSimd && !hasFma && "needs a processor with FMA";
  test(`with ${kernel}, both curves prove, but not a wrong input or witness`, { skip }, async () => {
    await configure({ relaxedSimd });
    assert.deepEqual(await engine(), { name: "wasm", kernel, workers: 2 });
    for (const curve of CURVES) {
      const files = { wasm: file("own.wasm", curve), zkey: file("wide.zkey", curve) };
      await assert.rejects(prove(files.zkey, file("bad.wtns", curve)), /does not satisfy/);
      await assert.rejects(fullProve({ ...files, input: json("bad_input.json", curve) }), /Assert Failed/);
      await assertValid(fullProve({ ...files, input: json("input.json", curve) }), curve);
    }
  });
}

test("a key has a lead, and a worker for each share if there are several", async () => {
  for (const [workers, key, started] of [[0, zkey, 0], [1, zkey, 1], [2, zkey, 3], [3, zkey, 4], [3, file("circuit.zkey"), 1]]) {
    await configure({ workers });
    await assertValid(fullProve({ zkey: key }));
    assert.equal(await countWorkers(), started);
  }
});

test("three workers share a key of snarkjs with 10,000 constraints", PUBLISHED, async () => {
  // The circuit squares its input repeatedly. Its generator is of circom 0.5, and cannot run.
  const [zkey, head] = ["published/complex-circuit-10000-10000.zkey", fs.readFileSync(file("circuit.wtns")).subarray(0, 76)];
  const [prime, squares] = [BigInt(`0x${Buffer.from(head.subarray(28, 60)).reverse().toString("hex")}`), [3n]];
  while (squares.length <= 10_000) squares.push(squares.at(-1) ** 2n % prime);
  const wires = [1n, squares.pop(), ...squares];
  head.writeUInt32LE(wires.length, 60);
  head.writeUInt32LE(32 * wires.length, 68);
  const values = wires.map((it) => Buffer.from(it.toString(16).padStart(64, "0"), "hex").reverse());
  fs.writeFileSync("squares.wtns", Buffer.concat([head, ...values]));
  addon.configure({ allowTestKeys: true });
  for (const relaxedSimd of [true, false]) {
    await configure({ workers: 3, allowTestKeys: true, relaxedSimd });
    const { proof } = await prove(zkey, "squares.wtns");
    assert.equal(await addon.groth16.verify(await addon.zKey.exportVerificationKey(zkey), [wires[1]], proof), true);
  }
});

test("a generator of circom gives the same witness before and after it is rewritten", PUBLISHED, async () => {
  await configure({ workers: 0 });
  const runs = await browser.run(async () => {
    let [time, last] = [0, null];
    // A small generator is rewritten once it has run for long enough.
    Date.now = () => (time += 50);
    WebAssembly.Instance = new Proxy(WebAssembly.Instance, { construct: (Real, values) => (last = new Real(...values)) });
    const runs = [];
    for (const witness = { type: "mem" }; runs.length < 8;) {
      await snarkjs.wtns.calculate({ a: 3, b: 11 }, "published/circuit2.wasm", witness);
      runs.push(["zkpnet:rewritten" in last.exports, new Uint8Array(await crypto.subtle.digest("SHA-256", witness.data)).join()]);
    }
    return runs;
  });
  const digest = createHash("sha256").update(fs.readFileSync("published/witness.wtns")).digest().join();
  assert.deepEqual([runs[0], runs.at(-1)], [[false, digest], [true, digest]]);
});

test("every form of a file proves, and equal bytes share their workers", async () => {
  const results = await browser.run(async (input, paths) => {
    const buffers = await Promise.all(paths.map(async (it) => (await fetch(it)).arrayBuffer()));
    const forms = [
      paths.map((it) => new URL(it, location)),
      buffers,
      buffers.map((it) => new Uint8Array(it)),
      buffers.map((it) => new Blob([it])),
      buffers.map((it) => ({ type: "mem", data: new Uint8Array(it) })),
    ];
    return Promise.all(forms.map((files) => snarkjs.groth16.fullProve(input, ...files)));
  }, input, [wasm, file("circuit.zkey")]);
  for (const result of results) await assertValid(result);
  assert.equal(await countWorkers(), 1);
});

test("a page exports the verification key, and verifies a proof of snarkjs", async () => {
  const results = await browser.run(async (zkey, signals, proof) => {
    const key = await snarkjs.zKey.exportVerificationKey(zkey);
    return [key, await snarkjs.groth16.verify(key, signals, proof), await snarkjs.groth16.verify(key, [1, 2, 3], proof)];
  }, zkey, json("public.json"), json("proof.json"));
  assert.deepEqual(results, [json("verification_key.json"), true, false]);
});

test("a page verifies a proof with many signals", async () => {
  const order = 21888242871839275222246405745257275088548364400416034343698204186575808495617n;
  const prime = 21888242871839275222246405745257275088696311157297823662689037894645226208583n;
  const power = (base, to) => to ? power(base * base % prime, to / 2n) * base ** (to % 2n) % prime : 1n;
  const doubled = (point) => {
    const [x, y] = point.map(BigInt);
    const slope = 3n * x * x * power(2n * y, prime - 2n);
    const affine = [slope * slope - 2n * x, slope * (3n * x - slope * slope) - y, 1n];
    return affine.map((number) => `${(number % prime + prime) % prime}`);
  };
  const [key, signals] = [json("verification_key.json"), json("public.json")];
  // The second point of a pair is twice the first, so their signals cancel.
  for (let pair = 1n; pair <= 100n; pair++) {
    const signal = 7n ** (90n + pair) % order;
    for (const part of [2n * signal % order, order - signal]) {
      key.IC.push(doubled(key.IC.at(-1)));
      signals.push(`${part}`);
    }
  }
  key.nPublic = signals.length;
  const verify = (given) => browser.run((...all) => snarkjs.groth16.verify(...all), key, given, json("proof.json"));
  assert.deepEqual([await verify(signals), await verify([...signals.slice(0, -1), "1"])], [true, false]);
});

test("a key may be prepared, or have its sections in any order", async () => {
  execFileSync("./zkpnet-offline", ["zkey", "prepare", file("circuit.zkey"), `${name}.zkey`, "--r1cs", file("circuit.r1cs")]);
  fs.writeFileSync("mixed.zkey", reordered(zkey, [2, 1, 10, 7, 9, 6, 5, 8, 4, 3]));
  fs.writeFileSync("late.zkey", reordered(zkey, [9, 4, 1, 5, 2, 3, 6, 7, 8, 10]));
  for (const key of [name, "mixed", "late"]) await assertValid(fullProve({ zkey: `${key}.zkey` }));
});

test("a forgeable key needs the setting, even once it has proved", async () => {
  const proveWeakly = (curve) => prove(`bad/no_contribution_${curve}.zkey`, file("circuit.wtns", curve));
  await assert.rejects(proveWeakly("bls12381"), /only for tests.*allowTestKeys/);
  await configure({ allowTestKeys: true });
  assert.deepEqual((await proveWeakly("bn128")).publicSignals, json("public.json"));
  await configure({ allowTestKeys: false });
  await assert.rejects(proveWeakly("bn128"), /only for tests.*allowTestKeys/);
});

test("a damaged key and an unfit generator give no proof", async () => {
  await assert.rejects(fullProve({ zkey: "bad/truncated.zkey" }), /cut short/);
  await assert.rejects(fullProve({ zkey: "bad/point_off_curve.zkey" }), /does not satisfy/);
  await assert.rejects(prove("bad/point_outside_subgroup.zkey", file("circuit.wtns", "bls12381")), /does not satisfy/);
  await assert.rejects(fullProve({ wasm: file("own.wasm", "bls12381") }), /is for bls12-381/);
  await assert.rejects(fullProve({ wasm: "bad/foreign_import.wasm" }), /random_get/);
  await assertValid(fullProve());
});

test("crypto.getRandomValues decides the proof, and the kernel does not", async () => {
  const proofWith = async (byte, relaxedSimd) => {
    await configure({ workers: 0, relaxedSimd });
    await browser.run((byte) => void (crypto.getRandomValues = byte ? (bytes) => bytes.fill(byte) : undefined), byte);
    return (await fullProve()).proof;
  };
  const proof = await proofWith(1, true);
  assert.deepEqual(await proofWith(1, false), proof);
  const other = await proofWith(2, true);
  for (const point of ["pi_a", "pi_b", "pi_c"]) assert.notDeepEqual(other[point], proof[point]);
  await assert.rejects(proofWith(null, true), /getRandomValues/);
});

test("points and inputs are checked while the key downloads", async () => {
  fs.writeFileSync("damaged.zkey", rewrite(zkey, (sections) => sections.set(5, sections.get(5).fill(255))));
  holdEnd("damaged.zkey");
  await assert.rejects(fullProve({ zkey: "damaged.zkey" }), /in section 5/);
  const download = holdEnd(zkey);
  await assert.rejects(fullProve({ input: json("bad_input.json") }), /Assert Failed/);
  download.emit("release");
  await assertValid(fullProve());
  assert.equal(browser.requests.filter((it) => it.endsWith(zkey)).length, 1);
});

test("progress counts the key's bytes, compressed or not, and then the steps", async () => {
  serveOnce(zkey, (response, bytes) => response.setHeader("Content-Encoding", "gzip").end(gzipSync(bytes)));
  for (const key of [zkey, file("circuit.zkey")]) {
    const reports = await browser.run(async (...values) => {
      const reports = [];
      await snarkjs.groth16.fullProve(...values, { onProgress: (it) => reports.push(it) });
      return reports;
    }, input, wasm, key);
    const stages = ["load", "witness", "prove"].map((stage) => reports.filter((it) => it.stage === stage));
    assert.deepEqual(reports, stages.flatMap((it) => it.sort((a, b) => a.done - b.done)));
    for (const stage of stages) {
      const end = stage.at(-1).done;
      assert.deepEqual([stage[0].done, stage.at(-1).total], [0, end]);
      assert.ok(stage.every((it) => it.total === 0 || it.total === end));
    }
    assert.equal(stages[0].at(-1).done, fs.statSync(key).size);
  }
});

test("an abort ends a download, an endless generator and a proof, with their workers", { timeout: 900_000 }, async () => {
  const abortIn = (...values) => browser.run(async (stage, ...values) => {
    const controller = new AbortController();
    const abort = () => controller.abort("enough");
    const onProgress = (it) => {
      // This timer fires only if the generator leaves the page's thread free.
      if (it.stage === stage && stage === "witness") setTimeout(abort, 200);
      else if (it.stage === stage && it.done > 0) abort();
    };
    return [await snarkjs.groth16.fullProve(...values, { signal: controller.signal, onProgress }).catch(String), workers.size];
  }, ...values);
  const closed = once(holdEnd(zkey), "close");
  assert.deepEqual(await abortIn("load", input, wasm, zkey), ["enough", 0]);
  await closed;
  // With the key loaded, the generator cannot delay the report of its own stage.
  await assertValid(fullProve());
  assert.deepEqual(await abortIn("witness", { x: 2 }, "traps.wasm", zkey), ["enough", 0]);
  assert.deepEqual(await abortIn("prove", input, wasm, zkey), ["enough", 0]);
  await assertValid(fullProve());
});

test("a failed download is named, and the next call repeats it", async () => {
  const cut = (response, bytes) =>
    response.setHeader("Content-Length", bytes.length).write(bytes.subarray(0, bytes.length / 2), () => response.socket.end());
  const failures = [
    ["HTTP status 404", (response) => response.writeHead(404).end("<!doctype html>")],
    ["(HTML|web page)", (response) => response.end("<!doctype html><html><title>Our app</title></html>")],
    ["cut short", cut],
  ];
  for (const [kind, path] of Object.entries({ zkey, wasm })) {
    // Each failure shows that the one before it was forgotten.
    for (const [cause, handle] of failures) {
      serveOnce(path, handle);
      await assert.rejects(fullProve(), new RegExp(`${kind}: .*${cause}`));
    }
    await assertValid(fullProve());
    await configure({});
  }
  await assert.rejects(fullProve({ zkey: "absent.zkey?token=secret" }), /absent\.zkey has failed/);
  await assert.rejects(fullProve({ zkey: browser.origin.replace("//", "//user:secret@") }), /zkey: cannot use this URL/);
});

test("without a network, the HTTP cache serves a key again after its workers have ended", async () => {
  const [key, bytes] = ["/cached.zkey", fs.readFileSync(zkey)];
  browser.routes[key] = (_, response) => {
    browser.routes[key] = ({ socket }) => socket.destroy();
    response.setHeader("Cache-Control", "max-age=31536000, immutable").end(bytes);
  };
  await browser.run(async (key) => void await (await fetch(key)).arrayBuffer(), key);
  await assertValid(fullProve({ zkey: key }));
  await configure({});
  await assertValid(fullProve({ zkey: key }));
  assert.deepEqual(await browser.run((key) => snarkjs.zKey.exportVerificationKey(key), key), json("verification_key.json"));
});

test("many keys on many cores stay within the memories of a page, and closed ones return their workers", async () => {
  fs.writeFileSync("wider.zkey", stretched(zkey, 4));
  await configure({ workers: 16 });
  const { counts, result } = await browser.run(async (input, ...files) => {
    const [circuits, counts] = [[], []];
    const load = async () => {
      const before = workers.size;
      circuits.push(await snarkjs.loadCircuit(...files));
      counts.push(workers.size - before);
    };
    while (circuits.length < 8) await load();
    const result = await circuits.at(-1).fullProve(input);
    await Promise.all(circuits.map((circuit) => circuit.close()));
    await load();
    return { counts, result };
  }, input, wasm, "wider.zkey");
  assert.deepEqual(counts, [17, 17, 17, 17, 9, 5, 3, 1, 17]);
  await assertValid(result);
});

test("the death of the lead or another worker is named, and the next call works", async () => {
  for (const victim of [0, 2]) {
    const proving = browser.run((victim, ...values) => {
      const onProgress = ({ stage, done }) => stage === "prove" && done === 0 && [...workers][victim].kill();
      return snarkjs.groth16.fullProve(...values, { onProgress });
    }, victim, input, wasm, zkey);
    await assert.rejects(proving, /worker of the prover has died: it was ended from outside/);
    assert.equal(await countWorkers(), 0);
  }
  await assertValid(fullProve());
});

test("where workers are forbidden, the page's thread proves", async () => {
  await open(POLICY.replace("blob:", "'none'"));
  await configure({});
  await assertValid(fullProve());
  assert.equal((await engine()).workers, 0);
});

test("where WebAssembly is forbidden, the error names the policy", async () => {
  await open(POLICY.replace("'wasm-unsafe-eval'", ""));
  await configure({});
  await assert.rejects(fullProve(), /Content-Security-Policy must allow 'wasm-unsafe-eval'/);
});

const BUNDLERS = { esbuild: ["--bundle", "--outfile=dist/main.js"], webpack: ["--mode=production", "--fail-on-warnings", "--no-performance"] };
for (const [bundler, words] of Object.entries(BUNDLERS)) {
  const skip = bundler === "webpack" && !ZKPNET_LONG && "needs --long";
  test(`${bundler} bundles import and require without configuration`, { skip }, async () => {
    fs.rmSync("dist", { recursive: true, force: true });
    fs.writeFileSync("app.js", 'import { groth16 } from "snarkjs"; globalThis.bundled = [groth16, require("snarkjs").groth16];');
    fs.writeFileSync("app.html", '<!doctype html><script src="dist/main.js"></script>');
    execFileSync(bundler, ["./app.js", ...words], { stdio: "pipe", encoding: "utf8" });
    await open(POLICY, "/app.html");
    assert.equal(await browser.run(() => bundled[0] === bundled[1]), true);
    await assertValid(browser.run((...values) => bundled[0].fullProve(...values), input, wasm, zkey));
  });
}

test("the example page, with its script tag, shows an error as text and then a proof", async () => {
  fs.copyFileSync(`${DIST}/browser.js`, "browser/browser.js");
  await browser.open("/browser/index.html");
  const submit = (inputs) => browser.run(async (files) => {
    for (const [id, path] of Object.entries(files)) {
      const chosen = new DataTransfer();
      // The page's own policy forbids every request.
      chosen.items.add(new File([await (await parent.fetch(`/${path}`)).blob()], `<b>${id}`));
      document.getElementById(id).files = chosen.files;
    }
    document.getElementById("prove").click();
    while (document.body.dataset.state === "running") await new Promise((resolve) => setTimeout(resolve, 50));
    return ["error", "proof", "public"].map((id) => document.getElementById(id).textContent);
  }, { wasm, zkey, inputs });
  assert.match((await submit(file("circuit.sym")))[0], /^<b>inputs is not valid JSON/);
  assert.match((await submit(file("bad_input.json")))[0], /Assert Failed/);
  const [error, proof, signals] = await submit(file("input.json"));
  assert.equal(error, "");
  await assertValid({ proof: JSON.parse(proof), publicSignals: JSON.parse(signals) });
});

// These come last, because they replace the browser.
const WITH_FLAGS = { skip: (name !== "chromium" || process.arch !== "x64") && "needs Chromium on x86-64" };

async function restartWith(flag) {
  await browser.close();
  browser = await launch({ flags: [`--js-flags=${flag}`] });
  await configure({ workers: 2 });
}

test("under the manual's policy for extensions, a page of Manifest V3 proves with workers", WITH_FLAGS, async () => {
  const [, policy] = fs.readFileSync("browser.md", "utf8").match(/"extension_pages": "(.+)"/);
  const reported = new Promise((resolve) => (browser.routes["/report"] = (request, response) => {
    request.toArray().then((parts) => resolve(JSON.parse(parts.join(""))) ?? response.end());
  }));
  const work = `snarkjs.groth16.fullProve(${JSON.stringify(input)}, "own.wasm", "wide.zkey")
    .then(async (result) => ({ ...result, ...await snarkjs.engine() }), String)
    .then((result) => fetch("${browser.origin}/report", { method: "POST", body: JSON.stringify(result) }));`;
  write("wallet", {
    "manifest.json": {
      manifest_version: 3,
      name: "wallet",
      version: "1",
      permissions: ["offscreen"],
      host_permissions: ["http://127.0.0.1/*"],
      background: { service_worker: "background.js" },
      content_security_policy: { extension_pages: policy },
    },
    "background.js": 'chrome.offscreen.createDocument({ url: "page.html", reasons: ["WORKERS"], justification: "proofs" });',
    "page.html": '<!doctype html><script src="browser.js"></script><script src="page.js"></script>',
    "page.js": work,
  });
  for (const path of [`${DIST}/browser.js`, wasm, zkey]) fs.copyFileSync(path, `wallet/${path.split("/").at(-1)}`);
  const second = await launch({ extension: `${process.cwd()}/wallet` });
  const timeout = once(new EventEmitter(), "never", { signal: AbortSignal.timeout(600_000) });
  const result = await Promise.race([reported, timeout]).finally(() => second.close());
  assert.ok(result.workers > 0, JSON.stringify(result));
  await assertValid(result);
});

test("an unfused multiply-add selects integers", WITH_FLAGS, async () => {
  await restartWith("--no-enable-fma3");
  assert.equal((await engine()).kernel, "integers");
  await assertValid(fullProve());
});

test("a lack of memory is named, and a smaller key then proves", WITH_FLAGS, async () => {
  await restartWith("--wasm-max-mem-pages=256");
  fs.writeFileSync("large.zkey", stretched(zkey, 128));
  await assert.rejects(fullProve({ zkey: "large.zkey" }), /out of memory/);
  assert.equal(await countWorkers(), 0);
  await assertValid(fullProve());
});
