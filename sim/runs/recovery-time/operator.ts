/**
 * An operator does whatever the check of redundancy approves, while links stay cut and a server
 * may have failed. Whatever took writes before a change must take them after it.
 */
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import { gatherEvidence, type Probes } from "../../../engine/client/redundancy.ts";
import { checkRedundancy } from "../../../engine/placement/admin/redundancy/check.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import type { Change, Findings, Layout } from "../../../engine/placement/admin/redundancy/types.ts";
import { membersOf, type PlacementState } from "../../../engine/placement/index.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import { StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { between, chance, pick, type Random, sample } from "../../base/random.ts";
import { narrateNow, seconds } from "../../base/trace/trace.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { order } from "../../cluster/admin.ts";
import { contextOf, placedReplicas } from "../../cluster/replicas.ts";
import { isAlive } from "../../kernel/inbox.ts";
import { isOver, runUntil } from "../../kernel/loop.ts";
import { crash, pause } from "../../kernel/machines/process.ts";
import type { Call, Machine, Outcome, PlacementMachine, World } from "../../kernel/world.ts";
import { cut } from "../../network/network.ts";
import { callOf } from "../../workloads/calls.ts";
import { electionUs } from "./elections.ts";
import { findPeer } from "../../../engine/placement/catalog/peers.ts";
import { scan } from "../../../engine/placement/catalog/registry.ts";
import type { PlacementReply } from "../../../engine/placement/types.ts";
import { GetMembersRequest } from "../../../engine/protocol/gen/pdpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { schedule } from "../../kernel/event-queue.ts";
import { beginCall } from "../../kernel/transport.ts";

const CHECK = checkName("approved changes");
const REQUESTS = 4;
/** In election timeouts: how long the operator waits for moves, and then for writes. */
const MOVE_TIMEOUTS = 10;
const WRITE_TIMEOUTS = 30;
/** Stands for the placement driver among the keys that take writes. */
const PLACEMENT = undefined;

interface Request {
  readonly text: string;
  readonly change: Change;
  readonly perform: (leader: PlacementMachine) => Promise<void> | void;
}

export async function testOperator(world: World, random: Random): Promise<void> {
  // Its writes are raw, and it has no certificate.
  if (world.authorize !== undefined || world.stores.some(({ config }) => config.region.raw.apiV2))
    return;
  const tell = (text: string): void => narrateNow(world, "phase", text);
  injectFaults(world, random, tell);
  await runUntil(world, world.timeUs + between(random, 0, 3 * electionUs(world)));
  for (let i = 0; i < REQUESTS && world.checks.violation === undefined; i++) {
    const keys = [...placedReplicas(world).values()].map(([one]) => one!.replica.region.startKey);
    const all = [PLACEMENT, ...new Set(keys)];
    const failing = await unwritable(world, all);
    const leader = newestLeader(world);
    const layout = leader && layoutOf(leader.state!);
    if (leader === undefined || layout === undefined) return;
    const { text, change, perform } = drawRequest(world, random, leader.state!, layout);
    const evidence = await settled(world, gatherEvidence(change, layout, probesOf(world, leader)));
    if (evidence === undefined) return;
    const [objection] = checkRedundancy(change, layout, evidence).objections;
    tell(`the operator asks to ${text}: ${objection?.text ?? "approved"}`);
    if (objection !== undefined) continue;
    await perform(leader);
    const writable = all.filter((key) => !failing.includes(key));
    await awaitWrites(world, writable, text);
  }
}

/** They last until the end of the run. */
function injectFaults(world: World, random: Random, tell: (text: string) => void): void {
  for (const machines of [world.stores, world.members] as (readonly Machine[])[]) {
    for (let n = machines.length < 2 ? 0 : between(random, 0, machines.length - 2); n > 0; n--) {
      const [a, b] = sample(random, machines, 2) as [Machine, Machine];
      const isMutual = chance(random, 500_000);
      cut(world.network, [[a.node, b.node]]);
      if (isMutual) cut(world.network, [[b.node, a.node]]);
      tell(`${a.name} cannot send to ${b.name}${isMutual ? ", nor receive from it" : ""}`);
    }
  }
  if (!chance(random, 400_000)) return;
  const [machine, isPaused] = [pick(random, world.servers), chance(random, 500_000)];
  tell(`${machine.name} ${isPaused ? "is paused" : "loses power"}`);
  if (isPaused) pause(machine);
  else crash(world, machine, "power");
}

