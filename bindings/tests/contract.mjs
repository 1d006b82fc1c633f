// zKey.exportSolidityVerifier and the package's templates, with or without the addon.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import test from "node:test";
import { configure, zKey } from "snarkjs";
import { exportContract, forOriginal } from "./node_modules/snarkjs/contract.js";
import { rewrite } from "./keys.mjs";

const [HEADER, IC, C] = [2, 3, 8];
const [INVALID, UNSUPPORTED] = [{ code: "ZKPNET_INVALID_ARGUMENT" }, { code: "ZKPNET_UNSUPPORTED" }];
const folder = fs.mkdtempSync("contract-");
process.on("exit", () => fs.rmSync(folder, { recursive: true }));

const templateOf = (name) => fs.readFileSync(`node_modules/snarkjs/templates/verifier_${name}.sol.ejs`, "utf8");
const [own, plonk, fflonk] = ["groth16", "plonk", "fflonk"].map((protocol) => templateOf(protocol));
const key = JSON.parse(fs.readFileSync("bn128/age_check/verification_key.json"));
const render = (groth16, data = key) => exportContract({ verificationKey: () => data }, "", { groth16 });
const edited = (text) => text.replace(/contract \w+Verifier/, "contract Mine").replace(/pragma .*?;/, "pragma solidity ^0.8.0;");

async function assertAsCommand(zkey) {
  fs.writeFileSync(`${folder}/key.zkey`, zkey);
  const words = ["zkey", "export", "solidityverifier", `${folder}/key.zkey`, `${folder}/key.sol`, "--interface", "snarkjs", "--allow-test-key"];
  execFileSync("./zkpnet-offline", words, { stdio: "pipe", timeout: 300_000 });
  const written = fs.readFileSync(`${folder}/key.sol`, "utf8");
  assert.equal(await render(own, await zKey.exportVerificationKey(zkey)), written);
  assert.equal(await zKey.exportSolidityVerifier(zkey), written);
  assert.equal(await zKey.exportSolidityVerifier(zkey, { groth16: edited(own), plonk }), edited(written));
  const name = `groth16_${(await zKey.exportVerificationKey(zkey)).curve}`;
  assert.equal(await zKey.exportSolidityVerifier(zkey, { [name]: templateOf(name) }), written);
  return written;
}

for (const [curve, coordinateBytes] of [["bn128", 32], ["bls12381", 48]]) {
  // The header has both primes with their lengths, three numbers, and then alpha, beta, gamma and delta.
  const [numbersAt, pointBytes] = [4 + coordinateBytes + 4 + 32, 2 * coordinateBytes];
  const [alphaAt, deltaAt] = [numbersAt + 12, numbersAt + 12 + 6 * pointBytes];

  for (const signals of [0, 1, 3]) {
    test(`the template gives the command's contract on ${curve}, for ${signals} signals`, async () => {
      const contract = await assertAsCommand(rewrite(`${curve}/age_check/circuit.zkey`, (sections) => {
        const [points, end] = [sections.get(IC), pointBytes * (signals + 1)];
        sections.get(HEADER).writeUInt32LE(signals, numbersAt + 4);
        return sections.set(IC, points.subarray(0, end)).set(C, Buffer.concat([points.subarray(end), sections.get(C)]));
      }));
      assert.ok(contract.includes(`uint256[${signals || (curve === "bn128" ? "" : 1)}] calldata signals`));
    });
  }

  test(`a test key on ${curve} is refused or marked, and may have points at infinity`, async (context) => {
    const zkey = rewrite(`bad/no_contribution_${curve}.zkey`, (sections) => {
      // Delta is the generator here. Only a key with that alpha may have such points.
      sections.get(HEADER).copyWithin(alphaAt, deltaAt, deltaAt + pointBytes);
      sections.get(IC).fill(0, pointBytes);
      return sections;
    });
    for (const groth16 of [own, "mine"]) await assert.rejects(zKey.exportSolidityVerifier(zkey, { groth16 }), { code: "ZKPNET_TEST_KEY" });
    context.after(() => configure({ allowTestKeys: undefined }));
    configure({ allowTestKeys: true });
    assert.match(await assertAsCommand(zkey), /^\/\/ FOR TESTS ONLY/);
  });
}

test("the template refuses a key for which it would give a wrong contract", async () => {
  for (const change of [{ protocol: "plonk" }, { curve: "bls12377" }]) await assert.rejects(render(own, { ...key, ...change }), /needs a Groth16 key/);
  await assert.rejects(render(own, { ...key, nPublic: 2 }), /does not fit/);
  await assert.rejects(render(own, { ...key, vk_alpha_1: ["4", "16", "2"] }), /must be affine/);
});

test("only our unchanged template goes to the command, and the options always pass", async () => {
  const engine = { ownContract: (...given) => `command ${given}`, verificationKey: (...given) => ({ given, curve: "bn128" }) };
  for (const templates of [undefined, null, { groth16: own, plonk }, { groth16_bn128: own }]) assert.equal(await exportContract(engine, "key", templates, 1), "command key,1");
  assert.equal(await exportContract(engine, "key", { groth16: "mine <%= given %>" }, 1), "mine key,1");
});

