// Starts processes of bin/weir on loopback.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect } from "@playwright/test";

const executable = resolve(import.meta.dirname, "../../../bin/weir");

export async function freeAddress() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await new Promise((closed) => server.close(closed));
  return `127.0.0.1:${port}`;
}

/** A temporary folder, and the servers that run in it. */
export class Site {
  folder = mkdtempSync(join(tmpdir(), "weir-console-"));
  servers = [];
  env = { ...process.env };
  url = "";

  /** Makes a REST address the one that commands and requests use. */
  use(address) {
    this.url = `http://${address}`;
    this.env.WEIR_JOB_MANAGER = address;
  }

  /** Runs a command, and returns what it prints. */
  run(args, input) {
    return execFileSync(executable, args, {
      cwd: this.folder,
      env: this.env,
      input,
      encoding: "utf8",
      stdio: "pipe",
      timeout: 180_000,
    });
  }

  start(args, env) {
    // A pipe would fill up and block the server while a command runs.
    const log = join(this.folder, `.server-${this.servers.length}.log`);
    const output = openSync(log, "w");
    const server = spawn(executable, args, { cwd: this.folder, env, stdio: ["ignore", output, output] });
    closeSync(output);
    server.output = () => readFileSync(log, "utf8");
    server.says = (pattern) => expect.poll(server.output, { timeout: 180_000 }).toMatch(pattern);
    this.servers.push(server);
    return server;
  }

  async get(path) {
    const response = await fetch(this.url + path, { headers: { Authorization: `Bearer ${this.env.WEIR_TOKEN}` } });
    return response.json();
  }

  /** Starts some job managers and a task manager, each in its own process. */
  async startCluster(count, { managers: flags = [], worker = [], addresses = [] } = {}) {
    const managers = [];
    for (let i = 0; i < count; i++) {
      const [rest, nodes] = [addresses[i] ?? (await freeAddress()), await freeAddress()];
      const join = i ? ["--join", managers[0].nodes] : [];
      const server = this.start([
        "jobmanager",
        "--dir",
        `jm${i}`,
        "--listen",
        rest,
        "--task-managers",
        nodes,
        "--checkpoints",
        `${this.folder}/checkpoints`,
        "--lake",
        `${this.folder}/lake`,
        ...join,
        ...flags,
      ]);
      await server.says("web console and REST");
      managers.push({ rest, nodes, server });
    }
    this.start([
      "taskmanager",
      "--name",
      "worker",
      "--dir",
      "worker",
      "--job-manager",
      managers.map((m) => m.nodes).join(),
      ...worker,
    ]);
    this.use(managers.at(-1).rest);
    await expect.poll(async () => (await this.get("/taskmanagers")).taskmanagers?.length).toBe(1);
    await expect
      .poll(async () => (await this.get("/jobmanagers")).jobmanagers?.filter((m) => !m.standby).length)
      .toBe(count);
    return managers;
  }

  async close() {
    for (const server of this.servers) {
      if (server.kill("SIGKILL")) await once(server, "exit");
    }
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
