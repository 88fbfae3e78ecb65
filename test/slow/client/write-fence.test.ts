/** No attempt of a raw write takes effect after its client's next acknowledged write. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { WriteFence } from "../../../engine/protocol/gen/errorpb.ts";
import * as fences from "../../../engine/store/scheduler/fences.ts";
import { splitAt, withTikv } from "../../../sim/workloads/calls.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { transfer } from "../../../sim/workloads/operators.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: write fence");

const LOST = { ok: false, reason: "lost", code: 14, message: "no answer" } as const;
const text = (bytes?: Uint8Array): string => new TextDecoder().decode(bytes);
const simulated = new SimulatedCluster("fence");

/** A client whose next write can be held back on its way. */
class Link {
  readonly raw: RawClient;
  readonly cluster: Cluster;
  writes = 0;
  /** Runs while the attempt is held, before the client is told that it is lost. */
  onHeld: (() => Promise<unknown>) | undefined;
  deliver: () => Promise<unknown> = () => Promise.reject(new Error("no attempt was held"));

  constructor(ports: Ports) {
    const holding = withTikv(ports, async (address, call, options) => {
      const { onHeld } = this;
      const isWrite = /Put|Delete|Swap/.test(call.method);
      if (isWrite) this.writes += 1;
      if (!isWrite || onHeld === undefined) return ports.transport.tikv(address, call, options);
      this.onHeld = undefined;
      this.deliver = () =>
        ports.transport.tikv(address, call, { timeoutMs: 1000, signal: undefined });
      await onHeld();
      return LOST;
    });
    this.cluster = simulated.rawClusterOf(holding);
    this.raw = new RawClient(this.cluster);
  }
}

async function leaderOf({ placement, ports }: Cluster, key: string) {
  const { region, leader } = (await placement.region(
    new Backoff(ports, 5000, undefined),
    key as Key,
  ))!;
  return { region: region.id, store: leader?.storeId };
}

async function lead(cluster: Cluster, key: string, id: number | undefined): Promise<void> {
  const store = simulated.world.stores.find((one) => one.id === id)!.name;
  for (let now; (now = await leaderOf(cluster, key)).store !== id;) {
    transfer(simulated.world, { type: "transfer_region", region: now.region, store });
    await cluster.ports.clock.sleep(100, undefined);
  }
}

const WRITES: Record<string, (raw: RawClient, key: string) => Promise<unknown>> = {
  put: (raw, key) => raw.put(key, "old"),
  batchPut: (raw, key) => raw.batchPut([[key, "old"]]),
  delete: (raw, key) => raw.delete(key),
  batchDelete: (raw, key) => raw.batchDelete([key]),
  deleteRange: (raw, key) => raw.deleteRange(key, `${key}0`),
  compareAndSwap: (raw, key) =>
    raw.compareAndSwap(key, "new", "old").catch((error: unknown) => {
      assert.is(error instanceof ClientError && error.reason, "undetermined");
      return raw.put(key, "old");
    }),
};

for (const change of ["nothing else", "a leader that returns", "a split"] as const) {
  test(`a delayed attempt does not undo the write of another client, with ${change}`, () =>
    simulated.run(async (_, ports) => {
      const [link, other] = [new Link(ports), new Link(ports)];
      for (const [method, write] of Object.entries(WRITES)) {
        const key = `${change}/${method}`;
        await link.raw.put(key, "first");
        await lead(other.cluster, key, simulated.world.stores[0]!.id);
        await link.raw.put(key, "first");
        link.onHeld = async () => {
          if (change === "a split") await splitAt(other.cluster, key, true);
          else if (change !== "nothing else")
            await lead(other.cluster, key, simulated.world.stores[1]!.id);
        };
        await write(link.raw, key);
        await lead(other.cluster, key, simulated.world.stores[0]!.id);
        await other.raw.put(key, "new");
        await link.deliver();
        assert.is(text(await other.raw.get(key)), "new", method);
      }
    }));
}

test("a call that has timed out cannot undo its client's next write", () =>
  simulated.run(async (_, ports) => {
    const link = new Link(ports);
    await link.raw.put("late", "first");
    link.onHeld = () => ports.clock.sleep(100, undefined);
    const error = await link.raw.put("late", "old", { timeoutMs: 100 }).catch((e: unknown) => e);
    assert.is(error instanceof ClientError && error.reason, "timeout");
    await link.raw.put("late", "new");
    await link.deliver();
    assert.is(text(await link.raw.get("late")), "new");
  }));

test("only a client's first write to a leader costs a second request", () =>
  simulated.run(async (_, ports) => {
    const [link, other] = [new Link(ports), new Link(ports)];
    await link.raw.get("cost");
    for (let i = 0; i < 5; i++) {
      await link.raw.put("cost", "x");
      other.onHeld = () => Promise.resolve();
      await other.raw.put("cost", "y");
    }
    assert.is(link.writes, 6);
  }));

test("a write that knows the fence does not pass a first write that is sent twice", () =>
  simulated.run(async (_, ports) => {
    const delaysMs = [0, 500];
    const slow = withTikv(ports, async (address, call, options) => {
      const delayMs = call.method === "RawPut" ? delaysMs.shift() : undefined;
      const answer = await ports.transport.tikv(address, call, options);
      if (delayMs) await ports.clock.sleep(delayMs, undefined);
      return answer;
    });
    const raw = new RawClient(simulated.rawClusterOf(slow));
    await raw.get("first");
    const [other, first] = [raw.put("first-other", "1"), raw.put("first", "1")];
    await other;
    const expired = failureOf(raw.put("first", "expired", { timeoutMs: 50 }));
    await Promise.all([first, raw.put("first", "2")]);
    assert.equal([text(await raw.get("first")), (await expired)?.reason], ["2", "timeout"]);
  }));

test("a full table of writers is emptied, and what it has refused stays refused", () => {
  const fenceOf = (writer: number, generation: number, epoch = 0): WriteFence =>
    WriteFence.make({
      term: 1,
      epoch,
      writer: Number.MAX_SAFE_INTEGER - 7919 * writer,
      generation,
    });
  let table = fences.noFences();
  for (let writer = 0; writer < fences.MAX_WRITERS; writer++)
    table = fences.withFence(table, fenceOf(writer, 1));
  assert.is(fences.neededFence(table, 1, fenceOf(0, 1)), undefined);
  assert.equal(fences.neededFence(table, 1, fenceOf(0, 0)), fenceOf(0, 1));
  table = fences.withFence(table, fenceOf(fences.MAX_WRITERS, 1));
  assert.is(table.generations.size, 1);
  assert.equal(fences.neededFence(table, 1, fenceOf(0, 0)), fenceOf(0, 0, 1));
  assert.is(fences.neededFence(table, 1, fenceOf(0, 1, 1)), undefined);
});

test.run();
