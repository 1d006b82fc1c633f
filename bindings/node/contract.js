// The verifier contract of a key, from our command or from an EJS template.
"use strict";

const fs = require("node:fs");
const { join } = require("node:path");
const { failure, wrongArgument } = require("./errors.js");
const { findFolder } = require("./system.js");

/** A tag's kind, its code, and the mark that removes the line break after it. */
const TAG = /<%([-=_#%]?)(.*?)([-_%]?)%>/s;
/** @type {Record<string, string>} */
const ENTITIES = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&#34;", "'": "&#39;" };

const CURVES = ["bn128", "bls12381"];
/** These words are in our Groth16 template, even after a tool has edited it. */
const OWN_MARK = "`zkpnet zkey export solidityverifier --interface snarkjs`";

/** @type {(name: string, folder?: string) => string} */
const templatePath = (name, folder = findFolder() ?? __dirname) => join(folder, "templates", `verifier_${name}.sol.ejs`);
/** @type {(protocol: string) => string} Our files for one protocol all have this text. */
const ownTemplate = (protocol) => fs.readFileSync(templatePath(protocol), "utf8");

/**
 * As in snarkjs, a template under the key without a curve is for BN254. Only ours is known to serve both curves.
 *
 * @param {Record<string, unknown>} templates
 * @param {unknown} curve
 * @returns {string | undefined}
 */
function chooseTemplate(templates, curve) {
  const isForCurve = curve === "bn128" || String(templates.groth16).includes(OWN_MARK);
  const template = templates[`groth16_${curve}`] ?? (isForCurve && templates.groth16);
  return typeof template === "string" ? template : undefined;
}

/**
 * @param {string} template
 * @returns {string} Statements that pass the output to `__append`.
 */
function compile(template) {
  const parts = template.replace(/[ \t]*(<%_)|(_%>)[ \t]*/g, "$1$2").split(TAG);
  const statements = [];
  for (let at = 0; at < parts.length; at += 4) {
    const [text, kind = "#", code = " ", mark] = parts.slice(at, at + 4);
    if (!code || [kind, mark].includes("%") || /<%|%>/.test(`${text} ${code}`)) {
      throw failure("ZKPNET_UNSUPPORTED", "zkpnet cannot render a template with <%%, %%> or an empty or unmatched tag");
    }
    const shown = parts[at - 1] ? text.replace(/^(\r\n?|\n)/, "") : text;
    if (shown) statements.push(`__append(${JSON.stringify(shown)})`);
    // The line breaks end a comment in the code.
    const value = `${code.replace(/;\s*$/, "")}\n`;
    statements.push({ "=": `__append(escapeFn(${value}))`, "-": `__append(${value})`, "#": "" }[kind] ?? code);
  }
  return statements.filter(Boolean).join("\n;");
}

/**
 * Gives the output of `ejs.render`, because most projects lose that package together with snarkjs.
 * As there, the template runs as the program's own code, and it sees the same names.
 *
 * @param {string} template
 * @param {object} data
 * @returns {string}
 */
function render(template, data) {
  const statements = compile(template);
  const noInclude = failure("ZKPNET_UNSUPPORTED", "zkpnet cannot render a template that calls include()");
  let output = "";
  /** @type {Record<string, (value: unknown) => unknown>} */
  const helpers = {
    __append: (value) => void (output += value ?? ""),
    escapeFn: (value) => String(value ?? "").replace(/[&<>"']/g, (character) => ENTITIES[character]),
    include() {
      throw noInclude;
    },
  };
  try {
    new Function("locals", ...Object.keys(helpers), `with (locals) {${statements}\n}`)(data, ...Object.values(helpers));
  } catch (error) {
    throw error === noInclude ? error : wrongArgument(`the template failed: ${error}`);
  }
  return output;
}

/**
 * @param {{
 *   ownContract?: (zkey: any, ...options: any[]) => Promise<string>,
 *   verificationKey: (zkey: any, ...options: any[]) => Promise<{ curve?: unknown }>,
 * }} engine Only the addon has `ownContract`, which also warns of test keys and oversized contracts.
 * @param {unknown} zkey
 * @param {Record<string, unknown> | null} [templates]
 * @param {unknown[]} options
 * @returns {Promise<string>}
 */
async function exportContract({ ownContract, verificationKey }, zkey, templates, ...options) {
  const own = ownTemplate("groth16");
  const given = templates || { groth16: own };
  if (ownContract && CURVES.every((curve) => chooseTemplate(given, curve) === own)) return await ownContract(zkey, ...options);
  // The key comes first, because one for PLONK needs no such template.
  const key = await verificationKey(zkey, ...options);
  const template = chooseTemplate(given, key.curve);
  if (template === undefined) {
    throw wrongArgument(`templates.groth16_${key.curve} must be the text of a template: omit templates to get zkpnet's contract`);
  }
  return template === own && ownContract ? await ownContract(zkey, ...options) : render(template, key);
}

/**
 * Replaces our placeholders with the templates of a real snarkjs, 0.8 or newer. A placeholder has the pragma and
 * the name that tools edit, so that such an edit is noticed here instead of being lost.
 *
 * @param {Record<string, unknown> | null | undefined} templates
 * @param {string} folder
 * @returns {Record<string, unknown>}
 */
function forOriginal(templates, folder) {
  const result = { ...templates };
  for (const protocol of ["plonk", "fflonk"]) {
    for (const name of CURVES.map((curve) => `${protocol}_${curve}`)) {
      const path = templatePath(name, folder);
      const given = templates?.[name] ?? templates?.[protocol];
      if (!templates || given === ownTemplate(protocol)) {
        result[name] = fs.readFileSync(path, "utf8");
      } else if (String(given).includes("zkpnet's placeholder")) {
        throw wrongArgument(`the template for ${name} is an edited placeholder: read it from ${path} instead`);
      }
    }
  }
  return result;
}

module.exports = { exportContract, forOriginal };
