// A Redis-compatible server for tests and scripts. index.d.ts describes the interface.

const { spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");
const path = require("node:path");

const program = path.join(__dirname, "reprise");
const ATTEMPTS = 5;

// The server splits the values of directives into words itself, but these only if they are in the option's own argument.
const LINES = new Set(["loadmodule", "rename-command", "user"]);

// Reads the server's process id, then a line when the server has ended. If the pipe closes before that, its owner is gone:
// a process that was killed, or a worker thread that was terminated.
const WATCH = 'read -r pid && ! read -r _ && { kill -9 "$pid"; rm -rf "$1"; }';

async function server(directives = {}) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await start({ bind: "127.0.0.1", port: await freePort(), save: "", ...directives });
    } catch (error) {
      // Another process may have taken the port.
      if (attempt === ATTEMPTS || !error.message.includes("Address already in use")) throw error;
    }
  }
}

async function start(directives) {
  // The log says when it is ready.
  const chosen = { ...directives, logfile: "", loglevel: "notice", daemonize: "no" };
  const text = (value) => (typeof value === "boolean" ? (value ? "yes" : "no") : String(value));
  const option = (name, value) => (LINES.has(name) ? [`--${name} ${value}`] : [`--${name}`, text(value)]);
  const args = Object.entries(chosen).flatMap(([name, values]) => [values].flat().flatMap((value) => option(name, value)));
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "reprise-"));
  const watcher = spawn("/bin/sh", ["-c", WATCH, "sh", cwd], { detached: true, stdio: ["pipe", "ignore", "ignore"] });
  // The server also works without a watcher.
  for (const part of [watcher, watcher.stdin]) part.on("error", () => {});
  const child = spawn(program, ["server", ...args], { cwd, stdio: ["ignore", "pipe", "pipe"] });
  watcher.stdin.write(`${child.pid}\n`);
  const abandon = () => {
    child.kill("SIGKILL");
    watcher.stdin.end("\n");
    fs.rmSync(cwd, { recursive: true, force: true, maxRetries: 3 });
  };
  process.on("exit", abandon);
  const ended = once(child, "close").finally(() => {
    process.off("exit", abandon);
    abandon();
  });
  await ready(child, ended);
  const login = chosen.requirepass ? `:${encodeURIComponent(chosen.requirepass)}@` : "";
  const close = async () => {
    child.kill();
    await ended;
  };
  const url = `redis://${login}127.0.0.1:${chosen.port}`;
  return { url, port: Number(chosen.port), close, [Symbol.asyncDispose]: close };
}

function ready(child, ended) {
  return new Promise((resolve, reject) => {
    let log = "";
    const streams = [child.stdout, child.stderr];
    const read = (bytes) => {
      log += bytes;
      if (!log.includes("Ready to accept connections")) return;
      for (const stream of streams) stream.off("data", read).resume();
      resolve();
    };
    for (const stream of streams) stream.on("data", read);
    ended.then(() => reject(new Error(`the server did not start:\n${log}`)), reject);
  });
}

async function freePort() {
  const probe = net.createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address();
  await once(probe.close(), "close");
  return port;
}

module.exports = { program, server };
