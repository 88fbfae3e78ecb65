/** Shows each internal check a falsified step of a healthy leader. */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { LogIndex, RegionId, StoreId, Term, Ticket } from "../../../engine/base/ids.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { acquire } from "../../../engine/concurrency/latches.ts";
import { Context, RawGetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { epochNotMatch, notLeader, regionErrorReply } from "../../../engine/region/errors.ts";
import type { RegionError } from "../../../engine/region/errors.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreMessage } from "../../../engine/region/types.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { INTERNAL_CHECKS, type InternalCheck } from "../../../sim/checkers/internal-checks.ts";
import { observePlacement, observeStore } from "../../../sim/checkers/published/observe.ts";
import { checkStoreMessage } from "../../../sim/checkers/published/regions.ts";
import type { StoreStep } from "../../../sim/checkers/published-step.ts";
import { checkPdCall, checkSnapshotWork } from "../../../sim/checkers/resources/store-work.ts";
import { awaitRelease } from "../../../sim/liveness/leaks.ts";
import { MEDIAN } from "../../../sim/base/random.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { publishedOf } from "../../../sim/checkers/published-state.ts";

const test = suite("sim/checkers: internal checks");

const world = await running(THREE, false);
const machine = world.stores.find((store) => replicasOf(store)[0]?.raft.role === "leader")!;
const healthy = machine.state!;
const replica = replicasOf(machine)[0]!;
const { raft } = replica;
const { timestamps, locks } = healthy;
const region = RegionId(replica.region.id);

interface Forgery {
  readonly raft?: Partial<RaftState>;
  readonly replica?: Partial<Replica>;
  readonly state?: Partial<StoreState>;
  readonly message?: StoreMessage;
}

/** The check that fails in a step with an audit. */
function checkOf({ message, ...forged }: Forgery): string | undefined {
  world.checks.violation = undefined;
  publishedOf(world).processes.get(machine)!.auditedMs = 0;
  const changed = { ...replica, raft: { ...raft, ...forged.raft }, ...forged.replica };
  const byId = idMap.set(healthy.replicas.byId, region, changed);
  const state = { ...healthy, replicas: { ...healthy.replicas, byId }, ...forged.state };
  const effects = message === undefined ? [] : [{ type: "send", to: StoreId(9), message } as const];
  observeStore(world, {
    machine,
    before: healthy,
    after: state,
    inputs: [{ type: "tick" }],
    effects,
    changes: [[replica, changed]],
  });
  return violatedCheck();
}

const violatedCheck = (): string | undefined => world.checks.violation?.check;

const FORGERIES: readonly (readonly [InternalCheck, string, Forgery])[] = [
  [
    "Raft progress",
    "a match index without an acknowledgement",
    { raft: { peers: raft.peers.map((peer) => ({ ...peer, matched: LogIndex(999) })) } },
  ],
  [
    "votes",
    "a leader without votes",
    { raft: { term: Term(raft.term + 1), termStart: LogIndex(raft.log.last + 1) } },
  ],
  ["read index", "an unconfirmed round", { raft: { reads: { ...raft.reads, round: 999 } } }],
  [
    "leader transfers",
    "a transfer without a reason",
    { raft: { transfer: { to: raft.peers[0]!.peer, fencedMs: 0 } } },
  ],
  [
    "leader transfers",
    "a transfer for a read that is only slow",
    {
      raft: { transfer: { to: raft.peers[0]!.peer, fencedMs: 0 } },
      state: {
        waiters: { ...healthy.waiters, inFlight: 1 },
        load: {
          ...healthy.load,
          health: { ...healthy.load.health, read: { ticket: Ticket(1), ms: 100, isHung: true } },
        },
      },
    },
  ],
  ["durable indexes", "an index that the disk lacks", { raft: { durable: LogIndex(999) } }],
  ["durable indexes", "an index that the manifest lacks", { replica: { flushed: LogIndex(999) } }],
  [
    "region epochs",
    "another range at one version",
    { replica: { region: { ...replica.region, endKey: "x" as Key } } },
  ],
  [
    "store reports",
    "hibernation before apply",
    {
      message: {
        type: "hibernate_request",
        ts: Timestamp(0n),
        regions: [{ region, term: raft.term, index: LogIndex(999) }],
      },
    },
  ],
  [
    "resolved ts",
    "a future timestamp",
    {
      message: {
        type: "safe_timestamps",
        regions: [{ region, version: 1, index: replica.applied, ts: Timestamp(1n << 62n) }],
      },
    },
  ],
  [
    "resolved ts",
    "an entry that is not applied",
    {
      message: {
        type: "safe_timestamps",
        regions: [
          {
            region,
            version: replica.region.regionEpoch!.version,
            index: LogIndex(999),
            ts: Timestamp(1n),
          },
        ],
      },
    },
  ],
  [
    "max_ts",
    "a decrease",
    {
      state: {
        timestamps: {
          ...timestamps,
          concurrency: { ...timestamps.concurrency, maxTs: Timestamp(1n) },
        },
      },
    },
  ],
  [
    "GC bounds",
    "a safe point that PD lacks",
    { state: { gc: { ...healthy.gc, safePoint: Timestamp(5n) } } },
  ],
  [
    "stalled work",
    "a read without a round",
    {
      raft: {
        reads: {
          ...raft.reads,
          waiting: [{ from: raft.config.id, ticket: Ticket(1), note: new Uint8Array() }],
        },
      },
    },
  ],
  [
    "redundant work",
    "a snapshot for a silent peer",
    { raft: { peers: raft.peers.map((peer) => ({ ...peer, state: "snapshot", heardMs: 0 })) } },
  ],
  [
    "accounting",
    "a latch without a command",
    {
      state: {
        locks: {
          ...locks,
          latches: acquire(locks.latches, Ticket(1), ["k" as Key]).latches,
        },
      },
    },
  ],
  [
    "memory bounds",
    "a log that is never flushed",
    { state: { disk: { ...healthy.disk, loggedBytes: 1 << 30 } } },
  ],
];

for (const [check, title, forgery] of FORGERIES) {
  test(`${check} rejects ${title}`, () => {
    assert.is(checkOf({}), undefined, violation(world));
    assert.is(checkOf(forgery), check, violation(world));
  });
}

test("store reports judges a claim to be idle by the peer that the step has replaced", () => {
  const checkOfClaim = (index: number, peer: number): string | undefined => {
    world.checks.violation = undefined;
    const empty = { ...replica, peer: { ...replica.peer, id: peer }, applied: LogIndex(0) };
    const byId = idMap.set(healthy.replicas.byId, region, empty);
    const after = { ...healthy, replicas: { ...healthy.replicas, byId } };
    const regions = [{ region, term: raft.term, index: LogIndex(index) }];
    const message = { type: "hibernate_request", ts: Timestamp(0n), regions } as const;
    checkStoreMessage({ world, machine, before: healthy, after } as StoreStep, message);
    return violatedCheck();
  };
  assert.is(checkOfClaim(replica.applied, 999), undefined);
  assert.is(checkOfClaim(raft.log.last + 1, 999), "store reports");
  assert.is(checkOfClaim(replica.applied, replica.peer.id), "store reports");
});

test("a timeout may be overdue at one audit, but not at two", () => {
  const late = { raft: { heartbeatAtMs: 1 } };
  assert.equal([checkOf(late), checkOf(late)], [undefined, "deadlines"]);
});

test("region errors rejects NotLeader from a leader, and accepts an outdated epoch", () => {
  const checkOfReply = (version: number, error: RegionError, after = healthy) => {
    world.checks.violation = undefined;
    const context = Context.make({ regionId: region, regionEpoch: { confVer: 1, version } });
    const call = { method: "RawGet", request: RawGetRequest.make({ context }) } as const;
    const ticket = Ticket(1);
    const effects = [{ type: "reply", ticket, reply: regionErrorReply("RawGet", error) } as const];
    const inputs = [{ type: "request", ticket, call } as const];
    observeStore(world, { machine, before: healthy, after, inputs, effects, changes: [] });
    return violatedCheck();
  };
  const { version } = replica.region.regionEpoch!;
  assert.is(checkOfReply(version, notLeader(region, undefined)), "region errors");
  const failure = { reason: "io_error", file: "log" } as const;
  const failed = { ...healthy, disk: { ...healthy.disk, failure } };
  assert.is(checkOfReply(version, notLeader(region, undefined), failed), undefined);
  assert.is(checkOfReply(version, notLeader(region, replica.peer), failed), "region errors");
  assert.is(checkOfReply(version, epochNotMatch([])), "region errors");
  assert.is(checkOfReply(version + 1, epochNotMatch([])), undefined);
});

test("redundant work accepts the PD call of a leader that steps down in the same tick", () => {
  const ticket = Ticket(1);
  const nowMs = healthy.resolver.askedAt + healthy.config.resolveMs + 1;
  const call = { ticket, at: nowMs, purpose: { type: "resolved_timestamp" } } as const;
  const { pd, replicas } = healthy;
  const calls = { ...pd.calls, byTicket: idMap.set(pd.calls.byTicket, ticket, call) };
  let { byId } = replicas;
  for (const one of idMap.values(byId))
    byId = idMap.set(byId, one.region.id, { ...one, raft: { ...one.raft, role: "follower" } });
  const after = { ...healthy, pd: { ...pd, calls }, replicas: { ...replicas, byId } };
  const record = publishedOf(world).processes.get(machine)!;
  const checkOfTick = (before: StoreState): string | undefined => {
    world.checks.violation = undefined;
    const inputs = [{ type: "tick" } as const];
    checkPdCall({ world, machine, record, nowMs, before, after, inputs, effects: [] }, ticket);
    return violatedCheck();
  };
  assert.is(checkOfTick(healthy), undefined);
  assert.is(checkOfTick({ ...healthy, replicas: after.replicas }), "redundant work");
});

test("redundant work rejects an early repetition of a piece, but not a piece that had waited", () => {
  const record = publishedOf(world).processes.get(machine)!;
  const { chunkRetryMs } = healthy.config.region;
  const sending = (next: number, sentAt: number) =>
    ({
      ...replica,
      outgoing: [{ to: 9, sending: { attempt: 1, sequence: 4, next, cutAt: 0, sentAt } }],
    }) as unknown as Replica;
  const checkOfTick = (from: number, to: number, nowMs: number) => {
    world.checks.violation = undefined;
    const inputs = [{ type: "tick" } as const];
    const states = { before: healthy, after: healthy };
    const step = { world, machine, record, nowMs, ...states, inputs, effects: [] };
    checkSnapshotWork(step, sending(from, 0), sending(to, nowMs));
    return violatedCheck();
  };
  assert.is(checkOfTick(4, 5, chunkRetryMs), undefined);
  assert.is(checkOfTick(5, 5, chunkRetryMs + 1), undefined);
  for (const [from, to] of [
    [5, 5],
    [8, 5],
    [5, 6],
    [4, 4],
  ] as const)
    assert.is(checkOfTick(from, to, chunkRetryMs), "redundant work");
});

test("allocator bounds rejects a lower id bound", () => {
  world.checks.violation = undefined;
  const member = world.members[0]!;
  const before = member.state!;
  const state = { ...before, catalog: { ...before.catalog, nextId: 1 } };
  observePlacement(world, { machine: member, before, after: state, inputs: [], effects: [] });
  assert.is(violatedCheck(), "allocator bounds");
});

test("an idle cluster has no leak until a file has no owner", async () => {
  const idle = await running(
    { ...THREE, cluster: { stores: [1], members: [1], replicas: [1] } },
    false,
  );
  await awaitRelease(idle);
  assert.is(violation(idle), "none");
  idle.stores[0]!.disk.perform({ type: "create", file: tableFile(999) }, MEDIAN);
  await awaitRelease(idle);
  assert.match(violation(idle), `still has the orphan file ${tableFile(999)}`);
});

test("the documentation lists every internal check", () => {
  const page = readFileSync(new URL("../../../../sim/checkers/README.md", import.meta.url), "utf8");
  assert.equal(
    INTERNAL_CHECKS.filter(
      (check) => !page.includes(`| ${check}`) && !page.includes(`\`${check}\``),
    ),
    [],
  );
});

test.run();
