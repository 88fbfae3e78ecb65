/** What explains a repeated job of a store, and the time that a client waits. */
import * as assert from "uvu/assert";
import type { Ports } from "../../../client/core/ports.ts";
import { emptyTree } from "../../../engine/storage/lsm/state.ts";
import { tableNumber } from "../../../engine/storage/table/file.ts";
import { unloggedFaults } from "../../../sim/checkers/client/ended-transactions.ts";
import { RequestLog } from "../../../sim/checkers/client/request-log.ts";
import {
  JobLog,
  type JobStep,
  watchJobRetries,
} from "../../../sim/checkers/resources/job-retries.ts";
import { STORE_STEPPED } from "../../../sim/kernel/events.ts";
import { emit } from "../../../sim/kernel/run-state.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/checkers: causes of retries and delays");

const TREE = emptyTree();
const begun = (job: object): object => ({ effects: [{ type: "job", ticket: 1, job }] });
const FLUSH = begun({ type: "flush", memtable: {} });
const compaction = (...numbers: number[]): object =>
  begun({ type: "compaction", runs: [numbers.map((number) => ({ number }))] });
const done = (number: number): object => ({
  inputs: [{ type: "job_done", ticket: 1, result: { tables: [{ number }] } }],
});
const failed = (reason: string, more: object = {}): object => ({
  inputs: [{ type: "job_failed", ticket: 1, failure: { reason, file: "f", detail: "", ...more } }],
});
const FREEZE = { after: { ...TREE, layers: [{ type: "memtable" }] } };
const SNAPSHOT = { before: { ...TREE, layers: [{ type: "ingested", replaces: {} }] } };
const QUARANTINE = { after: { ...TREE, quarantined: new Set([1]) } };
const DAMAGE = failed("corrupt", { file: "harmed", damage: { table: 1 } });

function verdict(...steps: object[]): string {
  let first: string | undefined;
  const log = new JobLog(
    (file) => file === "harmed",
    (problem) => (first ??= problem),
  );
  const idle: JobStep = { nowMs: 0, before: TREE, after: TREE, inputs: [], effects: [] };
  for (const step of steps) log.observe({ ...idle, ...step });
  return first ?? "accepted";
}

test("a job fails only at a refused write, a damaged file or an invalid upload", () => {
  for (const failure of [failed("no_space"), failed("io_error"), DAMAGE])
    assert.is(verdict(compaction(1), failure), "accepted");
  for (const failure of [failed("missing"), failed("io_error", { damage: { table: 1 } })])
    assert.match(verdict(compaction(1), failure), "no fault has damaged");
  const build = (detail: string): string =>
    verdict(begun({ type: "build" }), failed("corrupt", { detail }));
  assert.is(build("a data file is refused: it has a delete"), "accepted");
  assert.match(build("the staging file is corrupt"), "no fault has damaged");
});

test("a job that has not failed is repeated only for a kept table or after a snapshot", () => {
  assert.match(verdict(FLUSH, FLUSH), "while the last job runs");
  assert.match(verdict(FLUSH, done(1), SNAPSHOT, FLUSH), "has succeeded");
  assert.is(verdict(compaction(1, 2), done(2), compaction(2)), "accepted");
  assert.is(verdict(compaction(1, 2), SNAPSHOT, done(2), compaction(1)), "accepted");
  assert.match(verdict(SNAPSHOT, compaction(1, 2), done(2), compaction(1)), "has succeeded");
});

test("a failed write is repeated after a pause or a new memtable", () => {
  const full = failed("no_space");
  for (const job of [FLUSH, compaction(1)]) {
    assert.is(verdict(job, full, { ...job, nowMs: 100 }), "accepted");
    assert.is(verdict(job, full, FREEZE, job), "accepted");
    assert.match(verdict(FREEZE, job, full, { ...job, nowMs: 99 }), "only 99 ms after");
  }
});

test("a damaged table is compacted again only if something may cover the damage", () => {
  assert.is(verdict(compaction(1, 2), DAMAGE, compaction(2)), "accepted");
  assert.is(verdict(compaction(1), SNAPSHOT, DAMAGE, compaction(1)), "accepted");
  assert.match(verdict(compaction(1), DAMAGE, QUARANTINE, compaction(1)), "nothing has covered");
  assert.match(verdict(SNAPSHOT, compaction(1), DAMAGE, compaction(1)), "nothing has covered");
});