test("each protocol's template has one text under all its names", () => {
  for (const protocol of ["groth16", "plonk", "fflonk"]) {
    for (const curve of ["bn128", "bls12381"]) assert.equal(templateOf(`${protocol}_${curve}`), templateOf(protocol));
  }
});

test("the key's curve chooses the template, and one without a curve is for BN254", async () => {
  const chosen = (curve, templates) => exportContract({ verificationKey: () => ({ curve }) }, "", templates);
  const all = { groth16: "plain", groth16_bn128: "small", groth16_bls12381: "large" };
  assert.deepEqual([await chosen("bn128", all), await chosen("bls12381", all)], ["small", "large"]);
  assert.equal(await chosen("bn128", { groth16: "plain", groth16_bls12381: "large" }), "plain");
  await assert.rejects(chosen("bls12381", { groth16: "plain", groth16_bn128: "small" }), { ...INVALID, message: /groth16_bls12381/ });
});

const RENDERED = {
  "": "",
  "\\n \"`${curve}` 5 % 2\r\n": "\\n \"`${curve}` 5 % 2\r\n",
  "<%=nPublic%> <%= locals.curve; %> <%- IC.length // why %>": "3 bn128 4",
  "<%= `<&>\"'` %> <%- `<&>\"'` %>": "&lt;&amp;&gt;&#34;&#39; <&>\"'",
  "<%= null %><%- locals.absent %><%= 0 %><%- false %><%# no code %>": "0false",
  "<% for (let i = 0; i < 2; i++) { // why %>\n<%= i % 2 %><% } %>\n": "\n0\n1\n",
  "<% const a = 7 %><% [a].forEach((it) => { -%>\r\n\n<%= it -%> \n<% }) %>": "\n7 \n",
  "a \t<%_ if (nPublic) { _%> \t\n b<% } else { %>c<% } %>": "a b",
};

test("a caller's template is rendered", async () => {
  for (const [template, output] of Object.entries(RENDERED)) assert.equal(await render(template), output);
});

test("a template that cannot be rendered is refused", async () => {
  for (const template of ["<%% a %>", "<%%>", "<% a %%>", "<% a", "a %>", "<% <% a %>", "<%- include('a') %>"]) await assert.rejects(render(template), UNSUPPORTED);
  for (const template of ["<%= absent %>", "<% if ( %>"]) await assert.rejects(render(template), INVALID);
  for (const templates of [own, {}, { plonk }, { groth16: true }]) {
    await assert.rejects(zKey.exportSolidityVerifier("bn128/age_check/circuit.zkey", templates), INVALID);
  }
  for (const template of [plonk, fflonk]) await assert.rejects(render(template), /npm install snarkjs-original/);
});

test("a key for PLONK is reported before the missing template for Groth16", async () => {
  const zkey = rewrite("bn128/age_check/circuit.zkey", (sections) => sections.set(1, Buffer.from([2, 0, 0, 0])));
  for (const templates of [undefined, { plonk }]) await assert.rejects(zKey.exportSolidityVerifier(zkey, templates), UNSUPPORTED);
});

test("a real snarkjs gets its own templates for our unchanged placeholders", () => {
  fs.mkdirSync(`${folder}/templates`);
  const names = ["plonk_bn128", "plonk_bls12381", "fflonk_bn128", "fflonk_bls12381"];
  for (const name of names) fs.writeFileSync(`${folder}/templates/verifier_${name}.sol.ejs`, name);
  const theirs = Object.fromEntries(names.map((name) => [name, name]));
  assert.deepEqual(forOriginal(undefined, folder), theirs);
  assert.deepEqual(forOriginal(Object.freeze({ groth16: own, plonk, fflonk }), folder), { groth16: own, plonk, fflonk, ...theirs });
  assert.deepEqual(forOriginal({ plonk: "mine", fflonk_bls12381: fflonk }, folder), { plonk: "mine", fflonk_bls12381: "fflonk_bls12381" });
  for (const templates of [{ plonk: edited(plonk) }, { fflonk_bls12381: edited(fflonk) }]) assert.throws(() => forOriginal(templates, folder), INVALID);
});

const command = process.env.PATH.split(path.delimiter).map((it) => path.join(it, "snarkjs")).find(fs.existsSync);
test("the ejs of a real snarkjs renders the same", { skip: !command && "needs snarkjs on the PATH" }, async () => {
  const program = fs.realpathSync(command);
  const ejs = createRequire(program)("ejs");
  const theirs = path.resolve(program, "../../templates");
  const name = fs.readdirSync(theirs).find((file) => /^verifier_groth16(_bn128)?\./.test(file));
  for (const template of [own, fs.readFileSync(`${theirs}/${name}`, "utf8"), ...Object.keys(RENDERED)]) {
    assert.equal(await render(template), ejs.render(template, key));
  }
});
