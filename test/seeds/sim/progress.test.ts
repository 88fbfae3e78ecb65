/** What the checks of repeated work and starvation reject, and which faults excuse it. */
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import { countWork, watchRepeatedWork } from "../../../sim/checkers/progress/repeated-work.ts";
import { watchStarvation } from "../../../sim/checkers/progress/starvation.ts";
import { checkSnapshotWork } from "../../../sim/checkers/resources/store-work.ts";
import { faultLog } from "../../../sim/cluster/fault-log.ts";
import { CALL_ENDED, STORE_STEPPED } from "../../../sim/kernel/events.ts";
import { emit } from "../../../sim/kernel/run-state.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";

const test = suite("sim/checkers: repeated work and starvation");

const world = await running({ ...THREE, buggify: false }, false);
const machine = world.stores[0]!;
const [replica] = machine.seen.values();

function verdict(times: number, act: (i: number) => void, fault?: object, own = world): string {
  world.checks.violation = undefined;
  faultLog(own).length = 0;
  if (fault) faultLog(own).push({ event: fault as never, fromUs: 0, toUs: Infinity });
  for (let i = 0; i < times; i++) act(i);
  return violation(world);
}

test("only progress or a fault of the servers that it needs excuses repeated work", () => {
  const work = (text: string, step: number) => (i: number) =>
    countWork(world, { kind: "piece", node: "n", text, progress: step * i, needs: [machine] });
  assert.is(verdict(6, work("a", 0)), "none");
  assert.match(verdict(7, work("b", 0)), "b 7 times");
  assert.is(verdict(20, work("c", 1)), "none");
  assert.is(verdict(20, work("d", 0), { type: "pause", machine: machine.name }), "none");
  assert.match(verdict(7, work("e", 0), { type: "pause", machine: "store 3" }), "e 7 times");
  const needing = (text: string, change: object) => () => {
    const needs = [{ ...machine, ...change }];
    countWork(world, { kind: "piece", node: "n", text, needs });
  };
  assert.is(verdict(20, needing("f", { status: "down" })), "none");
  assert.is(verdict(20, needing("g", { status: "paused" })), "none");
  assert.match(verdict(7, needing("h", { status: "down", starts: 0 })), "h 7 times");
  assert.match(verdict(7, needing("i", { status: "broken" })), "i 7 times");
  for (const change of [{ status: "down" }, { starts: 2, startedUs: world.timeUs }]) {
    const text = JSON.stringify(change);
    assert.is(verdict(20, needing(`crash ${text}`, change)), "none");
    assert.match(verdict(7, needing(text, { ...change, hasStoppedItself: true })), "7 times");
  }
  for (const failure of ["syncFailure", "spaceFailure"]) {
    const disk = { model: { ...machine.disk.model, [failure]: 1 } };
    assert.is(verdict(20, needing(failure, { disk })), "none");
  }
});

test("a cut link excuses repeated work only between its ends", () => {
  const network = { ...world.network, cuts: world.network.cuts.slice() };
  const own = { ...world, network };
  const [, second, third] = world.stores;
  network.cuts[machine.node * network.size + second!.node] = 1;
  const work = (text: string, other: typeof machine) => () =>
    countWork(own, { kind: "piece", node: "n", text, needs: [machine, other] });
  assert.is(verdict(20, work("cut", second!)), "none");
  assert.match(verdict(7, work("sound", third!)), "sound 7 times");
});

test("a piece may be repeated to a store that is lost, but not to one that runs", () => {
  const [, second, third] = world.stores;
  const send = (to: number | undefined, attempt: number) => () => {
    const message = { type: "snapshot_chunk", sequence: 1, attempt, to: 9 };
    const effects = [{ type: "send", to, message }];
    emit(own, STORE_STEPPED, { machine, effects, changes: [] } as never);
  };
  const lost = { ...third!, id: undefined, losses: [{ store: third!.id }] };
  const own = { ...world, stores: [machine, second, lost], moduleStates: new Map() } as never;
  watchRepeatedWork(own);
  assert.is(verdict(20, send(third!.id, 1), undefined, own), "none");
  assert.match(verdict(7, send(second!.id, 2), undefined, own), "7 times");
});

