// Runs scripts/release/registries.sh with the real npm, uv and cargo, against registries on loopback.
// ZKPNET_PYTHON must name a Python with the packages of `requirements.txt`.

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:http";
import { homedir, tmpdir } from "node:os";
import { dirname } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, beforeEach, test } from "node:test";
import { fileURLToPath } from "node:url";

const TOKEN = "a-secret-token";
const PACKAGES = ["zkpnet-prover", "zkpnet-snarkjs", "zkpnet"];
const long = { skip: !process.env.ZKPNET_LONG };
const root = fileURLToPath(new URL("../..", import.meta.url));
const folder = fs.mkdtempSync(`${tmpdir()}/registries-`);
const shell = (line) =>
  execFileSync("bash", ["-ec", line, root], { cwd: folder, encoding: "utf8", env: { ...process.env, GITHUB_REPOSITORY: "owner/name" } });
const crates = shell('"$0/scripts/release/crates.sh" --list').trim().split(" ");

function write(path, text) {
  fs.mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
  fs.writeFileSync(`${folder}/${path}`, text, { mode: 0o755 });
}

/** What the registries have, by name, and the statuses with which they answer the next uploads. */
let stored, statuses;
beforeEach(() => ([stored, statuses] = [new Map(), []]));

/** Each returns the name and the record of an upload. */
const uploads = {
  npm: (body) => [JSON.parse(body).name, JSON.parse(body)],
  pypi: (body) => [/filename="(.*?)"/.exec(body)[1], String(body)],
  crates(body) {
    const end = 4 + body.readUInt32LE();
    const crate = JSON.parse(body.subarray(4, end));
    // crates.io's conditions.
    assert(crate.description && crate.license && body.length < 10e6, crate.name);
    for (const { name } of crate.deps) assert(!name.startsWith("zkpnet") || stored.has(name), name);
    const deps = crate.deps.map((it) => ({ ...it, req: it.version_req }));
    const cksum = createHash("sha256").update(body.subarray(end + 4)).digest("hex");
    return [crate.name, { ...crate, deps, cksum }];
  },
};

/** npm's registry takes only plain files. */
function hasFolders(upload) {
  const [{ data }] = Object.values(JSON.parse(upload)._attachments);
  return /^d/m.test(execFileSync("tar", ["-tvz"], { input: Buffer.from(data, "base64"), encoding: "utf8" }));
}

const locked = new Set(fs.readFileSync(`${root}/Cargo.lock`, "utf8").match(/\w{64}/g));
const isLocked = (entry) => locked.has(/"cksum": ?"(\w+)"/.exec(entry)?.[1]);

/** The locked versions of another author's crate, from the index that the build has left in cargo's cache. */
function cachedIndex(path) {
  const indexes = `${process.env.CARGO_HOME ?? `${homedir()}/.cargo`}/registry/index`;
  const file = fs.readdirSync(indexes).map((it) => `${indexes}/${it}/.cache/${path}`).find(fs.existsSync);
  return file && fs.readFileSync(file, "utf8").split("\0").filter(isLocked).join("\n");
}

const server = createServer(async (request, response) => {
  const [, registry, ...path] = request.url.split("/");
  const [name, body] = [path.at(-1), await buffer(request)];
  if (name === "config.json") return response.end(JSON.stringify({ dl: url, api: `${url}/crates` }));
  if (request.method === "GET") {
    const text = name.startsWith("zkpnet") ? JSON.stringify(stored.get(name)) : cachedIndex(path.join("/"));
    return response.writeHead(text ? 200 : 404).end(text);
  }
  if (registry === "npm" && hasFolders(body)) return response.writeHead(415).end('{"error": "invalid path: package/"}');
  const expected = { npm: `Bearer ${TOKEN}`, pypi: `Basic ${btoa(`__token__:${TOKEN}`)}`, crates: TOKEN };
  const status = request.headers.authorization === expected[registry] ? (statuses.shift() ?? 200) : 403;
  if (status === 200) stored.set(...uploads[registry](body));
  response.writeHead(status).end(status === 200 ? "{}" : '{"errors": [{"detail": "refused"}]}');
});
await once(server.listen(0, "127.0.0.1").unref(), "listening");
const url = `http://127.0.0.1:${server.address().port}`;
after(() => fs.rmSync(folder, { recursive: true }));

write("bin/sleep", "#!/bin/sh\n");
write("cargo/config.toml", `
  registry.default = "mock"
  registries.mock = { index = "sparse+${url}/crates/", token = "${TOKEN}" }
  source.crates-io.replace-with = "mock"`);

/** The tools inherit no setting and no credential. The proxy drops requests for other hosts. */
async function bash(words, variables, code = 0) {
  const env = {
    PATH: `${folder}/bin:${process.env.PATH}`,
    HOME: folder,
    RUSTUP_HOME: process.env.RUSTUP_HOME ?? `${homedir()}/.rustup`,
    RUSTUP_TOOLCHAIN: process.env.RUSTUP_TOOLCHAIN,
    ZKPNET_PYTHON: process.env.ZKPNET_PYTHON,
    CARGO_HOME: `${folder}/cargo`,
    CRATES_INDEX: `${url}/crates`,
    UV_PUBLISH_URL: `${url}/pypi/`,
    npm_config_registry: `${url}/npm/`,
    npm_config_update_notifier: "false",
    https_proxy: url,
    no_proxy: "127.0.0.1",
    ...variables,
  };
  const [error, ...output] = await new Promise((resolve) => {
    execFile("bash", words, { cwd: folder, env, timeout: 600_000 }, (...result) => resolve(result));
  });
  const said = output.join("");
  assert.equal(error ? error.code : 0, code, said);
  assert(!said.includes(TOKEN), said);
  return said;
}

