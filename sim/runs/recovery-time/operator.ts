/**
 * An operator does whatever the check of redundancy approves, while links stay cut and a server
 * may have failed. Whatever took writes before a change must take them after it.
 */
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import { gatherEvidence } from "../../../client/core/redundancy.ts";
import { checkRedundancy } from "../../../engine/placement/admin/redundancy/check.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import type { Change, Layout } from "../../../engine/placement/admin/redundancy/types.ts";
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
import type { Machine, PlacementMachine, World } from "../../kernel/world.ts";
import { cut } from "../../network/network.ts";
import { callOf } from "../../workloads/calls.ts";
import { electionUs } from "./elections.ts";
import { ask, layoutOf, newestLeader, probesOf, settled } from "./operator-probes.ts";
import { precondition } from "../../checkers/preconditions.ts";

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
  // The test writes raw keys, and has no certificate.
  const mayWrite =
    world.authorize === undefined && !world.stores.some(({ config }) => config.region.raw.apiV2);
  if (!precondition(world, "operator", "anybody may write raw keys", mayWrite)) return;
  const tell = (text: string): void => narrateNow(world, "phase", text);
  injectFaults(world, random, tell);
  await runUntil(world, world.timeUs + between(random, 0, 3 * electionUs(world)));
  for (let i = 0; i < REQUESTS && world.checks.violation === undefined; i++) {
    const keys = [...placedReplicas(world).values()].map(([one]) => one!.replica.region.startKey);
    const all = [PLACEMENT, ...new Set(keys)];
    const failing = await unwritable(world, all);
    const leader = newestLeader(world);
    const layout = leader && layoutOf(leader.state!);
    precondition(world, "operator", "PD has a leader", layout !== undefined);
    if (leader === undefined || layout === undefined) return;
    const { text, change, perform } = drawRequest(world, random, leader.state!, layout);
    const evidence = await settled(world, gatherEvidence(change, layout, probesOf(world, leader)));
    if (evidence === undefined) return;
    const [objection] = checkRedundancy(change, layout, evidence).objections;
    tell(`the operator asks to ${text}: ${objection?.text ?? "approved"}`);
    if (objection !== undefined) continue;
    await perform(leader);
    await awaitWrites(
      world,
      all.filter((key) => !failing.includes(key)),
      text,
    );
  }
}

/** The injected faults last until the end of the run. */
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
          change: { type: "set_rules", rules, stores: layout.stores, isSetting: true },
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
