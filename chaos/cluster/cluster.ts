/** The nodes of one run, each in a process of its own, and the relays in front of the stores. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type NodeProcess, startNode } from "../../admin/playground/node-process.ts";
import { isReplicated, memorySetting, readRegions } from "../../admin/playground/playground.ts";
import { fetchText } from "../../runtime/http/client.ts";
import { RunFailure } from "../failure.ts";
import type { Workspace } from "../processes/workspace.ts";
import type { Intercept } from "../relay/exchange.ts";
import { HOST, Relay } from "../relay/relay.ts";
import { type Ports, reservePorts } from "./ports.ts";

export interface Size {
  readonly stores: number;
  readonly members: number;
}

/** Mutable. */
export interface Node {
  readonly name: string;
  readonly args: readonly string[];
  readonly relay?: Relay | undefined;
  /** Undefined while it is stopped on purpose. */
  process?: NodeProcess | undefined;
}

const READY_WITHIN_MS = 60_000;
const LOOK_EVERY_MS = 20;
const HTTP_CALL = { tls: undefined, timeoutMs: 2000, maxBytes: 64 << 20 };

export class Cluster {
  readonly members: Node[] = [];
  readonly stores: Node[] = [];
  /** Set once the cluster has failed in a way that no fault explains. */
  problem: string | undefined;
  readonly #workspace: Workspace;
  readonly #running = new Set<NodeProcess>();
  #endpoints: readonly string[] = [];
  #ports: Ports | undefined;
  #isClosed = false;

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** Clients learn the other members from this one. */
  get pd(): string {
    return this.#endpoints[0]!;
  }

  /** Without `intercept` there are no relays. */
  async open(size: Size, intercept: Intercept | undefined): Promise<void> {
    const ports = (this.#ports = await reservePorts());
    const { directory } = this.#workspace;
    const filesOf = (name: string): readonly string[] => [
      `--data-dir=${join(directory, name)}`,
      `--log-file=${join(directory, name)}.log`,
    ];
    const peers = Array.from({ length: size.members }, () => `http://${HOST}:${ports.next()}`);
    this.#endpoints = peers.map(() => `${HOST}:${ports.next()}`);
    const initial = peers.map((url, i) => `pd-${i + 1}=${url}`).join(",");
    for (const [i, url] of peers.entries()) {
      const name = `pd-${i + 1}`;
      const address = this.#endpoints[i]!;
      const urls = [`--client-urls=http://${address}`, `--peer-urls=${url}`];
      const args = ["pd-server", `--name=${name}`, `--initial-cluster=${initial}`, ...urls];
      this.members.push({ name, args: [...args, ...filesOf(name)] });
    }
    const config = join(directory, "store.toml");
    writeFileSync(config, `${memorySetting(size.stores)}\n`);
    for (let i = 0; i < size.stores; i++) {
      const name = `store-${i + 1}`;
      const port = ports.next();
      const relay = intercept && new Relay(i, port, intercept);
      const advertised = relay ? ports.next() : port;
      const args = [
        "tikv-server",
        `--config=${config}`,
        `--pd-endpoints=${this.#endpoints.join(",")}`,
        `--addr=${HOST}:${port}`,
        `--advertise-addr=${HOST}:${advertised}`,
        `--status-addr=${HOST}:${ports.next()}`,
        ...filesOf(name),
      ];
      this.stores.push({ name, args, relay });
      await relay?.listen(advertised);
    }
    await this.start([...this.members, ...this.stores]);
    await this.ready();
  }

  /** Resolves when the nodes listen. */
  async start(nodes: readonly Node[]): Promise<void> {
    for (const node of this.#isClosed ? [] : nodes) {
      const started = startNode(node.name, node.args, (ended) => {
        this.#running.delete(ended);
        this.#workspace.forget(ended.pid);
        node.relay?.setDown(true);
        if (node.process === ended) this.problem ??= `${node.name} ${ended.ended() ?? ""}`;
      });
      node.process = started;
      node.relay?.setDown(false);
      this.#running.add(started);
      this.#workspace.add(started.pid);
    }
    await this.#until("the nodes listen", () => nodes.every((one) => one.process?.listening()));
  }

  async stop(nodes: readonly Node[], how: "kill" | "stop"): Promise<void> {
    const running = nodes.flatMap(({ process }) => process ?? []);
    for (const node of nodes) node.process = undefined;
    await Promise.all(running.map((one) => one[how]()));
  }

  /** Waits until PD knows all stores, and every region has a leader and its replicas. */
  ready(): Promise<void> {
    const { length } = this.stores;
    const holds = async (): Promise<boolean> =>
      isReplicated(readRegions(await this.api("regions")), length) &&
      (await this.storeIds()).length === length;
    return this.#until("every region has its replicas", holds);
  }

  async storeIds(): Promise<readonly number[]> {
    const page = await this.api<{ stores: readonly { store: { id: number } }[] }>("stores");
    return page?.stores.map(({ store }) => store.id) ?? [];
  }

  /** Calls PD's HTTP API, with POST if there is a body. Undefined unless the status is 200. */
  async api<Page>(route: string, body?: object): Promise<Page | undefined> {
    if (this.#isClosed) return undefined;
    const path = `/pd/api/v1/${route}`;
    const call = { ...HTTP_CALL, path, method: body && "POST", body: body && JSON.stringify(body) };
    const reply = await fetchText(`http://${this.pd}`, call).catch(() => undefined);
    return reply?.status === 200
      ? ((JSON.parse(reply.text) as Page | null) ?? undefined)
      : undefined;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { relay } of this.stores) relay?.close();
    await Promise.all([...this.#running].map((one) => one.kill()));
    this.#ports?.release();
  }

  /** False if the condition does not come to hold in time. */
  async waitFor(holds: () => boolean | Promise<boolean>, withinMs: number): Promise<boolean> {
    for (const endMs = performance.now() + withinMs; !(await holds()); await sleep(LOOK_EVERY_MS)) {
      if (this.#isClosed || this.problem !== undefined) throw new RunFailure(this.problem);
      if (performance.now() > endMs) return false;
    }
    return true;
  }

  async #until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    if (await this.waitFor(holds, READY_WITHIN_MS)) return;
    throw new RunFailure(`timed out after ${READY_WITHIN_MS / 1000} s waiting until ${what}`);
  }
}
