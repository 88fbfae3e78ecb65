/** The watch streams that a member serves. They are not replicated. */
import type { Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { WatchCall } from "../types.ts";
import type { WatchSet } from "./watch.ts";

export interface WatchStream {
  readonly ticket: Ticket;
  readonly method: WatchCall["method"];
  readonly set: WatchSet;
  readonly writable: boolean;
  /** For `WatchKeyspaces`: the keyspace revision that has been sent. */
  readonly sent?: number;
}

export interface Watching {
  /** By ticket. */
  readonly streams: tree.Tree<WatchStream>;
  readonly watchCount: number;
  /** The etcd revision plus the keyspace revision when all writable streams were last polled. */
  readonly revision: number;
  readonly leaderlessSinceMs: number | undefined;
  readonly nextProgressMs: number;
}

export const initialWatching = (): Watching => ({
  streams: tree.empty(),
  watchCount: 0,
  revision: 0,
  leaderlessSinceMs: undefined,
  nextProgressMs: 0,
});
