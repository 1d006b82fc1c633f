// Follows docs/node-install.md with each package manager, in projects that already have snarkjs and a lock file.
//
//   node install.mjs CHECKOUT    in a folder that has zkpnet-prover in node_modules/snarkjs
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import { homedir, tmpdir } from "node:os";
import { basename, resolve } from "node:path";
import { test } from "node:test";
import { startRegistry, USER, write } from "./registry.mjs";

const { PATH, XDG_CACHE_HOME, ZKPNET_LONG } = process.env;
const LONG = !ZKPNET_LONG && "needs --long";
const checkout = resolve(process.argv[2]), installed = resolve("node_modules/snarkjs");
const read = (path) => fs.readFileSync(path, "utf8");
const { version } = JSON.parse(read(`${installed}/package.json`));
const ALIAS = `zkpnet-snarkjs-${version}.tgz`, PROVER = `zkpnet-prover-${version}.tgz`, COMMITTED = "zkpnet-snarkjs.tgz";
const temporary = fs.mkdtempSync(`${tmpdir()}/install-`);
process.on("exit", () => fs.rmSync(temporary, { recursive: true }));

const SYSTEMS = {
  "linux": "linux x64 glibc",
  "linux-arm64": "linux arm64 glibc",
  "musl-x64": "linux x64 musl",
  "macos-x64": "darwin x64",
  "macos-arm64": "darwin arm64",
  "windows-x64": "win32 x64",
};
const NPM = { name: "npm", frozen: "npm ci", exec: "npm exec --no --", node: "node" };
const PNPM = { name: "pnpm", part: "pnpm-10.33", frozen: "pnpm install --frozen-lockfile", exec: "pnpm exec", node: "node" };
const YARN_1 = { name: "Yarn", part: "yarn-1.22", frozen: "yarn install --frozen-lockfile", exec: "yarn --silent run", node: "node" };
const YARN = { name: "Yarn", part: "yarn-4.13", frozen: "yarn install --immutable", exec: "yarn run", node: "yarn node" };
const MANAGERS = {
  "npm": NPM,
  "pnpm": PNPM,
  "Yarn 1": YARN_1,
  "Yarn with Plug'n'Play": YARN,
  "Yarn with node_modules": { ...YARN, linker: "node-modules" },
};
const binOf = ({ part }) => `${XDG_CACHE_HOME || `${homedir()}/.cache`}/zkpnet/package-managers/${part}/bin`;
const missing = (manager) => manager.part && !fs.existsSync(binOf(manager)) && `needs ${manager.part} from scripts/install-tools.sh`;

// The registry runs in this process, so this must not block.
const shell = (script, cwd, env) =>
  new Promise((done, fail) => {
    execFile("bash", ["-ec", script], { cwd, env, timeout: 300_000 }, (error, output) =>
      error ? fail(new Error(error.message + output)) : done(output.trim())).stdin.end();
  });

// A release, with stand-ins for the command and the large files. Each addon is its system's name.
fs.cpSync(installed, `${temporary}/package`, { recursive: true, filter: (path) => !/\.node$|^dist$|^THIRD/.test(basename(path)) });
write(`${temporary}/package`, { "cli.js": 'console.log("our command");', "dist/browser.js": "script", "dist/browser.mjs": "alert(1)" });
await shell(`touch package/{dist/module.js,{.,dist}/THIRD-PARTY-NOTICES.txt}
  for system in ${Object.keys(SYSTEMS).join(" ")}; do
    printf $system > package/zkpnet.node
    tar -czf zkpnet-prover-${version}-$system.tgz package
  done
  "${checkout}/scripts/npm.sh" .`, temporary);
await shell(`mkdir next && tar -xf ${ALIAS} -C next && cd next
  sed -i 's/"version": "[^"]*"/"version": "99.0.0"/' package/package.json
  echo 'console.log("our next command");' > package/cli.js
  tar -czf ../next.tgz package`, temporary);
const registry = await startRegistry(`${temporary}/registry`, `${temporary}/${ALIAS}`);

const PROBES = {
  // Names the snarkjs that the project and each dependency get, and what answers for PLONK.
  "probe.js": `// Unlike fs under Plug'n'Play, cat cannot read a file inside an archive.
    process.dlopen = (addon, file) => {
      require("child_process").execFileSync("cat", [file]);
      addon.exports.proofsAtOnce = () => 1;
    };
    (async () => {
      for (const name of ["snarkjs", "pinned", "ranged", "peer"]) console.log((await require(name).engine?.())?.name ?? "original");
      console.log(await require("snarkjs").plonk.verify());
    })().catch((error) => console.log(error.code ?? error));`,
  // Names the addon that the system of the arguments gets.
  "addon.js": `const fs = require("fs"), { readFileSync } = fs, [platform, arch, libc] = process.argv.slice(2);
    Object.defineProperties(process, { platform: { value: platform }, arch: { value: arch } });
    fs.readFileSync = (path, ...rest) => path === "/proc/self/maps" ? "/lib/ld-" + libc + "-x86_64.so.1" : readFileSync(path, ...rest);
    process.dlopen = (_, file) => console.log(readFileSync(file, "utf8"));
    require("snarkjs");`,
};

