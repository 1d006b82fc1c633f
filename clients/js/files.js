// Reads users' files: from paths in Node.js, and from memory everywhere.

/** Services accept bodies of 10 MiB by default. */
const PIECE_BYTES = 4 << 20;

/**
 * A file that is read in pieces, because a key can have gigabytes.
 *
 * @typedef {object} Pieces
 * @property {number} size
 * @property {(first: number) => Promise<Uint8Array>} read Returns the piece that begins there.
 */

/**
 * Loads a module of Node.js. Bundlers for browsers must not look for it, so its name is computed.
 *
 * @param {string} name
 * @returns {Promise<any>}
 */
export function nodeModule(name) {
  const specifier = `node:${name}`;
  return import(/* webpackIgnore: true */ /* @vite-ignore */ specifier);
}

const isNode = () => Boolean(Reflect.get(globalThis, "process")?.versions?.node);

/**
 * @param {string} kind What messages call the file.
 * @param {import("./index.js").FileSource} source
 * @returns {Promise<Pieces>}
 */
export async function openFile(kind, source) {
  if (typeof source === "string" || source instanceof URL) {
    if (isNode()) return await openPath(source);
    throw new TypeError(`${kind}: paths work only in Node.js; pass a Blob or bytes`);
  }
  if (source instanceof Blob) {
    /** @type {Pieces["read"]} */
    const read = async (first) =>
      new Uint8Array(await source.slice(first, first + PIECE_BYTES).arrayBuffer());
    return { size: source.size, read };
  }
  const bytes = asBytes(source);
  if (!bytes) throw new TypeError(`${kind}: must be a path, a Blob or bytes`);
  /** @type {Pieces["read"]} */
  const read = (first) => Promise.resolve(bytes.subarray(first, first + PIECE_BYTES));
  return { size: bytes.length, read };
}

/**
 * @param {string | URL} path
 * @returns {Promise<Pieces>}
 */
async function openPath(path) {
  const fs = await nodeModule("fs/promises");
  const { size } = await fs.stat(path);
  /** @type {Pieces["read"]} */
  const read = async (first) => {
    const file = await fs.open(path);
    try {
      const piece = new Uint8Array(Math.min(PIECE_BYTES, size - first));
      const { bytesRead } = await file.read(piece, 0, piece.length, first);
      if (bytesRead < piece.length) throw new Error(`${path} changed while it was read`);
      return piece;
    } finally {
      await file.close();
    }
  };
  return { size, read };
}

/**
 * @param {unknown} value
 * @returns {Uint8Array | undefined} Nothing if the value is not binary data.
 */
export function asBytes(value) {
  if (value instanceof ArrayBuffer) return new Uint8Array(value);
  if (!ArrayBuffer.isView(value)) return undefined;
  return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
}

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark. The mark is not part of the text.
 *
 * @param {Uint8Array} bytes
 * @returns {string}
 */
export function asText(bytes) {
  const wide = { fffe: "utf-16le", feff: "utf-16be" }[hex(bytes.subarray(0, 2))];
  return new TextDecoder(wide ?? "utf-8").decode(bytes);
}

/**
 * @param {Pieces} file
 * @returns {Promise<string>} The SHA-256 digest in hexadecimal.
 */
export async function sha256(file) {
  if (isNode()) {
    const hash = (await nodeModule("crypto")).createHash("sha256");
    for (let at = 0; at < file.size; at += PIECE_BYTES) hash.update(await file.read(at));
    return hash.digest("hex");
  }
  // Browsers hash only whole files.
  if (!crypto.subtle) throw new TypeError("a page needs HTTPS to add a circuit");
  const bytes = new Uint8Array(file.size);
  for (let at = 0; at < file.size; at += PIECE_BYTES) bytes.set(await file.read(at), at);
  return hex(new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)));
}

/** @param {Uint8Array} bytes */
const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