function drawRequest(world: World, random: Random, state: PlacementState, layout: Layout): Request {
  const [store, member] = [pick(random, world.stores), pick(random, world.members)];
  const name = membersOf(state).find(({ id }) => id === member.id)?.name ?? member.name;
  const stop = (machine: Machine): void => {
    if (isAlive(machine)) crash(world, machine, "process");
  };
  const awaitMoves = (): Promise<void> =>
    runUntil(world, world.timeUs + MOVE_TIMEOUTS * electionUs(world));
  const settings = { "max-replicas": between(random, 1, 5) };
  const rules = rulesInForce(state.catalog.policy.rules, { ...settingsOf(state), ...settings });
  const stopStore: Request = {
    text: `stop ${store.name}`,
    change: { type: "stop", stores: [store.id], members: [] },
    perform: () => stop(store),
  };
  const isLost = !isAlive(store);
  return pick<Request>(random, [
    stopStore,
    stopStore,
    {
      text: `stop ${member.name}`,
      change: { type: "stop", stores: [], members: [name] },
      perform: () => stop(member),
    },
    {
      text: `remove ${store.name}`,
      change: { type: "remove_stores", stores: [store.id], isLost },
      async perform(leader) {
        const removal = { store: store.id, state: "offline", destroyed: isLost } as const;
        order(world, leader, { type: "set_store_state", ...removal });
        await awaitMoves();
        const known = newestLeader(world)?.state?.catalog.stores.find(({ id }) => id === store.id);
        if (known?.state === StoreState.Tombstone) stop(store);
      },
    },
    {
      text: `remove ${member.name}`,
      change: { type: "remove_member", member: name },
      async perform(leader) {
        order(world, leader, { type: "remove_member", member: member.id, running: true });
        await awaitMoves();
        const after = newestLeader(world)?.state;
        if (after && membersOf(after).every(({ id }) => id !== member.id)) stop(member);
      },
    },
    typeof rules === "string"
      ? stopStore
      : {
          text: `set max-replicas to ${settings["max-replicas"]}`,
          change: { type: "set_rules", rules, stores: layout.stores },
          perform(leader) {
            const changes = [{ type: "set_settings", settings }] as const;
            order(world, leader, { type: "change_policy", changes });
            return awaitMoves();
          },
        },
  ]);
}

async function awaitWrites(
  world: World,
  keys: readonly (Key | undefined)[],
  change: string,
): Promise<void> {
  const fromUs = world.timeUs;
  // Messages of a stopped server may still be on their way.
  await runUntil(world, fromUs + electionUs(world));
  let left = keys;
  while (left.length > 0 && world.timeUs - fromUs < WRITE_TIMEOUTS * electionUs(world)) {
    if (isOver(world)) return;
    left = await unwritable(world, left);
  }
  if (left.length === 0) return passed(world, CHECK);
  const group = left[0] === PLACEMENT ? 0 : replicasAt(world, left[0])[0]?.replica.region.id;
  const name = group === 0 ? "the placement driver" : "a region";
  const took = seconds(world.timeUs - fromUs);
  const text = `${name} takes no writes for ${took}, after the check has approved to ${change}`;
  violated(world, CHECK, text, group === undefined ? {} : { group });
}

const replicasAt = (world: World, key: Key) =>
  [...placedReplicas(world).values()]
    .flat()
    .filter(({ replica: { region } }) => inRange(key, region.startKey, region.endKey))
    .sort(
      (a, b) =>
        Number(b.replica.raft.role === "leader") - Number(a.replica.raft.role === "leader") ||
        b.replica.raft.term - a.replica.raft.term,
    );

/** Tries each once. The placement driver writes by itself, for the window of its timestamps. */
async function unwritable(
  world: World,
  keys: readonly (Key | undefined)[],
): Promise<readonly (Key | undefined)[]> {
  const lastIndex = (): number =>
    Math.max(0, ...world.members.map(({ state }) => state?.raft.commit ?? 0));
  const before = lastIndex();
  const write = async (key: Key): Promise<boolean> => {
    // Each replica is asked, because a request wakes a hibernating follower.
    const outcomes = replicasAt(world, key).map(({ machine, replica: { region, peer } }) => {
      const call = callOf("RawDelete", contextOf(region, peer), { key: `${key}\0` as Key });
      return ask(world, undefined, machine, call);
    });
    return (await Promise.all(outcomes)).some(
      (reply) => reply?.method === "RawDelete" && reply.response.regionError === undefined,
    );
  };
  const written = Promise.all(keys.map(async (key) => key !== PLACEMENT && write(key)));
  await runUntil(world, world.timeUs + electionUs(world));
  const results = (await settled(world, written)) ?? [];
  return keys.filter((key, i) => (key === PLACEMENT ? lastIndex() <= before : !results[i]));
}

