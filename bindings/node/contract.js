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

/** @type {(protocol: string, folder?: string) => string} */
const templatePath = (protocol, folder = findFolder() ?? __dirname) => join(folder, "templates", `verifier_${protocol}.sol.ejs`);
/** @type {(protocol: string) => string} */
const ownTemplate = (protocol) => fs.readFileSync(templatePath(protocol), "utf8");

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
    throw error === noInclude ? error : wrongArgument(`templates.groth16 failed: ${error}`);
  }
  return output;
}

/**
 * @param {{
 *   ownContract?: (zkey: any, ...options: any[]) => Promise<string>,
 *   verificationKey: (zkey: any, ...options: any[]) => Promise<object>,
 * }} engine Only the addon has `ownContract`, which also warns of test keys and oversized contracts.
 * @param {unknown} zkey
 * @param {Record<string, unknown> | null} [templates]
 * @param {unknown[]} options
 * @returns {Promise<string>}
 */
async function exportContract({ ownContract, verificationKey }, zkey, templates, ...options) {
  const own = ownTemplate("groth16");
  const template = templates ? templates.groth16 : own;
  if (template === own && ownContract) return await ownContract(zkey, ...options);
  // The key comes first, because one for PLONK needs no such template.
  const key = await verificationKey(zkey, ...options);
  if (typeof template !== "string") {
    throw wrongArgument("templates.groth16 must be the text of a template: omit templates to get zkpnet's contract");
  }
  return render(template, key);
}

/**
 * Replaces our placeholders with the templates of a real snarkjs. A placeholder has the pragma and
 * the name that tools edit, so that such an edit is noticed here instead of being lost.
 *
 * @param {Record<string, unknown> | null | undefined} templates
 * @param {string} folder
 * @returns {Record<string, unknown>}
 */
function forOriginal(templates, folder) {
  const result = { ...templates };
  for (const protocol of ["plonk", "fflonk"]) {
    const path = templatePath(protocol, folder);
    if (!templates || templates[protocol] === ownTemplate(protocol)) {
      // An older snarkjs lacks the protocol, and so never asks for its template.
      if (fs.existsSync(path)) result[protocol] = fs.readFileSync(path, "utf8");
    } else if (String(templates[protocol]).includes("zkpnet's placeholder")) {
      throw wrongArgument(`templates.${protocol} is an edited placeholder: read the template from ${path} instead`);
    }
  }
  return result;
}

module.exports = { exportContract, forOriginal };
