// An npm registry on the loopback address, with stand-ins for snarkjs and for packages that use it.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:http";
import { dirname } from "node:path";

/** Writes texts as they are, and objects as JSON. */
export function write(folder, files) {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(dirname(`${folder}/${name}`), { recursive: true });
    fs.writeFileSync(`${folder}/${name}`, typeof content === "string" ? content : JSON.stringify(content));
  }
}

/** A module that exports whichever snarkjs its package gets. */
export const USER = { "index.js": 'module.exports = require("snarkjs");' };

const main = "./build/main.cjs";
const original = (version) => ({
  "package.json": { name: "snarkjs", version, main, exports: main, bin: { snarkjs: "build/cli.cjs" } },
  [main]: `exports.plonk = { verify: async () => "original ${version}" };`,
  "build/cli.cjs": '#!/usr/bin/env node\nconsole.log("the original command");',
});
const user = (name, field, snarkjs) => ({ ...USER, "package.json": { name, version: "1.0.0", [field]: { snarkjs } } });
const STAND_INS = [
  original("0.7.4"),
  original("0.7.6"),
  original("0.8.1"),
  user("pinned", "dependencies", "0.7.4"),
  user("ranged", "dependencies", "^0.7.0"),
  user("peer", "peerDependencies", "^0.7.0"),
];

/** Serves the stand-ins and this archive, each as /NAME-VERSION.tgz. Returns the registry's URL. */
export async function startRegistry(folder, archive) {
  const archives = STAND_INS.map((files, i) => {
    write(`${folder}/${i}/package`, files);
    return execFileSync("tar", ["-cz", "-C", `${folder}/${i}`, "package"]);
  });
  const pages = {};
  const server = createServer(({ url }, response) => {
    response.writeHead(url in pages ? 200 : 404, { connection: "close" });
    response.end(url.endsWith(".tgz") ? pages[url] : JSON.stringify(pages[url]));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${server.unref().address().port}`;
  for (const input of [...archives, fs.readFileSync(archive)]) {
    const manifest = JSON.parse(execFileSync("tar", ["-xzO", "package/package.json"], { input }));
    const { name, version } = manifest, path = `/${name}-${version}.tgz`;
    const dist = { tarball: url + path, shasum: createHash("sha1").update(input).digest("hex") };
    const versions = { ...pages[`/${name}`]?.versions, [version]: { ...manifest, dist } };
    pages[`/${name}`] = { name, "dist-tags": { latest: version }, versions };
    pages[path] = input;
  }
  return url;
}