// What `rutile ctl` asks the nodes before a change, as calls on the simulated network.

const POLL_US = 50_000;

/** A leader that is cut off may not have stepped down yet. */
const newestLeader = ({ members }: World): PlacementMachine | undefined =>
  members
    .filter(({ status, state }) => status === "up" && state?.leadership?.ready === true)
    .sort((a, b) => b.state!.raft.term - a.state!.raft.term)[0];

function layoutOf(state: PlacementState): Layout | undefined {
  const { stores, peers, policy } = state.catalog;
  const rules = rulesInForce(policy.rules, settingsOf(state));
  if (typeof rules === "string") return undefined;
  const regions = scan(state.leadership!.registry, EMPTY_KEY, EMPTY_KEY, Infinity);
  return {
    stores,
    rules,
    regions: regions.map(({ region, leader }) => ({ region, isReported: leader !== undefined })),
    members: membersOf(state).map(({ id, name }) => ({
      name,
      isLearner: findPeer(peers, id)?.role === "learner",
    })),
    room: new Map(),
    sizes: new Map(),
  };
}

/** From a server, or else from the operator's machine. */
function call(
  world: World,
  from: Machine | undefined,
  to: Machine,
  request: Call["request"],
): Promise<Outcome> {
  return new Promise<Outcome>((resolve) => {
    const answered = (outcome: Outcome): void => {
      world.needsDrain = true;
      resolve(outcome);
    };
    const { node } = from ?? world.clients[0]!;
    beginCall(world, node, to, request, electionUs(world), { type: "callback", answered });
  });
}

async function ask(
  world: World,
  from: Machine | undefined,
  to: Machine,
  request: Call["request"],
): Promise<TikvReply | PlacementReply | undefined> {
  const outcome = await call(world, from, to, request);
  return outcome.type === "reply" ? outcome.reply : undefined;
}

function probesOf(world: World, leader: PlacementMachine): Probes {
  const { catalog } = leader.state!;
  const known = membersOf(leader.state!);
  const storeOf = (id: number | undefined) => world.stores.find((store) => store.id === id);
  const memberOf = (name: string): PlacementMachine =>
    world.members.find(({ id }) => known.some((one) => one.id === id && one.name === name))!;
  const each = async (
    names: readonly string[],
    problemOf: (member: PlacementMachine) => Promise<string | undefined> | string | undefined,
  ): Promise<Findings<string>> =>
    new Map(
      await Promise.all(names.map(async (one) => [one, await problemOf(memberOf(one))] as const)),
    );
  return {
    clusterId: () => Promise.resolve(catalog.clusterId ?? 0n),
    store(id) {
      const isServing = storeOf(id)?.status === "up";
      return Promise.resolve({ isServing, problem: isServing ? undefined : "does not serve" });
    },
    async read(to, request, via) {
      const store = storeOf(to);
      const reply =
        store && (await ask(world, storeOf(via), store, { method: "RawBatchGet", request }));
      return reply?.method === "RawBatchGet" ? reply.response : "no answer";
    },
    async members(names) {
      const goal = leader.state!.raft.log.last + 1;
      await new Promise<void>((resolve) => {
        const run = (): void => {
          world.needsDrain = true;
          resolve();
        };
        const atUs = world.timeUs + 1000 * leader.config.windowMs + electionUs(world);
        schedule(world.queue, atUs, { type: "action", name: "operator", run });
      });
      return each(names, ({ status, state }) =>
        status === "up" && state!.raft.applied >= goal ? undefined : "is behind or down",
      );
    },
    memberLinks: (from, to) =>
      each(to, async (member) => {
        const request = { method: "GetMembers", request: GetMembersRequest.make() } as const;
        const { type } = await call(world, memberOf(from), member, request);
        return type === "lost" ? "no answer" : undefined;
      }),
  };
}

/** Runs the world until `work` is done. Undefined if the run ends first. */
async function settled<T>(world: World, work: Promise<T>): Promise<T | undefined> {
  let isDone = false;
  const result = work.finally(() => (isDone = true));
  const goesOn = (): boolean => !isDone && !isOver(world);
  while (goesOn()) {
    world.needsDrain = true;
    await runUntil(world, world.timeUs + POLL_US);
  }
  return isDone ? result : undefined;
}
