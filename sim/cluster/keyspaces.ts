/** API version 2 in a simulated cluster. */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import { DEFAULT_KEYSPACE, keyspaceRange } from "../../engine/base/keyspace.ts";
import { EVERYWHERE, type KeyRange } from "../../engine/base/range.ts";
import { encodeBound } from "../../engine/mvcc/keys.ts";
import { idOfName } from "../../engine/placement/keyspaces/keyspaces.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { pick } from "../base/random.ts";

/** An administrator creates these with the ids 1 and 2, so they adjoin the default keyspace. */
export const CREATED_KEYSPACES: readonly string[] = ["one", "two"];

/** Where the transactional keys of a client are stored. */
export interface ClientKeyspace {
  /** Both are undefined for a client without a keyspace. */
  readonly name: string | undefined;
  readonly id: number | undefined;
  readonly prefixed: (key: Key) => Key;
  readonly encodedRange: (range: KeyRange) => KeyRange;
}

export function clientKeyspace(name: string | undefined): ClientKeyspace {
  const id = name === undefined ? undefined : keyspaceId(name);
  const whole = id === undefined ? EVERYWHERE : keyspaceRange("transactional", id);
  const prefixed = (key: Key): Key => (whole.start + key) as Key;
  const encodedRange = ({ start, end }: KeyRange): KeyRange => ({
    start: encodeBound(prefixed(start)),
    end: encodeBound(end === EMPTY_KEY ? whole.end : prefixed(end)),
  });
  return { name, id, prefixed, encodedRange };
}

export function keyspaceId(name: string): number {
  const index = [DEFAULT_KEYSPACE, ...CREATED_KEYSPACES].indexOf(name);
  return index < 0 ? idOfName(name) : index;
}

/** Returns the keyspace of the change feed's clients. Call once the cluster is built. */
export const watchedKeyspace: PerRun<ClientKeyspace> = perRun((world) => {
  const first = firstKeyspace(world);
  if (first === undefined) return clientKeyspace(undefined);
  const random = seededDraws(world.decisions, "watched keyspace");
  return clientKeyspace(pick(random, [DEFAULT_KEYSPACE, first, first]));
});

/** Call before the servers start. The placement driver creates the keyspaces `names`. */
export function useKeyspaces({ stores, members }: World, names: readonly string[]): void {
  for (const store of stores) {
    const region = { ...store.config.region, raw: { ttlEnabled: true, apiV2: true } };
    store.config = { ...store.config, region };
  }
  for (const member of members) member.config = { ...member.config, keyspaces: names };
}

export const firstKeyspace = ({ members }: World): string | undefined =>
  members[0]?.config.keyspaces?.[0];

/** With API version 2, a client without a keyspace may use only TiDB's keys. */
export const tidbPrefix = (world: World): string => (firstKeyspace(world) === undefined ? "" : "m");