/** An empty project of a new user, who has no caches and knows only our registry. */
function newProject(manager) {
  const HOME = fs.mkdtempSync(`${temporary}/home-`), folder = `${HOME}/project`;
  write(HOME, {
    ".npmrc": `registry=${registry}\naudit=false\nfund=false\nupdate-notifier=false\n`,
    ".yarnrc": `registry "${registry}"\ndisable-self-update-check true\ncache-folder "${HOME}/cache"\n`,
    ".yarnrc.yml": {
      npmRegistryServer: registry,
      unsafeHttpWhitelist: ["127.0.0.1"],
      enableTelemetry: false,
      nodeLinker: manager.linker,
    },
    "project/package.json": {},
  });
  const env = { HOME, TMPDIR: HOME, PATH: manager.part ? `${binOf(manager)}:${PATH}` : PATH };
  return { manager, folder, run: (script) => shell(script, folder, env) };
}

/** A project that has installed the original. Its code is in the folder `member`. */
async function existingProject(manager, member = ".", own = { snarkjs: "^0.7.0" }) {
  const project = newProject(manager), dependencies = { pinned: "1", ranged: "1", peer: "1", ...own };
  write(`${project.folder}/${member}`, { ...PROBES, "package.json": { name: "app", version: "1.0.0", dependencies } });
  if (member !== ".") {
    write(project.folder, { "package.json": { private: true, workspaces: [member] }, "pnpm-workspace.yaml": `packages: [${member}]\n` });
  }
  await project.run(`cp ../../${PROVER} .; cp ../../${ALIAS} ${COMMITTED}; ${manager.name.toLowerCase()} install`);
  return project;
}

async function follow(project, heading, source) {
  const section = read(`${checkout}/docs/node-install.md`).split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`));
  for (const [, language, block] of section.matchAll(/^```(\w+)\n(.*?)^```/gms)) {
    const text = source ? block.replaceAll(/file:\S+\.tgz/g, source) : block;
    if (language === "yaml") fs.appendFileSync(`${project.folder}/pnpm-workspace.yaml`, text);
    else await project.run(text);
  }
}

/** What a colleague gets from the committed files. */
async function frozenCopy({ manager, folder }, options = "") {
  const copy = newProject(manager);
  fs.cpSync(folder, copy.folder, { recursive: true, filter: (path) => !/^(node_modules|\.yarn|\.pnp)/.test(basename(path)) });
  await copy.run(`${manager.frozen} ${options}`);
  return copy;
}

async function assertReplaced({ manager, run }, member, plonk) {
  const command = manager === YARN_1 && plonk.startsWith("original") ? "node node_modules/snarkjs/cli.js" : `cd ${member}; ${manager.exec} snarkjs`;
  assert.equal(await run(`${manager.node} ${member}/probe.js; ${command}`), `${"addon\n".repeat(4)}${plonk}\nour command`);
}

for (const [title, manager] of Object.entries(MANAGERS)) {
  const replace = [manager.name, "ZKPNET_UNSUPPORTED"], keep = [`The original with ${manager.name}`, "original 0.8.1"];
  const variations = {
    "in a project": { isDefault: !manager.linker },
    "in a workspace": { member: "packages/app" },
    "where only dependencies have it": { own: {}, steps: [replace] },
    "from a URL": { source: `${registry}/${ALIAS}`, steps: [replace] },
    "from a registry": { source: `npm:zkpnet-snarkjs@${version}` },
    "after the original has got its second name": { first: keep[0], steps: [[replace[0], keep[1]]] },
  };
  for (const [where, { isDefault, member = ".", own, source, first, steps = [replace, keep] }] of Object.entries(variations)) {
    test(`${title} replaces snarkjs ${where}`, { skip: missing(manager) || (!isDefault && LONG) }, async () => {
      const project = await existingProject(manager, member, own);
      if (manager === NPM && member !== ".") await project.run("npm pkg delete dependencies.snarkjs --workspaces");
      if (first) await follow(project, first);
      for (const [heading, plonk] of steps) {
        await follow(project, heading, source);
        await assertReplaced(project, member, plonk);
        await assertReplaced(await frozenCopy(project), member, plonk);
      }
    });
  }
}

for (const [title, manager] of Object.entries(MANAGERS)) {
  test(`${title} upgrades the package, and goes back to snarkjs`, { skip: missing(manager) || (manager !== NPM && LONG) }, async () => {
    const project = await existingProject(manager);
    await project.run("mkdir ../before; cp *.json *lock* ../before");
    await follow(project, manager.name);
    await project.run(`cp ../../next.tgz ${COMMITTED}`);
    const [, line] = read(`${checkout}/docs/node-install.md`).match(new RegExp(`^\\| ${title.replace(/ with .*/, " 4")} \\| \`(.+)\` \\|$`, "m"));
    await project.run(line);
    for (const { run } of [project, await frozenCopy(project)]) {
      const versions = `${manager.node} -p 'module.constructor.createRequire(require.resolve("pinned"))("snarkjs/package.json").version'`;
      assert.equal(await run(`${manager.exec} snarkjs; ${versions}`), "our next command\n99.0.0");
    }
    await project.run(`rm -f pnpm-workspace.yaml; cp ../before/* .; ${manager.frozen}`);
    assert.equal(await project.run(`${manager.node} probe.js`), `${"original\n".repeat(4)}original 0.7.6`);
  });
}

