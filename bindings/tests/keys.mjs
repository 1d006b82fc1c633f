// Makes variants of a .zkey.
import fs from "node:fs";

const [HEADER, COEFFICIENTS, H] = [2, 4, 9];
const ENTRY_BYTES = 44;
const words = (...numbers) => Buffer.from(Uint32Array.from(numbers).buffer);

/** `change` gets a map of the sections by their numbers, and returns the new sections. */
export function rewrite(path, change) {
  const [file, sections] = [fs.readFileSync(path), new Map()];
  for (let start = 12, end; start < file.length; start = end) {
    end = start + 12 + file.readUInt32LE(start + 4);
    sections.set(file.readUInt32LE(start), file.subarray(start + 12, end));
  }
  const parts = [...change(sections)].flatMap(([number, body]) => [words(number, body.length, 0), body]);
  return Buffer.concat([file.subarray(0, 12), ...parts]);
}

export const reordered = (path, order) => rewrite(path, (sections) => order.map((it) => [it, sections.get(it)]));

/**
 * Enlarges the domain by a power of two, so that a small circuit needs several workers.
 * Repeating the rows turns each polynomial p(X) into p(X^factor), so the wires keep their points.
 * The quotient's values repeat too, so each point of H goes to just one of the repetitions.
 */
export function stretched(path, factor) {
  return rewrite(path, (sections) => {
    const [header, entries, points] = [sections.get(HEADER), sections.get(COEFFICIENTS).subarray(4), sections.get(H)];
    // The domain follows both primes with their lengths, and the numbers of wires and signals.
    const place = 4 + header.readUInt32LE(0) + 4 + 32 + 8;
    const domain = header.readUInt32LE(place);
    header.writeUInt32LE(domain * factor, place);

    const repeated = Buffer.alloc(entries.length * factor, entries);
    for (let at = 4; at < repeated.length; at += ENTRY_BYTES) {
      repeated.writeUInt32LE(repeated.readUInt32LE(at) + domain * Math.floor(at / entries.length), at);
    }
    const [spread, size] = [Buffer.alloc(points.length * factor), points.length / domain];
    for (let row = 0; row < domain; row++) {
      points.copy(spread, size * (row + domain * (row % factor)), size * row, size * (row + 1));
    }
    return sections.set(COEFFICIENTS, Buffer.concat([words(repeated.length / ENTRY_BYTES), repeated])).set(H, spread);
  });
}
