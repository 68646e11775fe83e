// Starts real servers on free ports of the loopback address, and ends them.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { call } from "./client.js";
import { until } from "./until.js";

const running = new Set();
const usedPorts = new Set();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

export class Servers {
  #program;
  #all = [];

  constructor(program) {
    this.#program = path.resolve(program);
  }

  /** `lines` go into its configuration file. */
  async start(lines = [], { sentinel = false, password, port } = {}) {
    const server = new Server(this.#program, port ?? (await freePort()), await freePort(), password);
    this.#all.push(server);
    const own = sentinel ? [] : ['save ""'];
    writeFileSync(server.file, [`port ${server.port}`, "bind 127.0.0.1", ...own, ...lines, ""].join("\n"));
    server.flags = sentinel ? ["--sentinel"] : [];
    await server.start();
    return server;
  }

  async close() {
    for (const server of this.#all) {
      await server.kill();
      rmSync(server.folder, { recursive: true });
    }
  }
}

class Server {
  folder = mkdtempSync(path.join(tmpdir(), "reprise-web-"));
  file = path.join(this.folder, "server.conf");
  children = [];

  constructor(program, port, httpPort, password) {
    Object.assign(this, { program, port, httpPort, password });
    this.address = `127.0.0.1:${port}`;
    this.url = `http://127.0.0.1:${httpPort}/`;
  }

  async start() {
    const child = this.spawn(this.program, [this.file, ...this.flags, "--http-port", this.httpPort]);
    let log = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (log += text));
    await until(() => /Ready to accept|Sentinel ID/.test(log) || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(`the server did not start:\n${log}`);
    await until(() => this.call("PING"));
    await until(async () => (await fetch(this.url, { method: "HEAD" })).ok);
  }

  spawn(program, words) {
    const child = spawn(program, words.map(String), { cwd: this.folder });
    this.children.push(child);
    running.add(child);
    child.on("exit", () => running.delete(child));
    return child;
  }

  async kill() {
    const alive = this.children.splice(0).filter((child) => running.has(child));
    await Promise.all(alive.map((child) => child.kill("SIGKILL") && once(child, "exit")));
  }

  async call(...command) {
    return (await this.all([command]))[0];
  }

  async all(commands) {
    const login = this.password ? [["AUTH", this.password]] : [];
    return (await call(this.port, [...login, ...commands])).slice(login.length);
  }
}

export async function freePort() {
  const listener = net.createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address();
  await once(listener.close(), "close");
  if (usedPorts.has(port)) return freePort();
  usedPorts.add(port);
  return port;
}
