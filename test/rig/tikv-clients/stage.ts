/** Where a story of a client's defect is played: one store and its PD, of TiKV or of Rutile. */
import { withNodes } from "../../../bench/cluster/nodes.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { regionOf } from "../../../bench/cluster/region.ts";
import { splitAt } from "../../../bench/cluster/split.ts";
import { connectTxn } from "../../../client/index.ts";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE, TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { callOf } from "../mvcc/requests.ts";
import { parseLine, tell } from "../mvcc/words.ts";
import { eventually } from "../runtime/eventually.ts";
import { tikvPrograms } from "../tikv-comparison/programs.ts";
import type { System } from "../tikv-comparison/systems.ts";
import { Program } from "./chaos/program.ts";
import type { RealClient } from "./real-client.ts";

const { GetMembers, GetRegion } = PD_SERVICE.methods;
const OPTIONS = { timeoutMs: 60_000 };
const START_WITHIN_MS = 300_000;

/** Makes a call of `chaos/program.ts`. Returns `ok` with what it has read, or `error` and why. */
export type Say = (line: string) => Promise<string>;

export class Stage {
  readonly #pd: string;
  readonly #txn: ReturnType<typeof connectTxn>;
  readonly #programs: Program[] = [];

  constructor(pd: string) {
    this.#pd = pd;
    this.#txn = connectTxn(pd);
  }

  /** Starts a process with a new object of the client, which knows no route. */
  async connect(client: RealClient, kind: "raw" | "transactional"): Promise<Say> {
    const program = new Program(client, kind === "raw", this.#pd, true);
    this.#programs.push(program);
    if ((await program.connected).outcome !== "ok") throw new Error(program.ending);
    return async (line) => {
      const { outcome, text } = await program.call(line.split(" "));
      return `${outcome === "ok" ? "ok" : "error"} ${text}`.trim();
    };
  }

  now(): Promise<bigint> {
    return this.#txn.client.timestamp();
  }

  /** What `rutile/client` reads, which resolves locks as Go's client does. */
  async read(...keys: string[]): Promise<string> {
    const pairs: string[] = [];
    for (const key of keys)
      pairs.push(`${key}=${Buffer.from((await this.#txn.client.get(key)) ?? []).toString()}`);
    return pairs.join(" ");
  }

  /** The borders are encoded, which suits both kinds of key. */
  split(...keys: string[]): Promise<void> {
    return splitAt({ pds: [{ address: this.#pd }] }, keys.map(Key), false);
  }

  async awaitLeader(): Promise<void> {
    const isLed = async () => (await regionOf(this.#pd, EMPTY_KEY))?.leader !== undefined;
    await eventually("the first region has a leader", isLed, START_WITHIN_MS);
  }

  /** Makes a write in the place of a transaction's owner. Returns whether the store accepts it. */
  async send(key: string, line: string): Promise<boolean> {
    return !/\berrors?=/.test(await this.ask(key, line));
  }

  /** Sends a request to the region of `key`. It and the reply have the form of `mvcc/words.ts`. */
  async ask(key: string, line: string): Promise<string> {
    const { method, request } = callOf(parseLine(line));
    const regionKey = encodeKey(Key(key));
    let reply = "";
    await eventually(`${line} reaches its region`, async () => {
      const address = (await regionOf(this.#pd, regionKey))!.leader!;
      const context = await this.#contextOf(regionKey);
      const store = createGrpcClient(address);
      const described = TIKV_SERVICE.methods[method as "KvPrewrite"];
      const sent = await store.unary(described, { ...request, context } as never, OPTIONS);
      store.close();
      if (!sent.ok) throw new Error(sent.message);
      reply = tell(sent.response);
      return sent.response.regionError === undefined;
    });
    return reply;
  }

  async #contextOf(regionKey: Key): Promise<Context> {
    const pd = createGrpcClient(this.#pd);
    try {
      const members = await pd.unary(GetMembers, GetMembers.request.make(), OPTIONS);
      if (!members.ok) throw new Error(members.message);
      const header = RequestHeader.make({ clusterId: members.response.header!.clusterId });
      const asked = GetRegion.request.make({ header, regionKey });
      const found = await pd.unary(GetRegion, asked, OPTIONS);
      if (!found.ok) throw new Error(found.message);
      const { region, leader } = found.response;
      return Context.make({ regionId: region!.id, regionEpoch: region!.regionEpoch, peer: leader });
    } finally {
      pd.close();
    }
  }

  [Symbol.dispose](): void {
    for (const program of this.#programs) program.end();
    this.#txn.close();
  }
}

export interface Switch {
  start(): Promise<void>;
  kill(): Promise<void>;
}

const TIKV_STORE = `
storage.reserve-space = "0"
storage.block-cache.capacity = "256MB"
raftstore.capacity = "1GB"
rocksdb.max-open-files = 2000
raftdb.max-open-files = 500`;

/** Runs `body` beside a new PD, whose store has never started. */
export function withLateStore(
  name: System["name"],
  body: (stage: Stage, store: Switch) => Promise<void>,
): Promise<void> {
  return withNodes(async (nodes) => {
    const isTikv = name === "TiKV";
    const member = await nodes.member("pd", "[replication]\nmax-replicas = 1");
    const node = await nodes.store("store", [member], isTikv ? TIKV_STORE : "");
    const program = isTikv ? tikvPrograms() : undefined;
    await member.start(program);
    using stage = new Stage(member.address);
    await waitFor("PD leads", START_WITHIN_MS, async () => (await stage.now()) > 0n);
    await body(stage, { start: () => node.start(program), kill: () => node.kill() });
  });
}
