// Serves a folder on loopback, and runs functions in the pages of a headless Chromium or Firefox.
// A page is a frame in an outer page, which polls the server for work. That needs neither a
// browser's own protocol nor `eval`, so the page's Content-Security-Policy applies in full.
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { pipeline } from "node:stream";
import { json } from "node:stream/consumers";

const TYPES = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".mjs": "text/javascript" };
const BLANK = '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><body>';

// Our server is also the browsers' proxy, and forwards nothing. So no request leaves the machine.
const COMMANDS = {
  chromium: (profile, port) => [
    "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--disable-features=MediaRouter", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    `--proxy-server=127.0.0.1:${port}`, `--user-data-dir=${profile}`,
  ],
  firefox(profile, port) {
    const preferences = Object.entries({
      "network.proxy.type": 1,
      "network.proxy.http": "127.0.0.1",
      "network.proxy.http_port": port,
      "network.proxy.ssl": "127.0.0.1",
      "network.proxy.ssl_port": port,
      "network.proxy.allow_bypass": false,
      "network.proxy.failover_direct": false,
      "network.dns.disabled": true,
      "network.trr.mode": 5,
      "network.captive-portal-service.enabled": false,
      "network.connectivity-service.enabled": false,
      "datareporting.policy.dataSubmissionEnabled": false,
      "browser.newtabpage.enabled": false,
      "dom.max_script_run_time": 0,
    }).map(([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`);
    fs.writeFileSync(`${profile}/user.js`, preferences.join(""));
    return ["firefox", "--headless", "--no-remote", "--profile", profile];
  },
};

/** Runs in the outer page. */
async function poll() {
  for (let frame; ; ) {
    const { id, page } = await (await fetch("/_/next")).json();
    if (page) {
      frame?.remove();
      frame = Object.assign(document.createElement("iframe"), { src: page, width: 800, height: 600 });
      await new Promise((onload) => document.body.append(Object.assign(frame, { onload })));
    }
    const inner = frame?.contentDocument;
    if (id) inner.head.append(Object.assign(inner.createElement("script"), { type: "module", src: `/_/${id}.js` }));
  }
}

/** Runs in the page. */
async function report(id, work, values) {
  let body;
  try {
    body = JSON.stringify({ id, value: await work(...values) });
  } catch (error) {
    body = JSON.stringify({ id, error: `${error}\n${error?.stack}` });
  }
  await parent.fetch("/_/result", { method: "POST", body });
}

class Browser {
  /** Handlers `(request, response)` by path. They take precedence over the folder. */
  routes = {};
  /** The requests since the page was opened, such as "GET /circuit.zkey". */
  requests = [];
  #events = new EventEmitter();
  #jobs = [];
  #lastId = 0;
  #headers = {};
  #server = http.createServer((request, response) => this.#serve(request, response).catch(() => response.destroy()));
  #profile = fs.mkdtempSync(path.join(os.tmpdir(), "zkpnet-browser-"));
  #ended;

  async start({ name = "chromium", folder = ".", flags = [], extension, seconds = 900 }) {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    // Closing an idle connection would race with the browser's next request.
    Object.assign(this.#server, { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 });
    const { port } = this.#server.address();
    Object.assign(this, { folder, seconds, origin: `http://127.0.0.1:${port}` });
    const [program, ...words] = COMMANDS[name](this.#profile, port);
    if (name === "chromium") words.push(extension ? `--load-extension=${extension}` : "--disable-extensions");
    const env = { PATH: process.env.PATH, HOME: this.#profile, TMPDIR: this.#profile };
    // It stays in our process group, so that an interrupted run ends it too.
    this.process = spawn(program, [...words, ...flags, `${this.origin}/_/outer.html`], { env, stdio: ["ignore", "ignore", "pipe"] });
    let printed = "";
    const keep = (text) => (printed = `${printed}${text}`.slice(-2000));
    this.process.on("error", keep).stderr.on("data", keep);
    this.#ended = once(this.process, "exit").catch(String).then((status) => [{ error: `${name} ended: ${status}\n${printed}` }]);
    process.once("exit", () => this.process.kill("SIGKILL"));
  }

  /** Replaces the page. "/" is an empty one. All later responses have these headers. */
  async open(page = "/", headers = {}) {
    this.#headers = headers;
    await this.#send({ page }, () => {}, []);
    this.requests = [];
  }

  /** Calls a function in the page. It cannot use outer variables. Its arguments and its result travel as JSON. */
  run(work, ...values) {
    return this.#send({}, work, values);
  }

  async close() {
    this.process.kill();
    const timer = setTimeout(() => this.process.kill("SIGKILL"), 30_000);
    await this.#ended;
    clearTimeout(timer);
    this.process.stderr.destroy();
    this.#server.close().closeAllConnections();
    await fs.promises.rm(this.#profile, { recursive: true, force: true, maxRetries: 20 });
  }

  async #send(job, work, values) {
    const id = ++this.#lastId;
    this.routes[`/_/${id}.js`] = (_, response) => response.end(`(${report})(${id}, ${work}, ${JSON.stringify(values)})`);
    this.#jobs.push({ id, ...job });
    this.#events.emit("job");
    const result = once(this.#events, `result ${id}`, { signal: AbortSignal.timeout(this.seconds * 1000) })
      .catch(() => [{ error: `the page has not answered in ${this.seconds} seconds` }]);
    const [{ value, error }] = await Promise.race([result, this.#ended]);
    if (error) throw new Error(error);
    return value;
  }

  async #serve(request, response) {
    if (!request.url.startsWith("/")) return response.writeHead(403).end();
    const { pathname } = new URL(request.url, this.origin);
    const type = pathname === "/" ? "text/html" : TYPES[path.extname(pathname)] ?? "application/octet-stream";
    response.setHeader("Content-Type", type).setHeader("Cache-Control", "no-store");
    if (pathname === "/_/outer.html") return response.end(`${BLANK}<script>(${poll})()</script>`);
    if (pathname === "/_/next") {
      // Firefox gives up on a response that takes minutes.
      if (this.#jobs.length === 0) await once(this.#events, "job", { signal: AbortSignal.timeout(60_000) }).catch(String);
      return response.end(JSON.stringify(this.#jobs.shift() ?? {}));
    }
    if (pathname === "/_/result") {
      const result = await json(request);
      response.end();
      return this.#events.emit(`result ${result.id}`, result);
    }
    if (!pathname.startsWith("/_/")) this.requests.push(`${request.method} ${request.url}`);
    for (const [name, value] of Object.entries(this.#headers)) response.setHeader(name, value);
    if (this.routes[pathname]) return this.routes[pathname](request, response);
    if (pathname === "/") return response.end(BLANK);
    const file = path.join(this.folder, pathname);
    const found = fs.statSync(file, { throwIfNoEntry: false });
    if (!found?.isFile()) return response.writeHead(404, { "Content-Type": "text/html" }).end(`${BLANK}Not found`);
    pipeline(fs.createReadStream(file), response.setHeader("Content-Length", found.size), () => {});
  }
}

/** Starts a browser with an empty page. `seconds` bounds each call. */
export async function launch(options = {}) {
  const browser = new Browser();
  await browser.start(options);
  try {
    await browser.open();
  } catch (error) {
    await browser.close();
    throw error;
  }
  return browser;
}