/** The trace shows every command's arguments. */
const run = (line, variables, code, checkout = root) =>
  bash(["-x", `${checkout}/scripts/release/registries.sh`, ...line.split(" ")], variables, code);

/** Makes the npm packages of a version, without engines, and a checkout that has this version. */
function release(version) {
  for (const source of ["clients/js", "bindings/node"]) {
    const manifest = fs.readFileSync(`${root}/${source}/package.json`, "utf8");
    write(`${version}/${source}/package.json`, manifest.replace(JSON.parse(manifest).version, version));
    shell(`cd ${version}; cp "$0"/${source}/*.js ${source}`);
  }
  shell(`cd ${version}; cp -r "$0/scripts" .; mkdir -p bindings/node/dist
    touch bindings/node/{zkpnet.node,dist/{module.js,browser.js,browser.mjs},{.,dist}/THIRD-PARTY-NOTICES.txt}
    tar -czf zkpnet-prover-${version}-linux.tgz --transform s,bindings/node,package, bindings/node
    tar -czf zkpnet-${version}.tgz --transform s,clients/js,package, clients/js
    scripts/npm.sh .; scripts/npm.sh --client zkpnet-${version}.tgz`);
  return (options, variables, code) => run(`npm ${version}${options}`, variables, code, version);
}

test("a registry without its own credential is skipped", async () => {
  const credentials = { npm: "NPM_TOKEN", pypi: "UV_PUBLISH_TOKEN", crates: "CARGO_REGISTRY_TOKEN" };
  const all = Object.fromEntries(Object.values(credentials).map((name) => [name, TOKEN]));
  for (const [registry, name] of Object.entries(credentials)) {
    // GitHub passes a missing secret as an empty variable.
    assert.match(await run(`${registry} .`, { ...all, [name]: "" }), RegExp(`skipped, because ${name}`));
    assert.match(await run(`${registry} . --dryrun`, all, 2), /usage/);
  }
  assert.equal(stored.size, 0);
});

test("a dry run packs every npm package", async () => {
  const said = await release("1.0.0")(" --dry-run", { NPM_TOKEN: TOKEN });
  assert.deepEqual(said.match(/(?<=^\+ )zkpnet.*(?=@1.0.0$)/gm), PACKAGES);
  assert.equal(stored.size, 0);
});

test("npm takes a release's files by hand, and the script recognises them", async () => {
  const publish = release("1.0.0");
  write("by-hand.npmrc", `${url.replace("http:", "")}/npm/:_authToken=${TOKEN}`);
  const byHand = (name, code) => bash(["-c", `npm publish --userconfig by-hand.npmrc ./1.0.0/${name}.tgz`], {}, code);
  assert.match(await byHand("zkpnet-prover-1.0.0-linux", 1), /415/);
  for (const name of PACKAGES) {
    await byHand(`${name}-1.0.0`);
    assert.equal(stored.get(name).versions["1.0.0"].repository.url, "git+https://github.com/owner/name.git");
  }
  const said = await publish("", { NPM_TRUSTED_PUBLISHER: "1" });
  assert.deepEqual(said.match(/(?<=^npm: )\S+(?= 1.0.0 is already there$)/gm), PACKAGES);
});

test("npm gets the rest after a failure, and no prerelease as the latest", long, async () => {
  const [stable, candidate, token] = [release("1.0.0"), release("2.0.0-rc.1"), { NPM_TOKEN: TOKEN }];
  const tags = () => PACKAGES.map((name) => stored.get(name)["dist-tags"]);
  assert.match(await candidate("", { NPM_TRUSTED_PUBLISHER: "1" }), /skipped zkpnet-prover/);
  assert.equal(stored.size, 0);

  statuses = [200, 403];
  await stable("", token, 1);
  assert.match(await stable("", token), /zkpnet-prover 1.0.0 is already there/);
  assert.deepEqual(tags(), Array(3).fill({ latest: "1.0.0" }));
  const [prover, alias] = PACKAGES.map((name) => stored.get(name).versions["1.0.0"]);
  assert.deepEqual([prover.bin, Object.keys(alias.bin)], [undefined, ["snarkjs"]]);
  prover.dist.shasum = "0";
  assert.match(await stable("", token, 1), /with other contents/);

  await candidate("", token);
  assert.deepEqual(tags(), Array(3).fill({ next: "2.0.0-rc.1" }));
});

test("PyPI gets the wheel, with a description whose links work there", async () => {
  shell('"$0/scripts/release.sh" --clients clients');
  assert.match(await run("pypi clients --dry-run"), /Checking zkpnet-/);
  assert.equal(stored.size, 0);
  await run("pypi clients", { UV_PUBLISH_TOKEN: TOKEN });
  const [form] = stored.values();
  assert(form.includes("# The Python client") && !form.includes("](../"));
});

test("a dry run packs every crate", async () => {
  const said = await run("crates . --dry-run");
  assert.equal(said.match(/aborting upload due to dry run/g).length, crates.length);
  assert.equal(stored.size, 0);
});

test("crates.io gets the rest after its rate limit and a failure", long, async () => {
  const token = { CARGO_REGISTRY_TOKEN: TOKEN };
  statuses = [...Array(5).fill(200), 429, 200, 403];
  assert.match(await run("crates .", token, 1), /every ten minutes/);
  assert.equal(stored.size, 6);
  await run("crates .", token);
  assert.deepEqual([...stored.keys()].sort(), crates);
  assert.doesNotMatch(await run("crates .", token), /cargo publish/);
});
