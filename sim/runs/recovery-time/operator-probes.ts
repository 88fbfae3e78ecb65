/** What `rutile ctl` asks the nodes before a change, as calls on the simulated network. */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { Probes } from "../../../client/core/redundancy.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import type { Findings, Layout } from "../../../engine/placement/admin/redundancy/types.ts";
import { findPeer } from "../../../engine/placement/catalog/peers.ts";
import { scan } from "../../../engine/placement/catalog/registry.ts";
import { membersOf, type PlacementState } from "../../../engine/placement/index.ts";
import type { PlacementReply } from "../../../engine/placement/types.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import { GetMembersRequest } from "../../../engine/protocol/gen/pdpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { schedule } from "../../kernel/event-queue.ts";
import { isOver, runUntil } from "../../kernel/loop.ts";
import { beginCall } from "../../kernel/transport.ts";
import type { Call, Machine, Outcome, PlacementMachine, World } from "../../kernel/world.ts";
import { electionUs } from "./elections.ts";
import type { RuleSet } from "../../../engine/placement/policy/rules.ts";

const POLL_US = 50_000;

/** A leader that is cut off may not have stepped down yet. */
export const newestLeader = ({ members }: World): PlacementMachine | undefined =>
  members
    .filter(({ status, state }) => status === "up" && state?.leadership?.ready === true)
    .sort((a, b) => b.state!.raft.term - a.state!.raft.term)[0];

/** The rules in force, unless the replication settings do not fit the stored rules. */
export function rulesOf(state: PlacementState): RuleSet | undefined {
  const rules = rulesInForce(state.catalog.policy.rules, settingsOf(state));
  return typeof rules === "string" ? undefined : rules;
}

export function layoutOf(state: PlacementState): Layout | undefined {
  const { stores, peers } = state.catalog;
  const rules = rulesOf(state);
  if (rules === undefined) return undefined;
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
  from: Pick<Machine, "node"> | undefined,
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

export async function ask(
  world: World,
  from: Pick<Machine, "node"> | undefined,
  to: Machine,
  request: Call["request"],
): Promise<TikvReply | PlacementReply | undefined> {
  const outcome = await call(world, from, to, request);
  return outcome.type === "reply" ? outcome.reply : undefined;
}

/** `node` is the operator's machine. */
export function probesOf(
  world: World,
  leader: PlacementMachine,
  node: number = world.clients[0]!.node,
): Probes {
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
        store &&
        (await ask(world, storeOf(via) ?? { node }, store, { method: "RawBatchGet", request }));
      return reply?.method === "RawBatchGet" ? reply.response : "no answer";
    },
    async members(names) {
      const goal = (leader.state?.raft.log.last ?? Infinity) + 1;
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
export async function settled<T>(world: World, work: Promise<T>): Promise<T | undefined> {
  let isDone = false;
  const result = work.finally(() => (isDone = true));
  const goesOn = (): boolean => !isDone && !isOver(world);
  while (goesOn()) {
    world.needsDrain = true;
    await runUntil(world, world.timeUs + POLL_US);
  }
  return isDone ? result : undefined;
}
