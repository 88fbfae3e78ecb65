/** Each test shows a check what it excuses, and the nearest behaviour that it must reject. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { LogIndex, Term } from "../../../engine/base/ids.ts";
import { append, emptyLog } from "../../../engine/raft/log.ts";
import { encodeEntry } from "../../../engine/region/command.ts";
import { DETACHED_TERM } from "../../../engine/region/detached.ts";
import { QUARANTINE_ENDED } from "../../../engine/store/disk/damage.ts";
import { erasedPlacement, watchIdentity } from "../../../sim/checkers/cluster-identity.ts";
import { watchPassingFaults } from "../../../sim/checkers/passing-faults.ts";
import { checkLeader } from "../../../sim/checkers/published/leader.ts";
import { watchReadWork } from "../../../sim/checkers/read-work.ts";
import { checkInputIsHandled } from "../../../sim/checkers/resources/ignored-input.ts";
import { inventoryOf } from "../../../sim/checkers/resources/inventory.ts";
import { checkLogRetention } from "../../../sim/checkers/resources/sizes.ts";
import {
  noteDetached,
  replacedRangesOf,
  survivingKeysOf,
} from "../../../sim/checkers/survivors.ts";
import { damagedReplicas } from "../../../sim/cluster/injected-damage.ts";
import { faultyReader, type ReadFault } from "../../../sim/disk/read-fault.ts";
import { REPLICA_CHANGED, STORE_STEPPED } from "../../../sim/kernel/events.ts";
import { refuseToStart } from "../../../sim/kernel/machines/process.ts";
import { emit } from "../../../sim/kernel/run-state.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { mayFollowClose } from "../../../sim/parts/client/injection.ts";
import { mayRun } from "../../../sim/specification/attempts.ts";
import { History } from "../../../sim/specification/history.ts";
import { judge } from "../../../sim/specification/judge.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { suite } from "../../harness.ts";
import { filled, keyOf } from "../../rig/store/damage-kit.ts";
import { violation } from "../../rig/sim/running.ts";

const test = suite("sim/checkers: limits of exemptions");

const MACHINE = { name: "store 1" };

/** Runs `check` in a world that has not started and has no listeners. */
function verdict(check: (world: World) => void): string {
  const world: World = { ...new SimulatedCluster("limits", 1).world, moduleStates: new Map() };
  check(world);
  return violation(world);
}

test("a quarantined leader with a quorum steps down only if it regains its data or applies", () => {
  const leader = {
    role: "leader",
    term: 2,
    applied: 10,
    config: { id: 1, electionMs: 1000 },
    history: [{ configuration: { voters: [1, 2, 3], outgoing: [] } }],
    peers: [{ peer: 2, heardMs: 0 }],
  };
  const stepDown = (dataLost: boolean, change: object, effects: object[] = []): string =>
    verdict((world) => {
      const before = { ...leader, dataLost };
      const after = { ...before, role: "follower", ...change };
      checkLeader({
        step: { world, machine: MACHINE, effects, nowMs: 1 },
        region: 3,
        before,
        after,
      } as never);
    });
  assert.is(stepDown(true, { dataLost: false }), "none");
  assert.is(stepDown(true, { applied: 11 }), "none");
  assert.match(stepDown(true, {}), "although a quorum is active");
  for (const change of [{}, { applied: 11 }, { dataLost: true }])
    assert.match(stepDown(false, change), "although a quorum is active");
  const logged = (message: string, region: number) =>
    stepDown(false, {}, [{ type: "log", message, fields: { region } }]);
  assert.is(logged(QUARANTINE_ENDED, 3), "none");
  for (const text of [logged(QUARANTINE_ENDED, 4), logged("another message", 3)])
    assert.match(text, "although a quorum is active");
});

test("a repair excuses only the transfer of its own region, on a store with damage", () => {
  const before = {
    role: "leader",
    commit: 1,
    durable: 1,
    config: { electionMs: 1000 },
    history: [{ configuration: { voters: [1, 2], outgoing: [] } }],
    peers: [],
  };
  const transfer = (stage: string, region: number, damage: readonly object[] = [{}]): string =>
    verdict((world) => {
      const storage = { tree: { verifying: { damage } } };
      const store = { pd: {}, waiters: {}, storage, verifier: { repairs: { stage, region } } };
      const step = { world, machine: MACHINE, nowMs: 1, inputs: [{ type: "tick" }], after: store };
      checkLeader({ step, region: 3, before, after: { ...before, transfer: { to: 2 } } } as never);
    });
  assert.is(transfer("transferring", 3), "none");
  for (const text of [
    transfer("done", 3),
    transfer("transferring", 4),
    transfer("transferring", 3, []),
  ])
    assert.match(text, "starts a leader transfer without a reason");
});

