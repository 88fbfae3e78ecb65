/**
 * Equal replicas: members of a region that have applied the same index hold the same data. A state
 * is a value, so the checker keeps the state of the first to reach an index and compares when
 * others get there; how often is limited by a budget of compared keys, so that it costs a fixed
 * part of a run. What is garbage at the latest safe point is no part of it.
 */
import { equalBytes, escaped, type Key } from "../../engine/base/bytes.ts";
import type { KvCursor, KvView } from "../../engine/storage/view.ts";
import { COLUMN_FAMILIES, type ColumnFamily } from "../../engine/storage/types.ts";
import type { TableCache } from "../../engine/storage/table/cache.ts";
import type { Placed } from "../cluster/replicas.ts";
import type { World } from "../kernel/world.ts";
import { maxTimestamp, type Timestamp, ZERO_TIMESTAMP } from "../../engine/base/timestamp.ts";
import { type Garbage, garbageOf, passGarbage } from "./garbage.ts";
import { isExplained } from "./named-tables.ts";
import { reached } from "../cluster/coverage-points.ts";
import { passed, skipped, violated } from "./verdict.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { STORE_CHANGED, REPLICA_CHANGED, DISK_LOST } from "../kernel/events.ts";
import { isInitialized } from "../../engine/region/descriptor.ts";
import { view as viewOf } from "../../engine/store/query.ts";
import { type AppliedWrites, withWritesField } from "../../engine/region/applied-writes.ts";

/** One region's data at one applied index, on one store. */
export interface Applied {
  readonly region: number;
  readonly index: number;
  readonly startKey: Key;
  readonly endKey: Key;
  readonly view: KvView;
  /** What the view reads through: it says where tables could not be read, or are there no more. */
  readonly tables: TableCache;
  readonly store: string;
  readonly writes?: AppliedWrites | undefined;
}

/** Mutable: one for each run. */
export interface ReplicaChecker {
  /**
   * Holds each region's latest states, from the first replica to reach each. The oldest go first.
   */
  readonly states: Map<number, Applied[]>;
  /** Keys compared so far. */
  compared: number;
  /** The latest point that any store has collected at: what is garbage there is not compared. */
  safePoint: Timestamp;
}

/** States kept of a region: replicas are seldom further apart than this many applied indices. */
const KEPT = 16;
/** Keys compared per event of the run, on average. */
const KEYS_PER_EVENT = 0.25;

export const replicaChecker: PerRun<ReplicaChecker> = perRun(() => ({
  states: new Map(),
  compared: 0,
  safePoint: ZERO_TIMESTAMP,
}));

export function watchReplicaData(world: World): void {
  on(world, STORE_CHANGED, (_world, _machine, { gc }) => {
    collectedAt(world, gc.safePoint);
    if (gc.keyspaces.size > 0) for (const point of gc.keyspaces.values()) collectedAt(world, point);
  });
  on(world, REPLICA_CHANGED, (_, machine, before, replica) => {
    if (replica.applied === before?.applied && before.damaged === undefined) return;
    const applied = appliedOf({ machine, replica });
    if (applied !== undefined) replicaApplied(world, applied);
  });
  on(world, DISK_LOST, (_, { name }) => forgetStates(world, name));
}

/** A replica has reached an applied index. */
export function replicaApplied(world: World, applied: Applied): void {
  const replicas = replicaChecker(world);
  const states = replicas.states.getOrInsertComputed(applied.region, () => []);
  const other = states.find((one) => one.index === applied.index);
  if (other === undefined) {
    states.push(applied);
    if (states.length > KEPT) states.shift();
    return;
  }
  if (other.store === applied.store) return;
  if (replicas.compared > world.events * KEYS_PER_EVENT)
    return skipped(world, "equal replicas", "left to the final comparison, to save time");
  compareReplicas(world, other, applied);
}

/** A store has lost its disk: its successor has other data in files of the same name. */
export function forgetStates(world: World, store: string): void {
  const { states } = replicaChecker(world);
  for (const [region, kept] of states) {
    states.set(
      region,
      kept.filter((one) => one.store !== store),
    );
  }
}

