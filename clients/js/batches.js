// Splits long lists of tasks into the batches that the service takes.

import { ZkpnetError } from "./errors.js";

const BATCH_MAX = 100;

/**
 * @template T
 * @param {T[]} items
 * @returns {Generator<[number, T[]]>} Each batch after the index of its first item.
 */
export function* batches(items) {
  for (let first = 0; first < items.length; first += BATCH_MAX) {
    yield [first, items.slice(first, first + BATCH_MAX)];
  }
}

/**
 * Sends the batches one after the other. An error has the ids that were stored before it.
 *
 * @param {(body: object, key?: string) => Promise<string[]>} post
 * @param {object[]} all
 * @param {string} [key]
 */
export async function submitAll(post, all, key) {
  /** @type {string[]} */
  const taskIds = [];
  const isSplit = key !== undefined && all.length > BATCH_MAX;
  for (const [first, tasks] of batches(all)) {
    const ownKey = isSplit ? `${key}#${String(first).padStart(6, "0")}` : key;
    try {
      taskIds.push(...(await post({ tasks }, ownKey)));
    } catch (error) {
      throw error instanceof ZkpnetError ? Object.assign(error, { taskIds }) : error;
    }
  }
  return taskIds;
}