test("a table that reads again excuses one more compaction", () => {
  const damage = { table: 1 };
  const failure = [compaction(1), failed("corrupt", { file: "harmed", damage })];
  const before = { ...TREE, damaged: new Map([[1, damage]]) };
  const retryAfter = (...steps: object[]): string => verdict(...failure, ...steps, compaction(1));
  assert.is(retryAfter({ before }), "accepted");
  assert.match(retryAfter({ before, after: { ...before } }), "nothing has covered");
  assert.match(retryAfter({ before }, compaction(1), DAMAGE), "nothing has covered");
});

test("a running job is repeated only after a restart", () => {
  const { world } = new SimulatedCluster("retries", 1, {});
  const machine = world.stores[0]!;
  // This world has no listeners of other checks.
  const own = { ...world, moduleStates: new Map() };
  watchJobRetries(own);
  const [before, after] = [TREE, emptyTree()].map((tree) => ({ storage: { tree } }));
  const begin = () => {
    emit(own, STORE_STEPPED, { machine, before, after, inputs: [], ...compaction(1) } as never);
    return own.checks.violation?.text;
  };
  assert.is(begin(), undefined);
  machine.incarnation += 1;
  assert.is(begin(), undefined);
  assert.match(begin()!, "while the last job runs");
});

test("a store repeats a failed flush until its disk has space", async () => {
  const simulated = new SimulatedCluster("retries", 1, { memtableBytes: 2000 });
  const { world } = simulated;
  unloggedFaults(world).count += 1;
  const { disk } = world.stores[0]!;
  const perform = disk.perform.bind(disk);
  let refusals = 0;
  disk.perform = (operation, random) => {
    const isTable = operation.type === "create" && tableNumber(operation.file) !== undefined;
    return isTable && ++refusals <= 3
      ? { ok: false, reason: "no_space" }
      : perform(operation, random);
  };
  await simulated.run(async (txn, ports) => {
    await txn.put("k", "v".repeat(3000));
    await ports.clock.sleep(5000, undefined);
  });
  assert.ok(world.checks.counts.get("job retries")! >= 7);
  assert.is(world.stores[0]!.state!.storage.tree.layers.length, 0);
});

test("a request explains its own time, and a backoff only if it has failed", async () => {
  /** Two such requests take the first 100 ms of a minute. */
  const waitedMs = async (
    method: string,
    response?: object,
    sinceUs = 0,
    keys: string[] = [],
  ): Promise<number> => {
    const world = { timeUs: 0 };
    const log = new RequestLog(world);
    const answer = () =>
      Promise.resolve({ ok: response !== undefined, reply: { method, response } });
    const { transport } = log.observe({
      transport: { tikv: answer, pd: answer },
    } as unknown as Ports);
    const to = /^(K|Raw)/.test(method) ? "tikv" : "pd";
    const send = () =>
      transport[to]("", { method, request: { keys } } as never, {
        timeoutMs: 1,
        signal: undefined,
      });
    const sent = [send(), send()];
    world.timeUs = 100_000;
    await Promise.all(sent);
    world.timeUs = 60_000_000;
    return log.waitedMs(sinceUs, "RawCoprocessor");
  };
  assert.is(await waitedMs("RawCoprocessor", {}), 100);
  assert.is(await waitedMs("RawCoprocessor"), 3100);
  assert.is(await waitedMs("RawCoprocessor", undefined, 4_000_000), 0);
  assert.is(await waitedMs("RawCoprocessor", { regionError: { diskFull: {} } }), 10_100);
  assert.is(await waitedMs("GetRegion", {}), 600);
  assert.is(await waitedMs("BatchScanRegions", {}), 600);
  assert.is(await waitedMs("GetGCState", {}), 100);
  for (const other of ["Tso", "KvGet", "KVPessimisticRollback"])
    assert.is(await waitedMs(other), 0);
  // Only a read of no keys searches for a leader.
  for (const read of ["KvBatchGet", "RawBatchGet"]) {
    assert.is(await waitedMs(read), 3100);
    assert.is(await waitedMs(read, {}), 100);
    assert.is(await waitedMs(read, undefined, 0, ["k"]), 0);
  }
});

test.run();
