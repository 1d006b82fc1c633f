// Builds the addon. npm runs this when it installs the package from a checkout.
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

/**
 * @param {string} program
 * @param {string[]} words
 * @returns {string} Its output.
 */
function run(program, ...words) {
  const { error, status, stdout } = spawnSync(program, words, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  if (error) {
    console.error(`zkpnet-prover: cannot run ${program}: ${error.message}`);
    console.error("zkpnet-prover: a checkout needs Rust (cargo) and a C compiler; a packed .tgz needs neither");
  }
  if (status !== 0) process.exit(1);
  return stdout;
}

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
const { env, platform } = process;
const target = resolve(env.CARGO_TARGET_DIR || "../../target");
const about = run("cargo", "-vV");

if (/^host: .*-musl/m.test(about)) {
  // With a static C library, which is rustup's default here, cargo makes no shared libraries.
  env.RUSTFLAGS = `${env.RUSTFLAGS ?? ""} -Ctarget-feature=-crt-static`;
} else if (/^host: .*-windows-gnu/m.test(about) && !env.LIBNODE_PATH) {
  // napi asks for this library, but loads its functions from node.exe.
  env.LIBNODE_PATH = target;
  mkdirSync(target, { recursive: true });
  run("gcc", "-shared", "-xc", "-", "-o", resolve(target, "libnode.dll"));
}
run("cargo", "build", "--locked", "--release", "--target-dir", target);

const library = { win32: "zkpnet_node.dll", darwin: "libzkpnet_node.dylib" }[platform] ?? "libzkpnet_node.so";
// Overwriting would crash a process that has the old addon loaded.
rmSync("zkpnet.node", { force: true });
copyFileSync(resolve(target, "release", library), "zkpnet.node");
