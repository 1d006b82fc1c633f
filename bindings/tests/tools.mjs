// The package in bundles for servers, under Plug'n'Play, and in Bun.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:http";
import { homedir, tmpdir } from "node:os";
import { resolve } from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { write } from "./registry.mjs";

const { PATH, XDG_CACHE_HOME, ZKPNET_LONG } = process.env;
const parts = `${XDG_CACHE_HOME || `${homedir()}/.cache`}/zkpnet`;
const [BUN, YARN] = [`${parts}/bun-1.3/bin/bun`, `${parts}/package-managers/yarn-4.13/bin/yarn`];
const needs = (program) => ({ skip: !fs.existsSync(program) && `needs ${program} from scripts/install-tools.sh` });
const [installed, circuit] = [resolve("node_modules/snarkjs"), resolve("bn128/age_check")];
const hasWasm = fs.existsSync(`${installed}/dist`);

// No node_modules lies above this folder.
const root = fs.mkdtempSync(`${tmpdir()}/tools-`);
process.on("exit", () => fs.rmSync(root, { recursive: true }));
const run = (cwd, program, ...words) => execFileSync(program, words, { cwd, encoding: "utf8", env: { PATH, HOME: root } }).trim();

/** Copies the package, and links its large addon under this name. */
function copyPackage(folder, addon = "zkpnet.node") {
  fs.cpSync(installed, folder, { recursive: true, filter: (path) => !path.endsWith(".node") });
  fs.symlinkSync(`${installed}/zkpnet.node`, `${folder}/${addon}`);
}

const BUNDLERS = {
  esbuild: ["--bundle", "--platform=node", "--log-level=error", "--outfile=out/main.js"],
  webpack: ["--mode=development", "--target=node", "--fail-on-warnings", "--output-path=out"],
};
for (const [bundler, words] of Object.entries(BUNDLERS)) {
  const skip = (!hasWasm && "needs scripts/wasm.sh") || (bundler === "webpack" && !ZKPNET_LONG && "needs --long");
  test(`a server from ${bundler} needs no settings, and keeps the installed addon and the original`, { skip }, () => {
    const app = `${root}/${bundler}`;
    copyPackage(`${app}/node_modules/snarkjs`, `zkpnet-${process.arch === "x64" ? "linux" : "linux-arm64"}.node`);
    write(app, {
      "node_modules/snarkjs-original/package.json": { name: "snarkjs", version: "0.8.1", main: "build/main.cjs" },
      "node_modules/snarkjs-original/build/main.cjs": 'exports.plonk = { setup: async () => "passed on" };',
      "route.js": `const { engine, plonk } = require("snarkjs");
        engine().then(async ({ name, reason }) => console.log(name, reason ?? await plonk.setup()));`,
    });
    run(app, bundler, "./route.js", ...words);
    assert.equal(run(app, "node", "out/main.js"), "addon passed on");
    fs.rmSync(`${app}/node_modules`, { recursive: true });
    assert.match(run(app, "node", "out/main.js"), /^wasm .*a bundler has moved.*serverExternalPackages/);
  });
}

test("each addon of a release has its path spelled out, in the form that file tracers follow", () => {
  const source = fs.readFileSync(`${installed}/system.js`, "utf8");
  const systems = [...source.match(/^const RELEASED = .*?^};/ms)[0].matchAll(/: "(.+)"/g)].map(([, name]) => name);
  assert.equal(systems.length, 6);
  for (const system of systems) assert.ok(source.includes(`\`\${__dirname}/zkpnet-${system}.node\``), system);
});

test("under Plug'n'Play, the addon proves with the files in a dependency's archive", needs(YARN), () => {
  const app = `${root}/pnp`;
  copyPackage(`${app}/ours`);
  fs.cpSync(circuit, `${app}/package`, { recursive: true });
  write(app, {
    "package/package.json": { name: "sdk", version: "1.0.0", dependencies: { snarkjs: "0.7.6" } },
    "package/index.js": `const { engine, groth16, r1cs } = require("snarkjs"), own = (name) => __dirname + "/" + name;
      Promise.all([engine(), groth16.fullProve(require("./input.json"), own("own.wasm"), own("circuit.zkey")), r1cs.info(own("circuit.r1cs"))])
        .then(([{ name }, { publicSignals }, info]) =>
          console.log(/\\.zip/.test(__dirname), name, publicSignals[2], info.constraints.length === info.nConstraints));`,
    "package.json": { dependencies: { sdk: "file:./sdk.tgz" }, resolutions: { snarkjs: "portal:./ours" } },
    ".yarnrc.yml": { enableNetwork: false, enableTelemetry: false, enableScripts: false },
    "yarn.lock": "",
  });
  run(app, "tar", "-czf", "sdk.tgz", "package");
  run(app, YARN, "install");
  assert.equal(run(app, "node", "-r", "./.pnp.cjs", "-e", 'require("sdk")'), "true addon 18 true");
});

test("Bun proves with the addon, and asks no registry for optional packages", needs(BUN), async (t) => {
  const asked = [];
  const registry = createServer(({ url }, response) => asked.push(url) && response.writeHead(404).end("{}"));
  await once(registry.listen(0, "127.0.0.1"), "listening");
  t.after(() => registry.close().closeAllConnections());
  copyPackage(`${root}/bun/unpacked`);
  write(`${root}/bun`, {
    "script.cjs": `const { curves, engine, groth16, plonk } = require("./unpacked");
      (async () => {
        await curves.getCurveFromName("bn128");
        const { publicSignals } = await groth16.prove("${circuit}/circuit.zkey", "${circuit}/circuit.wtns");
        console.log((await engine()).name, publicSignals[2]);
        plonk.setup();
      })().catch((error) => console.log(error.code));`,
  });
  const env = { PATH, HOME: root, DO_NOT_TRACK: "1", BUN_CONFIG_REGISTRY: `http://127.0.0.1:${registry.address().port}/` };
  const { stdout } = await promisify(execFile)(BUN, ["script.cjs"], { cwd: `${root}/bun`, env, timeout: 300_000 });
  assert.deepEqual([stdout, asked], ["addon 18\nZKPNET_UNSUPPORTED\n", []]);
});