test("a slow failure prolongs a quarantine only during the pause, and by at most 30 seconds", () => {
  const quarantine = (seconds: number, rereadMs: number, rereadAt: number): string =>
    verdict((world) => {
      watchPassingFaults(world);
      const replica = { region: { id: 3 }, raft: {}, damaged: { cause: {} } };
      const disk = { misread: new Set(), damaged: () => [] };
      const replicas = { byId: idMap.set(idMap.empty<object>(), 3, replica) };
      const machine = { ...MACHINE, disk, state: { replicas } };
      emit(world, REPLICA_CHANGED, machine as never, undefined, replica as never);
      for (let tickedAt = 0; tickedAt < 1000 * seconds; tickedAt += 1000) {
        const after = {
          config: { tickMs: 1000 },
          disk: { opened: true, rereadMs, rereadAt },
          leases: { tickedAt },
          waiters: { bytes: 0 },
        };
        emit(world, STORE_STEPPED, { machine, inputs: [{ type: "tick" }], after } as never);
      }
    });
  assert.is(quarantine(35, 30_000, 30_000), "none");
  for (const text of [
    quarantine(36, 30_000, Infinity),
    quarantine(10, 4000, 4000),
    quarantine(6, 1000, Infinity),
  ])
    assert.match(text, "although all its files are readable");
});

test("a flush keeps the log of a quarantined replica, and of no other", () => {
  const flush = (damaged: object | undefined, base: number, term: number = 2): string =>
    verdict((world) => {
      const raft = { term, log: { base: 10 }, peers: [] };
      const before = { region: { id: 1 }, applied: 100, flushed: 20, damaged, raft };
      const after = { ...before, flushed: 100, raft: { ...raft, log: { base } } };
      const config = { region: { retainedEntries: 10 } };
      const step = { world, machine: MACHINE, after: { config } };
      checkLogRetention(step as never, before as never, after as never);
    });
  const damaged = { detail: "wrong checksum" };
  assert.is(flush(damaged, 10), "none");
  assert.match(flush(damaged, 11), "truncates its log in quarantine");
  assert.is(flush(damaged, 11, DETACHED_TERM), "none");
  assert.is(flush(undefined, 90), "none");
  assert.match(flush(undefined, 89), "keeps its log from 89");
});

test("a read may block while a recovery plan is executed or a swap is deferred", () => {
  const blockingRead = (state: object): string =>
    verdict((world) => {
      watchReadWork(world);
      const machine = { ...MACHINE, timedReads: { needless: ["a table"] } };
      const before = { deferredSwaps: [], ...state };
      emit(world, STORE_STEPPED, { machine, before, effects: [], readWork: 0 } as never);
    });
  assert.is(blockingRead({ recovery: { type: "executing" } }), "none");
  assert.is(blockingRead({ deferredSwaps: [{}] }), "none");
  assert.match(blockingRead({ recovery: { type: "syncing" } }), "waits for a read of a table");
  assert.match(blockingRead({}), "waits for a read of a table");
});

test("a quarantined replica may block only after a fault, while it applies up to a split", () => {
  const region = {
    id: 3,
    startKey: "a",
    endKey: "c",
    peers: [{ id: 4 }],
    regionEpoch: { version: 1 },
  };
  const usual = { fault: {}, damaged: { cause: {} } as object | undefined, entries: 1, version: 1 };
  const blockingRead = (change: Partial<typeof usual>) =>
    verdict((world) => {
      const { fault, damaged, entries, version } = { ...usual, ...change };
      watchReadWork(world);
      damagedReplicas(world).push({ store: 1, region, repairedAt: Infinity, ...fault } as never);
      const children = [{ key: Key("b"), region: 9, peers: [10] }];
      const data = encodeEntry({ type: "split", version, confVer: 1, children }, world.wire);
      const split = { type: "normal", index: 1, term: 1, data };
      const raft = { log: append(emptyLog(LogIndex(0), Term(0)), [split as never]), commit: 1 };
      const replica = { region, peer: region.peers[0], raft, damaged };
      const machine = { ...MACHINE, id: 1, timedReads: { needless: ["a table"] } };
      const [before, after] = [0, entries].map((applied) => ({
        deferredSwaps: [],
        storage: { log: { level: 9 } },
        replicas: { byId: idMap.set(idMap.empty<object>(), 3, { ...replica, applied }) },
      }));
      emit(world, STORE_STEPPED, { machine, before, after, effects: [], readWork: 0 } as never);
    });
  assert.is(blockingRead({}), "none");
  for (const change of [
    { fault: { store: 2 } },
    { fault: { repairedAt: -1 } },
    { fault: { region: { startKey: "c", endKey: "d" } } },
    { damaged: undefined },
    { entries: 0 },
    { version: 0 },
  ])
    assert.match(blockingRead(change), "waits for a read of a table");
});

