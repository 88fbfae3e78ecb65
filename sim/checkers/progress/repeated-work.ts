/**
 * Work is not repeated again and again without progress, unless a fault is near. A retry that
 * succeeds in the end hides such a loop from clients and from the checks after the faults.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import { byId } from "../../../engine/placement/catalog/registry.ts";
import { lastOperator } from "../../../engine/placement/schedule/operators/controller.ts";
import { describeStep } from "../../../engine/placement/schedule/operators/operator.ts";
import type { ResolveLockResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isPiece } from "../../../engine/region/transfer.ts";
import {
  CALL_ENDED,
  PLACEMENT_STEPPED,
  type PlacementTransition,
  STORE_STEPPED,
  type StoreTransition,
} from "../../kernel/events.ts";
import { on, perRun } from "../../kernel/run-state.ts";
import type { Call, Machine, Outcome, World } from "../../kernel/world.ts";
import { show } from "../protocol/match.ts";
import { passed, skipped, violated } from "../verdict.ts";
import { hasFault, watchLinks } from "./nearby-faults.ts";

/** A fault excuses work for so long after its end. */
const AFTER_FAULT_US = 2_000_000;

/** How often each kind of work may be done without progress. */
const MOST = { piece: 6, snapshot: 6, operator: 6, resolution: 10, call: 16 };

interface Work {
  readonly kind: keyof typeof MOST;
  readonly node: string;
  /** What the node does. The same text means the same work. */
  readonly text: string;
  /** The count starts again when this changes. */
  readonly progress?: number | undefined;
  /** The servers at which a fault can make it fail. */
  readonly needs: readonly Machine[];
}

const counts = perRun(() => new Map<string, { times: number; atUs: number; progress: unknown }>());

export function countWork(world: World, { kind, node, text, progress, needs }: Work): void {
  const name = `${node} ${text}`;
  const last = counts(world).get(name);
  const isRepeat = last !== undefined && last.progress === progress;
  const isExcused = isRepeat && hasFault(world, needs, Math.max(0, last.atUs - AFTER_FAULT_US));
  const times = isRepeat && !isExcused ? last.times + 1 : 1;
  counts(world).set(name, { times, atUs: world.timeUs, progress });
  if (isExcused) skipped(world, "repeated work", "a fault is near");
  else if (times <= MOST[kind]) passed(world, "repeated work");
  else {
    const problem = `${name} ${times} times, without progress and without a fault`;
    violated(world, "repeated work", problem, { nodes: [node] });
  }
}

export function watchRepeatedWork(world: World): void {
  watchLinks(world);
  on(world, STORE_STEPPED, onStoreStep);
  on(world, PLACEMENT_STEPPED, onPlacementStep);
  on(world, CALL_ENDED, onCallEnded);
}

function onStoreStep(world: World, { machine, effects, changes }: StoreTransition): void {
  const node = machine.name;
  for (const effect of effects) {
    if (effect.type !== "send" || !isPiece(effect.message)) continue;
    const piece = effect.message;
    // The first piece asks for room, which other transfers may occupy.
    if (piece.sequence === 0) continue;
    const needs = [machine, ...receiversOf(world, effect.to)];
    const transfer =
      piece.type === "snapshot_chunk" ? `snapshot ${piece.attempt}` : `ingestion ${piece.id}`;
    const text = `sends piece ${piece.sequence} of ${transfer} to peer ${piece.to}`;
    countWork(world, { kind: "piece", node, text, needs });
  }
  for (const [before, { region, raft, outgoing }] of changes) {
    if (before === undefined || outgoing === before.outgoing) continue;
    for (const { to, sending } of outgoing) {
      if (sending === undefined) continue;
      if (before.outgoing.some((old) => old.to === to && old.sending?.attempt === sending.attempt))
        continue;
      const progress = raft.peers.find(({ peer }) => peer === to)?.matched;
      const text = `begins a snapshot for peer ${to} at version ${region.regionEpoch?.version}`;
      countWork(world, { kind: "snapshot", node, text, progress, needs: world.stores });
    }
  }
}

/** A machine that has lost its disk no longer has the store id under which its peers know it. */
const receiversOf = ({ stores }: World, id: number): readonly Machine[] =>
  stores.filter((one) => one.id === id || one.losses.some(({ store }) => store === id));

/** Counts the operators that PD has made on its own, and that have not succeeded. */
function onPlacementStep(world: World, { machine, before, after }: PlacementTransition): void {
  const [old, { leadership }] = [before.leadership?.scheduling, after];
  if (old === undefined || leadership === undefined) return;
  if (old.finished === leadership.scheduling.finished || world.stores.length === 0) return;
  for (const { region, plan } of idMap.values(old.running)) {
    const now = lastOperator(leadership, region);
    if (plan.kind === "admin" || now?.plan !== plan) continue;
    if (now.status === "running" || now.status === "success") continue;
    const steps = plan.steps.map(describeStep).join(", ");
    const text = `gives up ${plan.description} (${steps}) in region ${region}`;
    const progress = byId(leadership.registry, region)?.region.regionEpoch?.version;
    const node = machine.name;
    countWork(world, { kind: "operator", node, text, progress, needs: world.servers });
  }
}

/** By client and request: the calls from this id on began after the last one had ended. */
const laterCalls = perRun(() => new Map<string, number>());
/** By client, the id of its last call that a store has served. */
const servedCalls = perRun(() => new Map<number, number>());

/** Counts a client's resolutions of the same locks, and its calls by the same outdated route. */
function onCallEnded(world: World, { id, from, to, request: call }: Call, outcome: Outcome): void {
  if (to.kind !== "store" || outcome.type !== "reply" || !("context" in call.request)) return;
  const { regionError, error } = outcome.reply.response as Partial<ResolveLockResponse>;
  const { regionId, regionEpoch } = call.request.context ?? {};
  const count = (kind: Work["kind"], what: string, progress?: number): void => {
    const node = world.clients.find((client) => client.node === from)?.name ?? `node ${from}`;
    const text = `${what} region ${regionId} at version ${regionEpoch?.version} on ${to.name}`;
    if (id < (laterCalls(world).get(node + text) ?? 0)) return;
    laterCalls(world).set(node + text, world.nextCall);
    countWork(world, { kind, node, text, progress, needs: world.servers });
  };
  if (regionError === undefined) servedCalls(world).set(from, id);
  if ((regionError?.epochNotMatch ?? regionError?.notLeader?.leader) !== undefined)
    count("call", `is redirected with ${call.method} from`, servedCalls(world).get(from));
  if (call.method !== "KvResolveLock" || (regionError ?? error) !== undefined) return;
  const { keys, startVersion } = call.request;
  if (startVersion > 0n) count("resolution", `resolves ${show(keys)} of ${startVersion} in`);
}
