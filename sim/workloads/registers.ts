/**
 * Clients that read, write, delete, swap, batch and scan a few keys through the raw API. Every
 * written value is unique, so the history tells which write each read saw; it is checked for
 * linearizability key by key.
 *
 * A key is used for a few hundred operations, then its slot goes on under a new name: histories
 * stay short enough to be checked, and the stores hold more than a handful of keys.
 */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import { decide, pickKey, pickNamed } from "../base/decisions/choices.ts";
import { below, chance, type Random } from "../base/random.ts";
import {
  countOutcome,
  freshValue,
  type History,
  historyOf,
  type Record,
} from "../checkers/history.ts";
import { perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import type { Operation } from "./operations.ts";
import { complete, invokeAll, rawCall, type RawKind, valuesShown } from "./requests.ts";
import type { Script } from "./script-client.ts";
import { type Session, sessionClient } from "./session.ts";

interface Params extends Counts<"registers"> {
  /** How often each kind of operation is chosen, relatively. */
  readonly mix?: readonly (readonly [weight: number, kind: RawKind])[];
  /** Reads sent to any replica, in millionths. */
  readonly replicaReads?: number;
}

/** Operations on one name before its slot takes the next. */
const OPERATIONS_PER_KEY = 300;

/** The operations begun on each slot. */
const usesOf = perRun(({ knobs }) => Array.from({ length: knobs.slots }, () => 0));

const slotName = (slot: number): string => `r${String(slot).padStart(3, "0")}`;

/** The current keys of the slots from `first` on. Slots spread over the key space, in order. */
const keysFrom = (world: World, first: number, end?: number): Key[] =>
  usesOf(world)
    .slice(first, end)
    .map((uses, i) => {
      const generation = String(Math.floor(uses / OPERATIONS_PER_KEY)).padStart(3, "0");
      return `${slotName(first + i)}/${generation}` as Key;
    });

export const REGISTERS: WorkloadDefinition<Params> = {
  count: ({ registers = 0 }) => registers,
  client: (context) =>
    sessionClient(context, (session, operation) => run(context, session, operation)),
};

/** A batch or scan takes the current keys of a stretch of slots that lie in one region. */
function* run(
  context: ClientContext<Params>,
  session: Session,
  { random, way }: Operation,
): Script {
  const { world, name } = context;
  const { mix = [], replicaReads = 0 } = context.workload;
  const history = historyOf(world);
  const slot = pickKey(random, world.knobs.slots, slotName);
  const kind = pickNamed(random, "kind", mix);
  usesOf(world)[slot]! += 1;
  const key = keysFrom(world, slot, slot + 1)[0]!;
  const isBatch = kind.startsWith("batch") || kind === "scan";
  const count = isBatch ? decide(random, "count", 2 + below(random, 4), (said) => said > 0) : 1;
  const type = kind === "swap" ? kind : kind.endsWith("get") || kind === "scan" ? "read" : "write";
  const value = (): number => (type === "read" || kind === "delete" ? 0 : freshValue(history));
  const expected = kind === "swap" ? likelyValue(history, key, random) : 0;
  let keys = [key];
  let records: Record[] = [];
  const result = yield* session.send(way, {
    key,
    writes: type !== "read",
    anyReplica: type === "read" && decide(random, "anywhere", chance(random, replicaReads)),
    prepare(requestContext, { startKey, endKey }) {
      const isInside = (one: Key): boolean => inRange(one, startKey, endKey);
      // The records are made when the call is first sent.
      if (records.length === 0) {
        if (isBatch) keys = keysFrom(world, slot).filter(isInside).slice(0, count);
        records = invokeAll(context, keys, type, value);
        for (const record of records) record.expected = expected;
      }
      const fits = keys.length > 0 && isInside(keys.at(-1)!);
      return fits ? rawCall(world, kind, requestContext, keys, records) : undefined;
    },
  });
  if (isBatch || records.length > 0) countOutcome(world, name, kind, result.type);
  complete(world, records, result);
  if (result.type !== "ok") return;
  const { reply } = result;
  const seen = valuesShown(context, key, reply);
  for (const [i, record] of records.entries()) {
    record.seen = seen.get(keys[i]!) ?? 0;
    record.swapped = reply.method === "RawCompareAndSwap" && reply.response.succeed;
  }
}

/** A value the key has probably had lately: swaps that always fail find nothing. */
function likelyValue(history: History, key: Key, random: Random): number {
  const records = history.keys.get(key) ?? [];
  for (let i = records.length - 1; i >= 0 && i >= records.length - 6; i--) {
    const record = records[i] as Record;
    if (record.end === Infinity || record.refused || chance(random, 300_000)) continue;
    if (record.type === "read") return record.seen;
    if (record.type === "write" || record.swapped) return record.value;
  }
  return 0;
}