test("an orphan file is excused only if a fault has left that file out of a listing", async () => {
  const simulated = new SimulatedCluster("orphans", 1);
  await simulated.run(async (txn) => assert.is(await txn.get("k"), undefined));
  const { world } = simulated;
  const store = world.stores[0]!;
  const orphansAfter = (kind: ReadFault["kind"], isListed: boolean): string[] => {
    const files = { list: () => ["a", "b"] };
    const readFault = { kind, affects: (file: string) => file === "a", onHit: () => {} };
    const disk = { readFault, hidden: new Set(), observer: () => files };
    if (isListed) faultyReader(files as never, disk as never).list();
    const items = [...inventoryOf(world, { ...store, disk } as never)];
    return items.filter((item) => item.includes("orphan"));
  };
  const both = ["the orphan file a", "the orphan file b"];
  assert.equal(orphansAfter("absent_file", true), ["the orphan file b"]);
  assert.equal(orphansAfter("absent_file", false), both);
  assert.equal(orphansAfter("read_error", true), both);
});

test("a failed start is excused only while reads are faulty", async () => {
  const simulated = new SimulatedCluster("starts", 1);
  await simulated.run(async (txn) => assert.is(await txn.get("k"), undefined));
  const { world } = simulated;
  const store = world.stores[0]!;
  const problem = { reason: "corrupt", file: "log", offset: 0, detail: "damaged" };
  store.disk.readFault = {
    kind: "read_error",
    affects: () => true,
    period: 1,
    reads: 0,
    onHit() {},
  };
  refuseToStart(world, store, problem);
  assert.is(violation(world), "none");
  store.disk.readFault = undefined;
  refuseToStart(world, store, problem);
  assert.match(violation(world), "cannot open its data");
});

test("unsafe recovery must keep a survivor's keys outside the injected damage", () => {
  const { leader, cluster } = filled(1);
  const replica = cluster.replicaAt(leader, "");
  verdict((world) => {
    const machine = leader as never;
    replacedRangesOf(world).set(machine, { start: Key(keyOf(1)), end: Key(keyOf(99)) });
    noteDetached(world, machine, replica, replica);
    assert.equal([...survivingKeysOf(world)], [keyOf(0), keyOf(99)]);
  });
});

test("after a close only a backup or a restore may read, and only without keys", () => {
  const maySend = (operation: string, method: string, ...keys: string[]): boolean =>
    mayFollowClose(operation, { method, request: { keys } } as never);
  for (const method of ["KvBatchGet", "RawBatchGet"]) {
    assert.not(maySend("batchGet", method));
    for (const operation of ["backup", "restore"]) {
      assert.ok(maySend(operation, method));
      assert.not(maySend(operation, method, "k"));
    }
  }
  assert.not(maySend("restore", "RawBatchDelete"));
});

const tables = { region: 1, term: 2, id: 7 };

function entriesWithIngestion({ wire }: World) {
  const { id, term } = tables;
  const ingest = encodeEntry(
    { type: "ingest", version: 1, id, start: Key("a"), end: Key("b") },
    wire,
  );
  return [new Uint8Array(), ingest, new Uint8Array()].map((data, at) => ({
    type: "normal",
    index: at + 1,
    term,
    data,
  }));
}

