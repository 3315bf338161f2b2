// A real Kafka cluster for one test. index.d.ts describes the interface.
"use strict";

const { spawn } = require("node:child_process");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

const program = join(__dirname, "bin", "ottla");
const LOG_CHARS_MAX = 200_000;

/** The program, which prints a line at its start and one for each command. */
class Process {
  log = "";
  #child;
  #lines;
  #ended;
  #waits = 0;

  constructor(options) {
    // In a session of its own it survives a kill of the test's process group, and can remove its files.
    this.#child = spawn(program, options, { detached: true });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    this.#child.stderr.setEncoding("utf8").on("data", (text) => (this.log = (this.log + text).slice(-LOG_CHARS_MAX)));
    // The read after a failed write reports why the process has ended.
    this.#child.stdin.on("error", () => {});
    this.#ended = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(error.message));
      this.#child.on("close", (code, signal) => resolve(signal ?? `code ${code}`));
    });
  }

  async read() {
    const { value, done } = await this.#awaited(this.#lines.next());
    if (done) throw new Error(`ottla has ended with ${await this.#awaited(this.#ended)}:\n${this.log}`);
    const reply = JSON.parse(value);
    if (reply.error) throw new Error(reply.error);
    return reply;
  }

  send(command, fields) {
    this.#child.stdin.write(`${JSON.stringify({ ...fields, command })}\n`);
    return this.read();
  }

  async close() {
    this.#child.kill();
    await this.#awaited(this.#ended);
  }

  /** Keeps Node alive only during a wait, so that a test which forgets `close` still ends. */
  async #awaited(promise) {
    const handles = [this.#child, ...this.#child.stdio];
    if (this.#waits++ === 0) handles.forEach((handle) => handle.ref());
    try {
      return await promise;
    } finally {
      if (--this.#waits === 0) handles.forEach((handle) => handle.unref());
    }
  }
}

async function start({ nodes = 1, settings = {} } = {}) {
  const overrides = Object.entries(settings).map(([name, value]) => `--override=${name}=${value}`);
  const child = new Process(["--temporary", `--nodes=${nodes}`, ...overrides]);
  const found = await child.read();
  for (const text of found.warnings) process.emitWarning(`ottla: ${text}`);
  return {
    bootstrapServers: found.bootstrap_servers,
    brokers: found.nodes.map((node) => node.address),
    schemaRegistryUrl: found.schema_registry_url,
    restProxyUrl: found.rest_proxy_url,
    connectUrl: found.connect_url,
    consoleUrl: found.console_url,
    icebergCatalogUrl: found.iceberg_catalog_url,
    clusterId: found.cluster_id,
    directory: found.directory,
    nodes: found.nodes.map(({ id, address, metrics_url }) => ({ id, address, metricsUrl: metrics_url })),
    ...controls(child),
  };
}

function controls(child) {
  const run = async (command, fields) => void (await child.send(command, fields));
  // JSON turns `times: Infinity` into null, which the program takes for all requests.
  const plan = async (command, fields) => {
    const fault = await child.send(command, fields);
    return { met: async () => (await child.send("met", fault)).met, end: () => run("end", fault) };
  };
  return {
    fail: (api, error, options) => plan("fail", { ...options, api, error }),
    delay: (api, ms, options) => plan("delay", { ...options, api, ms }),
    loseAnswer: (api, options) => plan("lose_answer", { ...options, api }),
    disconnect: (api, options) => plan("disconnect", { ...options, api }),
    stop: (node) => run("stop", { node }),
    start: (node) => run("start", { node }),
    restart: (node) => run("restart", { node }),
    log: () => child.log,
    close: () => child.close(),
    [Symbol.asyncDispose]: () => child.close(),
  };
}

module.exports = { program, start };
