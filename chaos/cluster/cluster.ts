/**
 * The nodes of one run, each in a process of its own, the relays in front of the stores, and TiDB.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type NodeProcess, startNode } from "../../playground/node-process.ts";
import { isReplicated, readRegions } from "../../playground/playground.ts";
import { fetchText } from "../../runtime/http/client.ts";
import { problemOf } from "../../runtime/problem.ts";
import { awakeMs } from "../clock.ts";
import { RunFailure } from "../failure.ts";
import type { Addresses } from "../processes/environment.ts";
import type { Workspace } from "../processes/workspace.ts";
import type { Intercept } from "../relay/exchange.ts";
import { HOST, Relay } from "../relay/relay.ts";
import { TidbServer } from "../tidb/server.ts";
import { type Ports, reservePorts } from "./ports.ts";
import { type Protection, readProtections } from "./protections.ts";
import {
  DEFAULT_SETTINGS,
  memberConfig,
  type Settings,
  spaceProblem,
  storeConfig,
} from "./settings.ts";

export interface Size {
  readonly stores: number;
  readonly members: number;
}

/** Mutable. */
export interface Node {
  readonly name: string;
  readonly args: readonly string[];
  /** Where it serves HTTP. For a member of PD, that is also the address for clients. */
  readonly statusAddress: string;
  readonly relay?: Relay | undefined;
  /** Undefined while it is stopped on purpose. */
  process?: NodeProcess | undefined;
}

const READY_WITHIN_MS = 60_000;
const TIDB_WITHIN_MS = 300_000;
const LOOK_EVERY_MS = 20;
const SPACE_EVERY_MS = 200;
const HTTP_CALL = { tls: undefined, timeoutMs: 2000, maxBytes: 64 << 20 };

export class Cluster {
  readonly members: Node[] = [];
  readonly stores: Node[] = [];
  tidb: TidbServer | undefined;
  #problem: string | undefined;
  readonly #workspace: Workspace;
  readonly #settings: Settings;
  readonly #running = new Set<NodeProcess>();
  #ports: Ports | undefined;
  #spaceTimer: NodeJS.Timeout | undefined;
  /** Set once the disk has been too full for writes. */
  #spaceProblem: string | undefined;
  #isClosed = false;

  constructor(workspace: Workspace, settings: Settings = DEFAULT_SETTINGS) {
    this.#workspace = workspace;
    this.#settings = settings;
  }

