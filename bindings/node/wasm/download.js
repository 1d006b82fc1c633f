// Reads a file while it downloads.
"use strict";

const { checkAbort, listening } = require("../calls.js");
const { concat } = require("./bytes.js");

const STALL_SECONDS = 60;
const RECENT_MAX = 64;

/** @type {string[]} A repeated download mostly follows a bad file, which the HTTP cache may still have. */
const recent = [];

class Download {
  /**
   * @param {string} kind
   * @param {string} url
   * @param {AbortSignal} signal
   * @param {import("./sources.js").Report} [report]
   */
  constructor(kind, url, signal, report) {
    // A query can hold a token.
    this.name = `${kind}: the download of ${url.split(/[?#,]/)[0]}`;
    this.url = url;
    this.signal = signal;
    this.report = report;
    this.request = new AbortController();
    /** @type {ReadableStreamDefaultReader<Uint8Array> | undefined} */
    this.body = undefined;
    this.unread = new Uint8Array();
    this.size = 0;
    this.position = 0;
  }

  /** @returns {Promise<this>} */
  async open() {
    const cache = recent.includes(this.url) ? "no-cache" : "default";
    if (this.url.startsWith("http") && recent.push(this.url) > RECENT_MAX) recent.shift();
    const { signal } = this.request;
    // Without a network, the HTTP cache may still have the file.
    const asked = fetch(this.url, { cache, signal }).catch((error) => {
      if (cache === "default" || signal.aborted) throw error;
      return fetch(this.url, { signal });
    });
    const { ok, status, headers, body } = await this.wait(asked, "has failed: check the network, CORS and connect-src");
    if (!ok) {
      this.close();
      throw new Error(`${this.name} has failed with HTTP status ${status}`);
    }
    this.body = body?.getReader();
    if (!headers.has("content-encoding")) this.size = Number(headers.get("content-length")) || 0;
    return this;
  }

  /**
   * @template T
   * @param {Promise<T>} step
   * @param {string} failure
   * @returns {Promise<T>}
   */
  async wait(step, failure) {
    const timer = setTimeout(() => this.close(), 1000 * STALL_SECONDS);
    try {
      return await listening(this.signal, () => this.close(), () => step);
    } catch (cause) {
      checkAbort(this.signal);
      throw new Error(`${this.name} ${this.request.signal.aborted ? `has stalled for ${STALL_SECONDS} seconds` : failure}`, { cause });
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * @param {number} length
   * @param {Uint8Array[]} [parts] Gets the bytes.
   * @returns {Promise<void>}
   */
  async skip(length, parts) {
    for (const end = this.position + length; this.body && this.position < end;) {
      if (this.unread.length === 0) {
        const { value } = await this.wait(this.body.read(), `was cut short after ${this.position} bytes`);
        if (!value) return;
        this.unread = value;
        // Another origin hides that a response is compressed, but not its length.
        if (this.position + value.length > this.size) this.size = 0;
        this.report?.(this.position + value.length, this.size);
      }
      const part = this.unread.subarray(0, end - this.position);
      parts?.push(part);
      this.unread = this.unread.subarray(part.length);
      this.position += part.length;
    }
  }

  /**
   * @param {number} length
   * @returns {Promise<Uint8Array>}
   */
  async take(length) {
    /** @type {Uint8Array[]} */
    const parts = [];
    await this.skip(length, parts);
    return concat(parts);
  }

  /** @returns {void} */
  close() {
    this.request.abort();
  }
}

module.exports = { Download };
