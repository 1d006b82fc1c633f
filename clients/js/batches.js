// Splits long lists of tasks into the batches that the service takes.

import { ApiError, ZkpnetError } from "./errors.js";
import { openFile, sha256 } from "./files.js";

const BATCH_MAX = 100;
// Of the 128 characters that the service takes, the batch's place needs seven.
const SPLIT_KEY_MAX = 121;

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
    const ownKey = isSplit ? await keyOfBatch(key, first) : key;
    try {
      taskIds.push(...(await post({ tasks }, ownKey)));
    } catch (error) {
      if (error instanceof ApiError) renumber(error, first);
      throw error instanceof ZkpnetError ? Object.assign(error, { taskIds }) : error;
    }
  }
  return taskIds;
}

/**
 * @param {string} key
 * @param {number} first
 */
async function keyOfBatch(key, first) {
  const place = String(first).padStart(6, "0");
  if (key.length <= SPLIT_KEY_MAX) return `${key}#${place}`;
  return `${await sha256(await openFile("key", new TextEncoder().encode(key)))}#${place}`;
}

/**
 * Makes an error name the tasks by their places in the whole list.
 *
 * @param {ApiError} error
 * @param {number} first
 */
function renumber(error, first) {
  /** @param {string} text */
  const moved = (text) => text.replace(/^tasks\[(\d+)\]/, (_, at) => `tasks[${Number(at) + first}]`);
  error.message = moved(error.message);
  for (const each of [error, ...error.errors]) {
    each.field &&= moved(each.field);
    each.detail = moved(each.detail);
  }
}
