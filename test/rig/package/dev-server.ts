/** Runs the embedded guide's recipes for development, as printed, under Vite's real server. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { promisify } from "node:util";
import { freePort } from "../../../bench/cluster/ports.ts";
import { type ServerProcess, startProcess, waitFor } from "../../../bench/cluster/processes.ts";
import { blocksOf } from "../docs/examples.ts";

const GUIDE = "docs/build/embedded.md";
const USUAL_PD = "127.0.0.1:2379";
const REFUSAL = /is in use by .*embedded\.md#several-processes/;
const PATIENCE_MS = 120_000;
const QUIET = { NEXT_TELEMETRY_DISABLED: "1" };

/** Loads the application for each request, as frameworks do, and logs what it answers. */
const viteConfig = (edition: number): string => `
const configureServer = (server) => void server.middlewares.use(async (request, response) => {
  const text = await server.ssrLoadModule("/app.ts").then((app) => app.page()).catch(String);
  console.log(text);
  response.end("config ${edition}, " + text);
});
const config = { plugins: [{ name: "app", configureServer }] };
export { config as default };`;

const APP = `
import { client, edition } from "./db.js";
await client.put("edition", String(edition));
const read = async (key: string) => new TextDecoder().decode(await client.get(key));
export const page = async () => "db " + (await read("edition")) + ", " + (await read("greeting"));`;

const WITHOUT_RECIPE = `
import { open } from "rutile/embedded";
export const { client } = await open("./data");`;

function blockWith(language: string, text: string): string {
  const block = blocksOf(GUIDE, language).find((one) => one.includes(text));
  assert.ok(block !== undefined, `${GUIDE} has no block with ${text}`);
  return block;
}

/** A folder with the guide's files, below a project that has installed Rutile, Vite and tsx. */
export class Application {
  readonly #project: string;
  readonly #folder: string;
  readonly #started: ServerProcess[] = [];
  #server: { readonly process: ServerProcess; readonly log: string } | undefined;
  #url = "";

  constructor(project: string) {
    this.#project = project;
    this.#folder = mkdtempSync(join(project, "app-"));
    this.write("vite.config.js", viteConfig(1));
    this.write("app.ts", APP);
    this.write("seed.ts", blockWith("ts", "// seed.ts"));
    this.editDb(1);
  }

  write(name: string, text: string): void {
    mkdirSync(dirname(join(this.#folder, name)), { recursive: true });
    writeFileSync(join(this.#folder, name), text);
  }

  editDb(edition: number, text: string = blockWith("ts", "// db.ts")): void {
    this.write("db.ts", `${text}\nexport const edition = ${edition};\n`);
  }

  /** Runs a line that begins with `npx`, and returns its output. */
  async run(line: string, pd: string = "", withErrors: boolean = false): Promise<string> {
    const env = { ...process.env, ...QUIET, RUTILE_PD: pd || undefined };
    const options = { cwd: this.#folder, env, timeout: PATIENCE_MS };
    const ran = await promisify(execFile)(process.execPath, this.#argsOf(line), options);
    return withErrors ? ran.stdout + ran.stderr : ran.stdout;
  }

  start(
    line: string,
    pd: string = "",
    env: Record<string, string> = {},
  ): { process: ServerProcess; log: string } {
    // The log is outside the folder that Vite watches.
    const log = `${this.#folder}-${this.#started.length}.log`;
    const command = { name: line, file: process.execPath, args: this.#argsOf(line), log };
    const started = startProcess({
      ...command,
      cwd: this.#folder,
      env: { ...QUIET, RUTILE_PD: pd, ...env },
    });
    this.#started.push(started);
    return { process: started, log };
  }

  restartVite(pd?: string): Promise<void> {
    return this.restart("npx vite --host 127.0.0.1 --strictPort", pd);
  }

  async restart(line: string, pd?: string): Promise<void> {
    await this.#server?.process.stop();
    const port = await freePort();
    this.#url = `http://127.0.0.1:${port}`;
    this.#server = this.start(`${line} --port ${port}`, pd);
  }

  /** Runs the server that Next.js has built with `output: "standalone"`. */
  async restartStandalone(): Promise<void> {
    await this.#server?.process.stop();
    const port = await freePort();
    this.#url = `http://127.0.0.1:${port}`;
    const script = join(".next/standalone", relative(this.#project, this.#folder), "server.js");
    this.#server = this.start(`node ${script}`, "", { PORT: String(port), HOSTNAME: "127.0.0.1" });
  }

  shows(text: RegExp, path: string = "/"): Promise<void> {
    const probe = async (): Promise<boolean> =>
      text.test(await (await fetch(this.#url + path)).text());
    return waitFor(`the page matches ${text}`, PATIENCE_MS, probe, [this.#server!]);
  }

  async end(): Promise<void> {
    // A kill would leave the children of Next.js.
    await this.#server?.process.stop();
    await Promise.all(this.#started.map((one) => one.kill()));
  }

  /** Leaves out `npx` itself, which does not always pass signals on. */
  #argsOf(line: string): string[] {
    const [runner, program = "", ...args] = line.split(/ +/);
    if (runner === "node") return [program, ...args];
    return [join(this.#project, "node_modules/.bin", program), ...args];
  }
}

export async function checkReloads(project: string): Promise<void> {
  const app = new Application(project);
  try {
    await app.run(
      "npx tsc --noEmit --strict --skipLibCheck --module nodenext --types node seed.ts",
    );
    await app.run("npx tsx seed.ts");
    await app.restartVite();
    await app.shows(/^config 1, db 1, hello$/);
    app.editDb(2);
    await app.shows(/^config 1, db 2, hello$/);
    // Vite restarts its server within the process.
    app.write("vite.config.js", viteConfig(2));
    await app.shows(/^config 2, db 2, hello$/);
    const [script = "", ctl = ""] = blockWith("sh", "seed.ts").split("\n");
    await app.run("npx rutile ctl put greeting other --data-dir data");
    await app.shows(/other$/);
    await app.run(script);
    assert.equal(await app.run(ctl), "hello\n");
    app.editDb(3, WITHOUT_RECIPE);
    await app.shows(REFUSAL);
  } finally {
    await app.end();
  }
}

export async function checkLocalServer(project: string): Promise<void> {
  const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  const pd = await address();
  const lineWith = (text: string): string => {
    const lines = blockWith("sh", text).replaceAll(USUAL_PD, pd).replaceAll(/ +#.*/g, "");
    return lines.split("\n").find((line) => line.includes(text))!;
  };
  const app = new Application(project);
  try {
    await app.restartVite();
    await app.shows(/db 1, $/);
    await app.restartVite(pd);
    const servers = [
      `${lineWith("tikv-server")} --addr ${await address()} --status-addr ${await address()}`,
      `${lineWith("pd-server")} --client-urls http://${pd} --peer-urls http://${await address()}`,
    ].map((line) => app.start(line));
    const hasData = async (): Promise<boolean> =>
      (await app.run("npx rutile ctl get edition", pd)) === "1\n";
    await waitFor("the servers have the embedded data", PATIENCE_MS, hasData, servers);
    await app.shows(/db 1, $/);
    await app.run(lineWith("seed.ts"), pd);
    assert.equal(await app.run("npx rutile ctl get greeting", pd), "hello\n");
    app.editDb(2);
    await app.shows(/db 2, hello$/);
    // An `open` that the servers' locks have refused is tried again at the next reload.
    await app.restartVite();
    await app.shows(REFUSAL);
    for (const server of servers) await server.process.stop();
    app.editDb(3);
    await app.shows(/db 3, hello$/);
  } finally {
    await app.end();
  }
}
