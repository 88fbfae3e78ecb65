/** Real processes that a test stops, and starts again with another build. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CURRENT_CLI } from "../../bench/released.ts";
import { freePort } from "../../bench/cluster/ports.ts";

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting until ${what}`);
    await sleep(100);
  }
}

export class Node {
  readonly name: string;
  readonly address: string;
  /** Of the next start. */
  readonly args: string[];
  /** Standard error since the last start. */
  log = "";
  #child: ChildProcess | undefined;

  constructor(name: string, address: string, args: string[]) {
    this.name = name;
    this.address = address;
    this.args = args;
  }

  get running(): boolean {
    return this.#child !== undefined;
  }

  /** Resolves when the node listens or has exited. */
  async start(cli: string = CURRENT_CLI): Promise<void> {
    this.log = "";
    const child = spawn(process.execPath, [cli, ...this.args], {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#child = child;
    child.stderr?.on("data", (data: Buffer) => (this.log += data.toString()));
    child.once("close", () => (this.#child = undefined));
    await Promise.race([once(child, "message"), once(child, "close")]);
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    if (this.#child?.kill(signal) === true) await once(this.#child, "close");
  }

  /** A page of PD's HTTP API, whatever its status. */
  async api<T>(path: string, method = "GET"): Promise<T> {
    const response = await fetch(`http://${this.address}/pd/api/v1/${path}`, {
      method,
      headers: { connection: "close" },
    });
    return (await response.json()) as T;
  }

  /** The start key of each region, in hex and in order. */
  async regionStarts(): Promise<string[]> {
    const { regions } = await this.api<{ regions: { start_key: string }[] }>("regions");
    return regions.map((region) => region.start_key).sort((a, b) => (a < b ? -1 : 1));
  }

  async level(): Promise<number | undefined> {
    return (await this.api<{ feature_level?: number }>("members")).feature_level;
  }
}

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

/** Creates nodes, not started yet, in directories named after them. */
export class Nodes {
  readonly directory: string = mkdtempSync(join(tmpdir(), "rutile-nodes-"));
  readonly all: Node[] = [];

  async member(name: string, toml = "", peer?: string): Promise<Node> {
    const client = await freeAddress();
    const urls = [
      `--client-urls=http://${client}`,
      `--peer-urls=http://${peer ?? (await freeAddress())}`,
    ];
    return this.#add(name, client, toml, ["pd-server", `--name=${name}`, ...urls]);
  }

  async founders(names: readonly string[]): Promise<Node[]> {
    const peers = await Promise.all(names.map(freeAddress));
    const members = await Promise.all(names.map((name, i) => this.member(name, "", peers[i])));
    const initial = names.map((name, i) => `${name}=http://${peers[i]}`).join(",");
    for (const { args } of members) args.push(`--initial-cluster=${initial}`);
    return members;
  }

  async store(name: string, members: readonly Node[], toml = ""): Promise<Node> {
    const own = await freeAddress();
    const pd = members.map(({ address }) => address).join(",");
    return this.#add(name, own, toml, [
      "tikv-server",
      `--pd=${pd}`,
      `--addr=${own}`,
      `--status-addr=${await freeAddress()}`,
    ]);
  }

  #add(name: string, address: string, toml: string, args: readonly string[]): Node {
    const data = join(this.directory, name);
    writeFileSync(`${data}.toml`, toml);
    const node = new Node(name, address, [...args, `--data-dir=${data}`, `--config=${data}.toml`]);
    this.all.push(node);
    return node;
  }
}

/** Ends all processes afterwards, and prints their logs if `body` fails. */
export async function withNodes(body: (nodes: Nodes) => Promise<void>): Promise<void> {
  const nodes = new Nodes();
  try {
    await body(nodes);
  } catch (error) {
    for (const { name, log } of nodes.all) console.error(`-- ${name}\n${log.slice(-1500)}`);
    throw error;
  } finally {
    await Promise.all(nodes.all.map((node) => node.stop("SIGKILL")));
    rmSync(nodes.directory, { recursive: true });
  }
}
