import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Branch } from "../../../../web/live/branch.ts";
import { Engine } from "../../../../web/live/engine.ts";
import type { Now } from "../../../../web/live/live.ts";
import type { WorkerRequest } from "../../../../web/live/messages.ts";
import { takeWorkerRequest } from "../../../../web/live/requests.ts";
import type { NamedLink } from "../../../../sim/cluster/targets.ts";
import { ROLES } from "../../../../sim/runs/timeline/timeline.ts";
import type { UserAction } from "../../../../sim/frontends/live/user-action.ts";
import { FIRST_PLAN } from "../../../../sim/frontends/live/play.ts";
import { suite } from "../../../harness.ts";

const test = suite("the two ends of the live page");

interface Ends {
  readonly engine: Engine;
  readonly branch: () => Branch;
  /** Grants what was wished for, as the worker does, and tells the page how things stand. */
  readonly settle: () => Promise<Now>;
}

/** Both ends in one thread. */
function ends(): Ends {
  const workerRequests: WorkerRequest[] = [];
  const engine = new Engine((workerRequest) => workerRequests.push(workerRequest), 1);
  const begun = { branch: 0, play: { cluster: FIRST_PLAN, actions: [] }, untilUs: 0 };
  const last = { perSecond: 1, view: { us: 1_000_000 } };
  let branch = new Branch({ ...begun, running: false }, last, () => drain());
  const grant = async (workerRequest: WorkerRequest): Promise<void> => {
    if (workerRequest.type === "begin") {
      branch = new Branch(workerRequest, branch, () => drain());
      while (branch.isReplaying) await branch.drive(() => 0);
    } else if (workerRequest.type === "act") {
      await branch.act(workerRequest.deed);
    } else if (workerRequest.type === "step") {
      await branch.step();
    }
  };
  return {
    engine,
    branch: () => branch,
    async settle() {
      for (
        let workerRequest = workerRequests.shift();
        workerRequest !== undefined;
        workerRequest = workerRequests.shift()
      )
        await grant(workerRequest);
      engine.take(branch.toUpdate(true));
      const now = engine.now();
      if (now === undefined) throw new Error("nothing was told");
      return now;
    },
  };
}

const cut = (to: string): UserAction => ({ type: "cut", links: [["store 1", to]] });

test("another deed a moment earlier takes the place of the one that was there", async () => {
  const { engine, settle } = ends();
  const cluster = { ...FIRST_PLAN, clients: 0 };
  engine.begin({ cluster, actions: [] }, 2_000_000, false);
  await settle();
  engine.deed(cut("store 2"));
  assert.equal([...(await settle()).activeFaults.cuts], ["store 1>store 2"]);
  // Nothing happens in between: both deeds come after equally many events.
  engine.goTo(engine.atUs - 1000);
  engine.deed(cut("store 3"));
  assert.equal([...(await settle()).activeFaults.cuts], ["store 1>store 3"]);
});

test("where nothing is left to happen, a step does nothing", async () => {
  const { engine, branch, settle } = ends();
  const cluster = { seed: 1, stores: 1, members: 1, clients: 0, network: 0 };
  engine.begin({ cluster, actions: [] }, 1_500_000, false);
  for (const machine of ["store 1", "pd 1"]) engine.deed({ type: "crash", machine, power: false });
  await settle();
  for (let i = 0; i < 200; i++) await branch().step();
  const { atUs, events } = await settle();
  await branch().step();
  const then = await settle();
  assert.ok(Number.isFinite(atUs));
  assert.equal([then.atUs, then.events], [atUs, events]);
});

test("waiting for a replay does not block other commands", () => {
  const act: WorkerRequest = { type: "act", deed: cut("store 2") };
  const speed: WorkerRequest = { type: "speed", perSecond: 2 };
  const play = { cluster: FIRST_PLAN, actions: [] };
  const begin: WorkerRequest = { type: "begin", branch: 2, play, untilUs: 0, running: true };
  const workerRequests: WorkerRequest[] = [act, speed, act];
  assert.is(takeWorkerRequest(workerRequests, true), speed);
  assert.is(takeWorkerRequest(workerRequests, true), undefined);
  assert.equal(workerRequests, [act, act]);
  assert.is(takeWorkerRequest(workerRequests, false), act);
  // Deeds are for the branch in which they were wished for.
  workerRequests.push(begin, act);
  assert.is(takeWorkerRequest(workerRequests, true), begin);
  assert.equal(workerRequests, [act]);
});

test("a branch that is left while it is played again is kept as a whole", async () => {
  const { engine, settle } = ends();
  engine.begin({ cluster: FIRST_PLAN, actions: [] }, 1_500_000, false);
  await settle();
  engine.deed(cut("store 2"));
  const { actions } = await settle();
  engine.begin({ cluster: FIRST_PLAN, actions }, 9_000_000, false);
  engine.begin({ cluster: FIRST_PLAN, actions: [] }, 1_500_000, false);
  const { branches } = await settle();
  assert.equal(
    branches.map(({ play, untilUs }) => [play.actions.length, untilUs]),
    [[1, 9_000_000]],
  );
});

test("nothing is done where a violation has ended the run, but a moment before it there is", async () => {
  const { engine, settle } = ends();
  engine.begin({ cluster: FIRST_PLAN, actions: [] }, 2_000_000, false);
  const { nodes, states } = (await settle()).timeline;
  const leader = states.node[states.role.lastIndexOf(ROLES.indexOf("leader"))] ?? -1;
  const names = nodes.map(({ name }) => name);
  const machine = names[leader] ?? "";
  const others = names.filter((name) => name !== machine);
  const links = others.flatMap((name): NamedLink[] => [
    [machine, name],
    [name, machine],
  ]);
  engine.deed({ type: "clock_drift", machine, millionths: -800_000 });
  engine.deed({ type: "cut", links });
  await settle();
  engine.begin(engine.play(), 9_000_000, false);
  const { timeline, branch } = await settle();
  assert.is(timeline.violation?.check, "disjoint leases");
  assert.is(engine.deed({ type: "heal" }), "over");
  engine.goTo(timeline.endUs);
  assert.is(engine.deed({ type: "heal" }), "over");
  assert.is((await settle()).branch, branch);
  engine.goTo(timeline.endUs - 1000);
  assert.is(engine.deed({ type: "heal" }), "begun");
  assert.is(engine.deed({ type: "heal" }), "done", "while that is played again");
  assert.is((await settle()).timeline.violation, undefined);
});

test.run();