test("a transfer may end early only if its peer is removed", () => {
  const abandon = (to: number) => () => {
    const step = { world, machine, inputs: [{ type: "tick" }], nowMs: 0, after: machine.state };
    const before = { ...replica, outgoing: [{ to, sending: { attempt: 1, cutAt: 0 } }] };
    checkSnapshotWork(step as never, before as never, replica!);
  };
  assert.is(verdict(1, abandon(9999)), "none");
  assert.match(verdict(1, abandon(replica!.region.peers[0]!.id)), "abandons its snapshot");
});

test("a client may not resolve the same lock or use an outdated route for ever", () => {
  const calls =
    (response: object, isConcurrent: boolean, method = "KvResolveLock") =>
    () => {
      const request = { context: { regionId: 9 }, keys: [], startVersion: 5n };
      const id = isConcurrent ? 0 : world.nextCall++;
      const call = { id, from: 99, to: machine, request: { method, request } };
      emit(world, CALL_ENDED, call as never, { type: "reply", reply: { response } } as never);
    };
  assert.is(verdict(30, calls({}, true)), "none");
  assert.match(verdict(11, calls({}, false)), "resolves [] of 5");
  assert.match(verdict(17, calls({ regionError: { epochNotMatch: {} } }, false)), "is redirected");
  const redirect = { regionError: { epochNotMatch: {} } };
  const each = (i: number) => calls(redirect, false, `Method${i}`)();
  assert.is(verdict(30, each), "none", "calls of different methods are different work");
});

/** Half a minute of ticks, each with the state that `change` gives. */
function starved(change: (i: number) => object, fault?: object, tickUs = 500_000): string {
  const own = { ...world, moduleStates: new Map() };
  watchStarvation(own);
  const { config } = machine.state!;
  const idle = { ...machine.state!, config: { ...config, tickMs: 500, split: { checkMs: 0 } } };
  const step = { machine, inputs: [{ type: "tick" }], effects: [] };
  const tick = (i: number): void => {
    own.timeUs += tickUs;
    emit(own, STORE_STEPPED, { ...step, after: { ...idle, ...change(i) } } as never);
  };
  return verdict(60, tick, fault, own);
}

test("only a fault of its store's disk excuses a read that gets no slice", () => {
  const read = (step: number) => (i: number) => ({
    readPool: { tasks: [{ ticket: 7, slices: step * i }] },
  });
  assert.is(starved(read(1)), "none");
  assert.match(starved(read(0)), "runs no slice of read 7");
  assert.is(starved(read(0), undefined, 1000), "none", "early ticks are no long wait");
  assert.is(starved(read(0), { type: "hung_disk", machine: machine.name }), "none");
  assert.match(starved(read(0), { type: "hung_disk", machine: "store 3" }), "read 7");
});

test("a region may wait for a slot or a heartbeat, unless another one passes it repeatedly", () => {
  const { activity } = machine.state!.replicas;
  const atOnly = (_: number, at: number): number | object => at;
  const elections = [1, 2].map((region) => ({ region, reason: "election" }));
  const election = (id: number, at: number) => ({ ...elections[id - 1], at });
  const sameElection = (id: number, at: number) =>
    at === 0 ? elections[id - 1]! : election(id, at);
  /** The store replaces the entry of a wake-up whenever its reason recurs. */
  const wakeUp = (id: number, at: number) =>
    id === 1 ? { region: id, reason: "check" } : sameElection(id, at);
  /** Region 1 waits. Region 2 is served at each tick if `step` is 1. */
  const waiting = (step: number, fields: (at: number) => object, list?: string, entry = atOnly) =>
    starved((i) => {
      const of = (id: number) => ({ ...replica, region: { id }, ...fields((id - 1) * step * i) });
      const both = <T extends number | object>(value: (id: number) => T) =>
        idMap.set(idMap.set(idMap.empty<T>(), 1, value(1)), 2, value(2));
      const lists = list && { [list]: both((id) => entry(id, (id - 1) * step * i)) };
      return {
        replicas: { byId: both(of), activity: { ...activity, awake: idMap.empty(), ...lists } },
      };
    });
  const leading = (reportedAt: number) => ({ raft: { role: "leader" }, reportedAt });
  for (const [text, fields, list, entry] of [
    ["makes no snapshot of region 1", (since: number) => ({ outgoing: [{ since }] })],
    ["lets region 1 wait", () => ({}), "queued", sameElection],
    ["lets region 1 wait", () => ({}), "queued", wakeUp],
    ["no heartbeat of region 1", leading, "awake"],
  ] as const) {
    assert.is(waiting(0, fields, list, entry), "none");
    assert.match(waiting(1, fields, list, entry), text);
  }
});

test.run();