test("a follower appends all entries before the first one whose tables it has not staged", () => {
  /** The follower receives three entries, of which the second ingests `tables`. */
  const appending = (count: number, ...staged: object[]): string =>
    verdict((world) => {
      const { region, term } = tables;
      const entries = entriesWithIngestion(world);
      const message = { type: "append_request", term, previousIndex: 0, previousTerm: 0, entries };
      const inputs = [
        { type: "received", message: { type: "raft", region, from: 1, to: 2, message } },
      ];
      const storage = { tree: { staged, staging: staged, layers: [] } };
      const step = { world, machine: MACHINE, inputs, before: { storage } };
      const log = emptyLog(LogIndex(0), Term(0));
      const before = { role: "follower", term, leader: 1, commit: 0, config: { id: 2 }, log };
      const after = { ...before, log: append(log, entries.slice(0, count) as never) };
      checkInputIsHandled({ step, region, before, after } as never);
    });
  assert.is(appending(1), "none");
  assert.is(appending(1, { ...tables, id: 8 }), "none");
  assert.is(appending(3, tables), "none");
  for (const text of [appending(0), appending(1, tables), appending(2, tables)])
    assert.match(text, "does not append matching entries");
});

test("a leader whose log suffices waits for a snapshot only for tables that it has ingested", () => {
  /** The second of three entries is an ingestion. The follower acknowledges entry `index`. */
  const waiting = (index: number, pendingSnapshot: number, ...staged: object[]): string =>
    verdict((world) => {
      const [region, term] = [1, 2];
      const message = { type: "append_response", term, index, rejected: false };
      const inputs = [
        { type: "received", message: { type: "raft", region, from: 2, to: 1, message } },
      ];
      const storage = { tree: { staged, staging: staged, layers: [] } };
      const step = { world, machine: MACHINE, inputs, before: { storage } };
      const log = append(emptyLog(LogIndex(0), Term(0)), entriesWithIngestion(world) as never);
      const peers = [{ peer: 2, state: "snapshot", matched: index, pendingSnapshot }];
      const leader = { role: "leader", term, commit: 3, config: { id: 1 }, log, peers };
      checkInputIsHandled({ step, region, before: leader, after: leader } as never);
    });
  assert.is(waiting(1, 2), "none");
  for (const text of [waiting(2, 2), waiting(2, 3), waiting(1, 2, tables)])
    assert.match(text, "still waits for a snapshot");
});

test("only an erased PD may give an old timestamp, to a new client that never uses it", () => {
  const OLD = 5n << 18n;
  const judged = (erased: bigint | undefined, issuer: bigint, isNew: boolean, isUsed = false) => {
    const history = new History();
    const misuse = verdict((world) => {
      if (erased !== undefined) erasedPlacement(world).cluster = erased;
      history.foreignTimestamps = erasedPlacement(world).timestamps;
      const watch = watchIdentity(world, "client");
      const hear = (method: string, clusterId: bigint): void => {
        const timestamp = { physical: 5, logical: 1 };
        const response = { header: { clusterId }, region: {}, timestamp, count: 2 };
        watch.heard({ type: "reply", reply: { method, response } } as never);
      };
      if (!isNew) hear("GetRegion", 1n);
      hear("Tso", issuer);
      hear("GetRegion", 1n);
      if (isUsed) watch.askedStore({ method: "KvGet", request: { version: OLD } } as never);
    });
    for (const [start, ts] of [2n * OLD, OLD].entries())
      history.add({ type: "timestamp", what: "", ts, span: { start } as never });
    return judge(history, [], true) ?? misuse;
  };
  assert.is(judged(1n, 2n, true), "none");
  assert.match(judged(1n, 2n, true, true), "of cluster 2 in cluster 1");
  for (const text of [judged(undefined, 2n, true), judged(1n, 1n, true), judged(1n, 2n, false)])
    assert.match(text, "after another call had");
});

test("only conflicts on further keys allow more than 16 runs, and only by default", () => {
  const mostRuns = (keys: number, attempts?: number, isScan = false) => {
    const written = new Set(Array.from({ length: keys }, (_, i) => `key${i}`));
    const history = new History();
    history.claims.push({ keys: new Set([...written, "other"]) } as never);
    const claim = isScan
      ? { keys: new Set(), ranges: [(key: string) => key.startsWith("key")] }
      : { keys: written, ranges: [] };
    let runs = 0;
    while (mayRun(runs + 1, attempts, claim as never, history)) runs++;
    return runs;
  };
  assert.equal([mostRuns(0), mostRuns(1), mostRuns(3), mostRuns(200)], [16, 16, 18, 128]);
  assert.equal([mostRuns(3, 16), mostRuns(3, 2), mostRuns(3, undefined, true)], [16, 2, 18]);
});

test.run();