/** Compares two replicas of one region at one applied index, key by key. */
export function compareReplicas(world: World, a: Applied, b: Applied): void {
  passed(world, "equal replicas");
  if (a.startKey !== b.startKey || a.endKey !== b.endKey)
    return differ(world, a, b, "in the range of the region");
  const [ofA, ofB] = [a, b].map(({ writes }) => JSON.stringify(withWritesField([], writes)));
  if (ofA !== ofB) return differ(world, a, b, "in the record of applied raw writes");
  a.tables.takeDamage();
  b.tables.takeDamage();
  const { safePoint } = replicaChecker(world);
  const [leftGarbage, rightGarbage] = [a, b].map(({ view, startKey, endKey }) =>
    garbageOf(view, startKey, endKey, safePoint),
  ) as [Garbage, Garbage];
  for (const family of COLUMN_FAMILIES) {
    const left = dataOf(a, family);
    const right = dataOf(b, family);
    for (;;) {
      passGarbage(left, leftGarbage[family]);
      passGarbage(right, rightGarbage[family]);
      if (!left.valid && !right.valid) break;
      if (left.valid && right.valid) replicaChecker(world).compared += 1;
      if (!left.valid || !right.valid || left.key !== right.key) {
        const { key } = !right.valid || (left.valid && left.key < right.key) ? left : right;
        return differ(world, a, b, `in key "${escaped(key)}" of ${family}: one replica lacks it`);
      }
      if (left.value !== right.value && !equalBytes(left.value, right.value)) {
        return differ(world, a, b, `in the value of key "${escaped(left.key)}" of ${family}`);
      }
      left.next();
      right.next();
    }
  }
}

/** A store collects at this point. */
export function collectedAt(world: World, safePoint: Timestamp): void {
  const replicas = replicaChecker(world);
  if (safePoint > replicas.safePoint) reached(world, "garbage collected");
  replicas.safePoint = maxTimestamp(replicas.safePoint, safePoint);
}

/** A cursor at the first key of the region. */
function dataOf({ view, startKey, endKey }: Applied, family: ColumnFamily): KvCursor {
  const cursor = view.cursor(family, { lower: startKey, upper: endKey });
  cursor.seek(startKey);
  return cursor;
}

function differ(world: World, a: Applied, b: Applied, where: string): void {
  // The engine must find damage by itself; what cannot be read is no difference.
  const unread = unreadable(world, a) + unreadable(world, b);
  if (unread > 0) return skipped(world, "equal replicas", "a table is damaged or gone");
  const text = `region ${a.region} at index ${a.index} differs on ${a.store} and ${b.store} ${where}`;
  violated(world, "equal replicas", text, { nodes: [a.store, b.store], group: a.region });
}

/** How many tables of this state could not be read: they are gone by now, or were damaged. */
function unreadable(world: World, { tables, store, region }: Applied): number {
  const found = tables.takeDamage();
  const machine = world.stores.find(({ name }) => name === store);
  for (const damage of found) {
    const { file, offset, detail } = damage;
    if (machine === undefined || machine.disk.size(file) === undefined) continue;
    if (isExplained(machine, damage)) continue;
    const text = `${store}: ${file} at ${offset}: ${detail}`;
    violated(world, "tables", text, { nodes: [store], group: region });
  }
  return found.length;
}

/**
 * Undefined for a quarantined replica, whose data a fault has damaged (`out-of-service.ts`). It is
 * compared again in the step that returns it to service.
 */
export function appliedOf({ machine, replica }: Placed): Applied | undefined {
  if (machine.state === undefined || replica.damaged !== undefined) return undefined;
  if (!isInitialized(replica.region)) return undefined;
  const { startKey, endKey } = replica.region;
  const view = viewOf(machine.state, machine.watched);
  const region = replica.region.id;
  const tables = machine.watched;
  return {
    region,
    index: replica.applied,
    startKey,
    endKey,
    view,
    tables,
    store: machine.name,
    writes: replica.appliedWrites,
  };
}
