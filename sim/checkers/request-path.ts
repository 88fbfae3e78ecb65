/** The guarantees of `engine/service/`, in the runs that have the request path. */
import { authorize } from "../../engine/access/authorize.ts";
import * as idMap from "../../engine/base/id-map.ts";
import { GRACE_MS } from "../../engine/service/readiness.ts";
import { replicas } from "../../engine/store/index.ts";
import { readClock } from "../clock/clock.ts";
import {
  PACKET_SENT,
  PLACEMENT_STEPPED,
  type PlacementTransition,
  REQUEST_SENT,
  SERVER_OPENED,
  STORE_STEPPED,
  type StoreTransition,
} from "../kernel/events.ts";
import { type ServedStream, serviceOf } from "../kernel/request-path.ts";
import { on } from "../kernel/run-state.ts";
import type { Call, Machine, World } from "../kernel/world.ts";
import { STORE_READY, STREAM_ALLOWED } from "../cluster/service/events.ts";
import { usersOf } from "../cluster/service/users.ts";
import { type CheckName, checkName, passed, violated } from "./verdict.ts";

const SINGLE_WRITES = checkName("single writes");
const READINESS = checkName("readiness");

const WRITES =
  /Put|Delete|CompareAndSwap|Prewrite|Flush|Commit|PessimisticLock|Rollback|^Txn|LeaseGrant/;
/** The interval of rechecks, on the slowest clock. */
const REVOCATION_US = 300_000;

export function watchRequestPath(world: World): void {
  if (serviceOf(world).path === undefined) return;
  watchWrites(world);
  watchReadiness(world);
  watchStreams(world);
}

/** A write enters a step no more often than its caller, or a fault, has sent it. */
function watchWrites(world: World): void {
  const allowed = new WeakMap<object, number>();
  const allow = ({ method, request }: Call["request"], times: number): void => {
    if (WRITES.test(method)) allowed.set(request, (allowed.get(request) ?? 0) + times);
  };
  const stepped = (
    _: World,
    { machine, inputs, effects }: StoreTransition | PlacementTransition,
  ): void => {
    for (const input of inputs) {
      if (input.type !== "request") continue;
      const left = allowed.get(input.call.request);
      if (left === undefined) continue;
      allow(input.call, -1);
      expect(
        world,
        SINGLE_WRITES,
        left > 0,
        machine,
        `gets a ${input.call.method} again that its client has sent once`,
      );
    }
    for (const effect of effects) {
      const refused = effect.type === "refuse" ? machine.serving.get(effect.ticket) : undefined;
      if (refused !== undefined) allow(refused.request, 1);
    }
  };
  on(world, REQUEST_SENT, (_, call) => allow(call as Call["request"], 1));
  on(world, PACKET_SENT, (_, __, { length }, content) => {
    if (length > 1 && content.type === "request") allow(content.call.request, length - 1);
  });
  on(world, STORE_STEPPED, stepped);
  on(world, PLACEMENT_STEPPED, stepped);
}

interface Start {
  readonly atMs: number;
  /** By region: the peer, and the index that it has not reached yet. */
  readonly lagging: Map<number, { readonly peer: number; readonly index: number }>;
}

/**
 * Within its grace period, a store is ready only after each replica that it started with has
 * applied what any store had applied at that start, or has hibernated or been removed.
 */
function watchReadiness(world: World): void {
  const starts = new Map<Machine, Start>();
  const nowMs = ({ clock }: Machine): number => readClock(clock, world.timeUs).monotonicMs;
  on(world, SERVER_OPENED, (_, machine) => {
    if (machine.kind !== "store" || machine.state === undefined) return;
    const lagging: Start["lagging"] = new Map();
    for (const { region, peer } of replicas(machine.state)) {
      const applied = world.stores.map(
        ({ state }) => (state && idMap.get(state.replicas.byId, region.id)?.applied) ?? 0,
      );
      lagging.set(region.id, { peer: peer.id, index: Math.max(...applied) });
    }
    starts.set(machine, { atMs: nowMs(machine), lagging });
  });
  on(world, STORE_STEPPED, (_, { machine, after }) => {
    const { byId, activity } = after.replicas;
    const { lagging } = starts.get(machine)!;
    for (const [id, { peer, index }] of lagging) {
      const replica = idMap.get(byId, id);
      if (
        replica?.peer.id !== peer ||
        replica.applied >= index ||
        idMap.has(activity.hibernating, id)
      )
        lagging.delete(id);
    }
  });
  on(world, STORE_READY, (_, machine) => {
    const { atMs, lagging } = starts.get(machine)!;
    if (nowMs(machine) - atMs >= GRACE_MS) return;
    const regions = [...lagging.keys()].join(", ");
    expect(
      world,
      READINESS,
      lagging.size === 0,
      machine,
      `is ready before it has caught up in region ${regions}`,
    );
  });
}

/** A store ends a stream soon after its policy has stopped allowing one of its requests. */
function watchStreams(world: World): void {
  const open = new Set<{
    stream: ServedStream;
    path: string;
    request: unknown;
    deniedUs: number;
  }>();
  on(world, STREAM_ALLOWED, (_, stream, path, request) =>
    open.add({ stream, path, request, deniedUs: Infinity }),
  );
  on(world, STORE_STEPPED, (_, { machine }) => {
    for (const entry of open) {
      const { stream, path, request } = entry;
      if (!stream.isOpen()) open.delete(entry);
      else if (stream.machine === machine) {
        const rights = usersOf(world).get(stream.from)!.rightsAt(machine);
        const isAllowed = authorize(rights, path, request).type === "allowed";
        entry.deniedUs = isAllowed ? Infinity : Math.min(entry.deniedUs, world.timeUs);
        const text = `keeps a stream of ${rights.name} open that its policy no longer allows`;
        expect(world, "permissions", world.timeUs - entry.deniedUs <= REVOCATION_US, machine, text);
      }
    }
  });
}

function expect(
  world: World,
  check: CheckName,
  holds: boolean,
  { name }: Machine,
  otherwise: string,
): void {
  if (holds) passed(world, check);
  else violated(world, check, `${name} ${otherwise}`, { nodes: [name] });
}
