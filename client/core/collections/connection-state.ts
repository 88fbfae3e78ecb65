/**
 * What collections keep for one connection, beside its leases. Each copy of the package has its
 * own.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { Definition } from "./definition.ts";
import type { Verdict } from "./function-check.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import type { Ends } from "./samples.ts";

const STATE: unique symbol = Symbol("collections");
/** A program may have a collection for each tenant. Forgetting one costs only a further read. */
const MAX_NOTES = 4096;

export class ConnectionState {
  /** The calls that wait for a definition to be read or created. */
  readonly waiting: Set<{ readonly layout: Layout }> = new Set();
  /** The running reads of definitions, by their key and timestamp. */
  readonly definitionReads: SharedLookups<string, Definition> = new SharedLookups();
  /** The size of the largest recent record, by the prefix of its collection. */
  readonly recordBytes: Map<Key, number> = new Map();
  /** The running samples of indexes, and their results (`function-check.ts`). */
  readonly samples: SharedLookups<Key, Verdict> = new SharedLookups();
  readonly sampledEnds: SharedLookups<string, Ends> = new SharedLookups();
  readonly verdictOfSource: Map<Key, Verdict> = new Map();
  readonly verdictOfIndex: WeakMap<IndexLayout, Verdict> = new WeakMap();
}

export function stateOf(cluster: Cluster & { [STATE]?: ConnectionState }): ConnectionState {
  return (cluster[STATE] ??= new ConnectionState());
}

/** Sets an element of one of the state's maps, and keeps that map bounded. */
export function note<T>(notes: Map<Key, T>, key: Key, value: T): void {
  if (notes.set(key, value).size > MAX_NOTES) notes.delete(notes.keys().next().value!);
}