  /** Set once the cluster has failed in a way that no fault explains. */
  get problem(): string | undefined {
    return (this.#problem ??= this.#isClosed ? undefined : this.tidb?.problem);
  }

  set problem(problem: string | undefined) {
    this.#problem = problem;
  }

  get addresses(): Addresses {
    const { pd, tidb } = this;
    return { pd, ...(tidb && { tidb: `${HOST}:${tidb.port}`, "tidb-port": String(tidb.port) }) };
  }

  /** Clients learn the other members from this one. */
  get pd(): string {
    return this.members[0]!.statusAddress;
  }

  /** Without `intercept` there are no relays. */
  async open(size: Size, intercept: Intercept | undefined): Promise<void> {
    const { pdPort, tidbPort } = this.#settings;
    const fixed = { "--pd-port": pdPort, "--tidb-port": tidbPort };
    const ports = (this.#ports = await reservePorts(fixed));
    this.#addMembers(size.members, ports);
    await this.#addStores(size.stores, ports, intercept);
    await this.start([...this.members, ...this.stores]);
    await this.ready();
    this.#spaceTimer = setInterval(() => this.#noteFreeSpace(), SPACE_EVERY_MS).unref();
  }

  /** Resolves when TiDB serves. */
  async startTidb(binary: string): Promise<void> {
    const port = this.#settings.tidbPort ?? this.#ports!.next();
    const plan = { binary, port, statusPort: this.#ports!.next() };
    const tidb = (this.tidb = new TidbServer(plan, this.#workspace, this.pd));
    if (await this.waitFor(() => tidb.serves(), TIDB_WITHIN_MS)) return;
    const timedOut = `TiDB did not start in ${TIDB_WITHIN_MS / 1000} s, so the run says nothing about the program`;
    throw new RunFailure(this.#spaceProblem ?? [timedOut, ...tidb.lastErrors].join("\n"));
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

  /**
   * Throws a `RunFailure` if the cluster itself may have made a command fail: its disk was full, or
   * a node has ended or does not answer. All faults must have ended.
   */
  async verifyFitness(): Promise<void> {
    this.#noteFreeSpace();
    if (this.#spaceProblem !== undefined) throw new RunFailure(this.#spaceProblem);
    for (const { name, statusAddress } of [...this.members, ...this.stores]) {
      const call = { ...HTTP_CALL, path: "/status" };
      const answers = (): Promise<boolean> =>
        fetchText(`http://${statusAddress}`, call).then(
          () => true,
          () => false,
        );
      await this.#until(`${name} answers`, answers);
    }
    await this.#until("TiDB answers", () => this.tidb?.serves() ?? true);
    await this.ready();
  }

  async storeIds(): Promise<readonly number[]> {
    const page = await this.api<{ stores: readonly { store: { id: number } }[] }>(
      "stores?wait=false",
    );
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

  protections(): Promise<ReadonlySet<Protection>> {
    const nodes = [...this.members, ...this.stores];
    return readProtections(nodes.map(({ name }) => `${join(this.#workspace.directory, name)}.log`));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#spaceTimer);
    await this.tidb?.kill();
    for (const { relay } of this.stores) relay?.close();
    await Promise.all([...this.#running].map((one) => one.kill()));
    this.#ports?.release();
  }

  /** False if the condition does not come to hold in time. */
  async waitFor(holds: () => boolean | Promise<boolean>, withinMs: number): Promise<boolean> {
    for (const endMs = awakeMs() + withinMs; !(await holds()); await sleep(LOOK_EVERY_MS)) {
      if (this.#isClosed || this.problem !== undefined) throw new RunFailure(this.problem);
      if (awakeMs() > endMs) return false;
    }
    return true;
  }

  async #until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    if (await this.waitFor(holds, READY_WITHIN_MS)) return;
    this.#noteFreeSpace();
    const timedOut = `timed out after ${READY_WITHIN_MS / 1000} s waiting until ${what}`;
    throw new RunFailure(this.#spaceProblem ?? timedOut);
  }

  #addMembers(count: number, ports: Ports): void {
    const { pdPort } = this.#settings;
    const config = this.#writeConfig("pd", memberConfig(this.#settings));
    const peerUrls = Array.from({ length: count }, () => `http://${HOST}:${ports.next()}`);
    const initial = peerUrls.map((url, i) => `pd-${i + 1}=${url}`).join(",");
    for (const [i, peerUrl] of peerUrls.entries()) {
      const name = `pd-${i + 1}`;
      const address = `${HOST}:${i === 0 && pdPort !== undefined ? pdPort : ports.next()}`;
      const args = [
        "pd-server",
        `--config=${config}`,
        `--name=${name}`,
        `--initial-cluster=${initial}`,
        `--client-urls=http://${address}`,
        `--peer-urls=${peerUrl}`,
        ...this.#fileFlags(name),
      ];
      this.members.push({ name, args, statusAddress: address });
    }
  }

  /** The flags override any address or path in the user's configuration. */
  async #addStores(count: number, ports: Ports, intercept: Intercept | undefined): Promise<void> {
    const config = this.#writeConfig("store", storeConfig(this.#settings, count));
    const endpoints = this.members.map(({ statusAddress }) => statusAddress).join(",");
    for (let i = 0; i < count; i++) {
      const name = `store-${i + 1}`;
      const port = ports.next();
      const relay = intercept && new Relay(i, port, intercept);
      const advertised = relay ? ports.next() : port;
      const statusAddress = `${HOST}:${ports.next()}`;
      const args = [
        "tikv-server",
        `--config=${config}`,
        `--pd-endpoints=${endpoints}`,
        `--addr=${HOST}:${port}`,
        `--advertise-addr=${HOST}:${advertised}`,
        `--status-addr=${statusAddress}`,
        `--advertise-status-addr=${statusAddress}`,
        ...this.#fileFlags(name),
      ];
      this.stores.push({ name, args, statusAddress, relay });
      await relay?.listen(advertised);
    }
  }

  #fileFlags(name: string): readonly string[] {
    const path = join(this.#workspace.directory, name);
    return [`--data-dir=${path}`, `--log-file=${path}.log`, "--log-level=info"];
  }

  /** Returns the file's path. */
  #writeConfig(name: string, text: string): string {
    const path = join(this.#workspace.directory, `${name}.toml`);
    try {
      writeFileSync(path, text);
    } catch (error) {
      throw new RunFailure(`cannot write ${path}: ${problemOf(error)}`);
    }
    return path;
  }

  /** The problem is kept, because the stores free some space when the disk is full. */
  #noteFreeSpace(): void {
    this.#spaceProblem ??= spaceProblem(this.#workspace.directory, this.#settings);
  }
}
