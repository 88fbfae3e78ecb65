/** The watch streams that a member serves. They are not replicated. */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import type { Ticket } from "../base/ids.ts";
import * as tree from "../base/tree.ts";
import type { WatchCall } from "./types.ts";
import { emptyLogAfter, type EventLog } from "./etcd/event-log.ts";
import type { WatchSet } from "./etcd/watch.ts";

export interface WatchStream {
  readonly ticket: Ticket;
  readonly method: WatchCall["method"];
  readonly set: WatchSet;
  readonly writable: boolean;
  /** For `WatchKeyspaces`: the keyspace revision that has been sent. */
  readonly sent?: number;
}

export interface Watching {
  /** The streams, by ticket. */
  readonly streams: tree.Tree<WatchStream>;
  readonly watchCount: number;
  readonly pendingCount: number;
  /** The writable streams that may have something to send, by ticket. */
  readonly ready: tree.Tree<Ticket>;
  /** Where in `ready` the next step starts, so that every stream gets its turn. */
  readonly readyFrom: Key;
  readonly log: EventLog;
  /** Idle watches have seen everything up to this etcd revision. */
  readonly revision: number;
  readonly keyspaceRevision: number;
  readonly leaderlessSinceMs: number | undefined;
  readonly nextProgressMs: number;
}

export const initialWatching = (revision = 0): Watching => ({
  streams: tree.empty(),
  watchCount: 0,
  pendingCount: 0,
  ready: tree.empty(),
  readyFrom: EMPTY_KEY,
  log: emptyLogAfter(revision),
  revision,
  keyspaceRevision: 0,
  leaderlessSinceMs: undefined,
  nextProgressMs: 0,
});
