/**
 * Clients that put keys nobody touches again. Every acknowledged one must be there at the end, with
 * its value: the plainest form of durability, and the one that large histories can afford.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { countOutcome, freshValue, historyOf } from "../checkers/history.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import type { Operation } from "./operations.ts";
import { rawCall } from "./requests.ts";
import type { Script } from "./script-client.ts";
import { type Session, sessionClient } from "./session.ts";

/** What all clients of one workload share. */
export interface Inserts {
  /** Acknowledged keys with their values. Mutable. */
  readonly acknowledged: Map<Key, number>;
  /** Values of puts whose outcome is unknown. Mutable. */
  readonly unknown: Map<Key, number>;
  /** Set after unsafe recovery: a paused client may only then read a failed store's reply. */
  mayBeLost?: (key: Key, beganUs: number) => boolean;
}

export const insertsOf: PerRun<Inserts> = perRun(() => ({
  acknowledged: new Map(),
  unknown: new Map(),
}));

export const INSERTS: WorkloadDefinition<Counts<"inserts">> = {
  count: ({ inserts = 0 }) => inserts,
  client: (context) =>
    sessionClient(context, (session, operation) => insert(context, session, operation)),
};

function* insert(
  { world, name }: ClientContext,
  session: Session,
  { number, way }: Operation,
): Script {
  const { acknowledged, unknown } = insertsOf(world);
  const key = `s/${name}/${String(number + 1).padStart(6, "0")}` as Key;
  const value = freshValue(historyOf(world));
  const beganUs = world.timeUs;
  const { type } = yield* session.send(way, {
    key,
    writes: true,
    prepare: (context) => rawCall(world, "put", context, [key], [{ value }]),
  });
  countOutcome(world, name, "insert", type);
  const isKept = type === "ok" && insertsOf(world).mayBeLost?.(key, beganUs) !== true;
  if (type !== "refused") (isKept ? acknowledged : unknown).set(key, value);
}