test("a global command takes the place of snarkjs', and finds a global original", async () => {
  const project = newProject(NPM);
  await project.run(`echo prefix=$HOME/global >> ~/.npmrc; cp ../../${ALIAS} ${COMMITTED}; npm install --global snarkjs`);
  await follow(project, "A global command");
  const script = 'require(process.env.HOME + "/global/lib/node_modules/snarkjs/original.js").findOriginal()';
  assert.match(await project.run(`~/global/bin/snarkjs; node -p '${script}'`), /^our command\n.*snarkjs-original$/);
});

test("one lock file installs on every system, and each gets its addon", async () => {
  const project = await existingProject(NPM);
  await follow(project, "npm");
  assert.doesNotMatch(read(`${project.folder}/package-lock.json`), /"(os|cpu|libc|hasInstallScript)"/);
  const { run } = await frozenCopy(project, "--os darwin --cpu arm64");
  for (const [name, system] of Object.entries(SYSTEMS)) assert.equal(await run(`node addon.js ${system}`), name);
});

test("zkpnet-prover never takes the command, under its own name or as snarkjs", async () => {
  const project = await existingProject(NPM);
  await follow(project, "Beside snarkjs");
  assert.equal(await project.run("node_modules/.bin/snarkjs"), "the original command");
  await project.run("npm pkg set dependencies.snarkjs-original=npm:snarkjs");
  await follow(project, "npm", `file:${PROVER}`);
  const { run } = await frozenCopy(project);
  assert.equal(await run("node probe.js; node_modules/.bin/snarkjs"), `${"addon\n".repeat(4)}original 0.8.1\nthe original command`);
});

test("the package from a checkout proves, and has its files where tools look for those of snarkjs", async () => {
  const { folder, run } = newProject(NPM), source = `${folder}/../zkpnet`;
  fs.cpSync(`${temporary}/package`, `${source}/bindings/node`, { recursive: true });
  for (const file of ["scripts/npm.sh", "bindings/node/package.json", "bindings/node/cli.js"]) fs.cpSync(`${checkout}/${file}`, `${source}/${file}`);
  write(source, { "bindings/node/build.mjs": "" });
  await follow({ folder, run }, "From a checkout");
  await run(`npm install snarkjs@file:${COMMITTED}
    cp --remove-destination -s "${installed}/zkpnet.node" node_modules/snarkjs
    cp "${checkout}"/tests/fixtures/circom/bn128/age_check/* .`);
  assert.doesNotMatch(read(`${folder}/node_modules/snarkjs/package.json`), /"scripts"/);

  await run("node_modules/.bin/snarkjs groth16 fullprove input.json own.wasm circuit.zkey made.json signals.json");
  for (const file of ["cli.js", "build/cli.cjs"]) {
    assert.match(await run(`node node_modules/snarkjs/${file} groth16 verify verification_key.json public.json made.json`), /OK/);
  }
  write(folder, { ...USER, "named.mjs": 'import { engine } from "snarkjs"; console.log((await engine()).name);' });
  assert.equal(await run("node named.mjs"), "addon");
  assert.match(await run(`ls "$(dirname "$(node -p 'require.resolve("snarkjs")')")/../templates"`), /verifier_groth16\.sol\.ejs/);
  assert.equal(read(`${folder}/node_modules/snarkjs/build/snarkjs.min.js`), "script");
  assert.match(await run("esbuild --bundle index.js"), /alert\(1\)/);
});
