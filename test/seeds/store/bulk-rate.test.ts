import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { BACKUP_SOURCE } from "../../../engine/protocol/request-source.ts";
import { DEFAULT_LOAD, DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import type { StoreEffect } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: rate of snapshots and backups");

const MOST = 60_000;
const LEAST = MOST / 6;

type Clients = "none" | "light" | "heavy";

class Stores extends RunningCluster {
  /** The total size of the pieces of tables that were sent. */
  sentBytes = 0;
  answered?: Set<number>;
  #ticket = 1e9;

  constructor(count: number, bulkBytesPerSecond: number = MOST) {
    const load = { ...DEFAULT_LOAD, bulkBytesPerSecond };
    const reads = { ...DEFAULT_STORE.reads, sliceWork: 1000 };
    super(count, { load, reads });
    this.sentBytes = 0;
    this.answered = new Set();
  }

  override perform(node: Node, effects: readonly StoreEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "send") this.sentBytes += effect.range?.length ?? 0;
      if (effect.type === "reply") this.answered?.add(effect.ticket);
    }
    super.perform(node, effects);
  }

  fill(keys: number): void {
    for (let from = 0; from < keys; from += 100)
      this.put(numberedKeys(keys).slice(from, from + 100), "v".repeat(100));
    this.run(3000);
  }

  scan(requestSource: string): number {
    const context = { ...this.context(), requestSource };
    const request = kv.RawScanRequest.make({ context, limit: 100_000 });
    const ticket = Ticket(++this.#ticket);
    this.leaderAt("").node.inbox.push({
      type: "request",
      ticket,
      call: { method: "RawScan", request },
    });
    return ticket;
  }

  /** Returns the milliseconds until `isDone`. A client reads at each tick. */
  serve(clients: Clients, isDone: (ms: number) => boolean): number {
    const { node } = this.leaderAt("");
    let ms = 0;
    for (; !isDone(ms) && ms < 120_000; ms += 50, this.nowMs += 50) {
      const request = kv.RawGetRequest.make({ context: this.context(), key: Key("a") });
      const ticket = Ticket(++this.#ticket);
      if (clients !== "none")
        node.inbox.push({ type: "request", ticket, call: { method: "RawGet", request } });
      for (const { inbox } of this.nodes) inbox.push({ type: "tick", isBusy: clients !== "light" });
      this.settle();
    }
    return ms;
  }
}

/** The bytes a second at which a follower gets a snapshot. */
function snapshotRate(clients: Clients, most: number = MOST): number {
  const stores = new Stores(3, most);
  const leader = stores.leaderAt("").node;
  const follower = stores.nodes.find((node) => node !== leader)!;
  // The log is kept while the snapshots with which the region has grown are.
  stores.run(11_000);
  stores.crash(follower);
  stores.fill(600);
  stores.serve(clients, (ms) => ms >= 500);
  stores.start(follower);
  let isReceived = false;
  leader.misses = (message) => {
    isReceived ||= message.type === "snapshot_ack" && message.status === "done";
    return false;
  };
  stores.serve(clients, () => stores.sentBytes > 0);
  const ms = stores.serve(clients, () => isReceived);
  assert.ok(isReceived && stores.sentBytes > 60_000);
  return (1000 * stores.sentBytes) / ms;
}

const assertNear = (actual: number, expected: number): void =>
  assert.ok(Math.abs(actual / expected - 1) < 0.25, `${actual} is not near ${expected}`);

test("a snapshot has no limit without clients, even on a busy store, or if the setting is 0", () => {
  assert.is(snapshotRate("none"), Infinity);
  assert.is(snapshotRate("heavy", 0), Infinity);
});

test("beside clients a snapshot has the full rate, and a sixth of it while the store is busy", () => {
  assertNear(snapshotRate("light"), MOST);
  assertNear(snapshotRate("heavy"), LEAST);
});

test("a snapshot advances at any limit", () => {
  assertNear(snapshotRate("heavy", 6) * 0.35, 256);
});

test("the scan of a backup yields to clients for five seconds at most, and no other scan does", () => {
  const stores = new Stores(1);
  stores.fill(200);
  const msOf = (clients: Clients, source: string): number => {
    stores.serve(clients, (ms) => ms >= 2000);
    const ticket = stores.scan(source);
    return stores.serve(clients, () => stores.answered!.has(ticket));
  };
  const unlimited = msOf("none", "");
  assert.equal([msOf("none", BACKUP_SOURCE), msOf("heavy", "")], [unlimited, unlimited]);
  const light = msOf("light", BACKUP_SOURCE);
  assert.ok(light > 2000 && light < 4500, `${light} ms`);
  const heavy = msOf("heavy", BACKUP_SOURCE);
  assert.ok(heavy >= 5000 && heavy <= 5050 + unlimited, `${heavy} ms`);
});

test("clients that write raise the least rate, so that the log outlasts a snapshot", () => {
  const stores = new Stores(1);
  stores.serve("heavy", (ms) => ms >= 500);
  const { node } = stores.leaderAt("");
  assert.is(node.state!.bulk.bytesPerSecond, LEAST);
  const pairs = [kv.KvPair.make({ key: Key("k"), value: new Uint8Array(999) })];
  const request = kv.RawBatchPutRequest.make({ context: stores.context(), pairs });
  node.inbox.push({ type: "request", ticket: Ticket(1), call: { method: "RawBatchPut", request } });
  stores.settle();
  stores.serve("heavy", (ms) => ms > 0);
  assert.is(node.state!.bulk.bytesPerSecond, LEAST + 4 * 20 * 1000);
});

test.run();
