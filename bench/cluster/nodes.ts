/** Nodes on loopback. Each has its data, configuration file and log below one directory. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { memberArgs, Node, type NodeFiles, storeArgs } from "./node.ts";
import { freePort, freePortRange } from "./ports.ts";

export type { Node };

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

/** Creates nodes, but does not start them. `toml` is the text of a configuration file. */
export class Nodes {
  readonly directory: string;
  readonly all: Node[] = [];
  readonly #env: Readonly<Record<string, string>> | undefined;

  constructor(directory: string, env?: Readonly<Record<string, string>>) {
    this.directory = directory;
    this.#env = env;
  }

  async member(
    name: string,
    toml: string = "",
    founders?: ReadonlyMap<string, string>,
  ): Promise<Node> {
    const address = await freeAddress();
    const client = `http://${address}`;
    const peer = founders?.get(name) ?? `http://${await freeAddress()}`;
    const args = memberArgs(name, { client, peer }, this.#files(name, toml), founders);
    return this.#add(name, address, `${client}/health`, args);
  }

  async founders(names: readonly string[], toml: string = ""): Promise<Node[]> {
    const peers = new Map<string, string>();
    for (const name of names) peers.set(name, `http://${await freeAddress()}`);
    const members: Node[] = [];
    for (const name of names) members.push(await this.member(name, toml, peers));
    return members;
  }

  /** Reserves consecutive ports, so that the node can be started with `--stores=count`. */
  async store(
    name: string,
    members: readonly Node[],
    toml: string = "",
    count: number = 1,
  ): Promise<Node> {
    const port = await freePortRange(2 * count + 1);
    const [address, status] = [`127.0.0.1:${port}`, `127.0.0.1:${port + count}`];
    const pd = members.map((member) => member.address).join(",");
    const args = storeArgs(address, pd, this.#files(name, toml), { "status-addr": status });
    return this.#add(name, address, `http://${status}/status`, args);
  }

  #files(name: string, toml: string): NodeFiles {
    const data = join(this.directory, name);
    writeFileSync(`${data}.toml`, toml);
    return { "data-dir": data, config: `${data}.toml` };
  }

  #add(name: string, address: string, statusUrl: string, args: string[]): Node {
    const log = join(this.directory, `${name}.log`);
    const node = new Node({ name, address, statusUrl, log, args }, this.#env);
    this.all.push(node);
    return node;
  }
}

/**
 * Uses a temporary directory. Ends all processes afterwards, and prints their logs on a failure.
 */
export async function withNodes(body: (nodes: Nodes) => Promise<void>): Promise<void> {
  const nodes = new Nodes(mkdtempSync(join(tmpdir(), "rutile-nodes-")));
  try {
    await body(nodes);
  } catch (error) {
    for (const { name, output } of nodes.all) console.error(`-- ${name}\n${output.slice(-1500)}`);
    throw error;
  } finally {
    await Promise.all(nodes.all.map((node) => node.kill()));
    rmSync(nodes.directory, { recursive: true });
  }
}
