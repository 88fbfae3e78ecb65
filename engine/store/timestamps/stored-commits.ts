/**
 * Finds the newest commit of a store that has just been opened, without reading a table: in the
 * manifest's summaries, the memtables, and the log entries that are not applied yet. The store
 * serves only once the oracle is above it (docs/design/placement.md#disaster-recovery).
 *
 * A client can have made up a timestamp, which must neither move the oracle nor stop the store. So
 * a commit counts only if the log shows that the oracle had come close to it.
 */
import { nextIndex } from "../../base/ids.ts";
import { SUFFIX_BYTES } from "../../base/memcomparable.ts";
import { Timestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { slice } from "../../raft/log.ts";
import { isRawOnly } from "../../raw/keys.ts";
import { entryAt } from "../../storage/lsm/memtable/arena.ts";
import type { Memtable } from "../../storage/lsm/types.ts";
import { TOMBSTONE, type TableMeta } from "../../storage/table/types.ts";
import { loggedOracleMs, noteTimes } from "../pd/directory-marks.ts";
import { issuedMs, putsOf, recordMs } from "./record-times.ts";
import type { TimestampsTurn } from "./turn.ts";

/** How far a commit may be beyond the logged time of the oracle, which is up to 2 s old. */
const CONFIRMED_MS = 5000;

class NewestCommits {
  commitsEndMs = 0;
  unconfirmedEndMs = 0;
  readonly #limitMs: number;

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /**
   * `ms` is 0 for a record without a timestamp. Returns whether it is that of a confirmed commit.
   */
  add(ms: number): boolean {
    if (ms === 0) return false;
    if (ms <= this.#limitMs) this.commitsEndMs = Math.max(this.commitsEndMs, ms + 1);
    else this.unconfirmedEndMs = Math.max(this.unconfirmedEndMs, ms + 1);
    return ms <= this.#limitMs;
  }

  addTables(tables: readonly TableMeta[]): void {
    for (const { cf, summary } of tables) {
      if (cf !== "write" || summary === undefined) continue;
      const ms = issuedMs(Timestamp(summary.newestTs));
      // The last bytes of a raw key are no timestamp.
      if (!summary.hasRawKeys || ms <= this.#limitMs) this.add(ms);
    }
  }

  addMemtable({ entries, arena }: Memtable): void {
    // An asynchronous transaction is committed as soon as its locks are written.
    for (const at = tree.first(entries.lock); at.valid; at.next()) {
      const value = entryAt(arena, at.value);
      if (value !== TOMBSTONE) this.add(recordMs("lock", at.key, value));
    }
    // A newer version has a smaller suffix, so few records need to be decoded.
    let newest: string | undefined;
    for (const at = tree.first(entries.write); at.valid; at.next()) {
      const suffix = at.key.slice(-SUFFIX_BYTES);
      if (newest !== undefined && suffix >= newest) continue;
      const value = entryAt(arena, at.value);
      if (value !== TOMBSTONE && this.add(recordMs("write", at.key, value))) newest = suffix;
    }
  }
}

/** Call it after the log has been replayed. */
export function recoverCommitTimes(turn: TimestampsTurn): void {
  if (isRawOnly(turn.regionConfig.raw)) return;
  const found = new NewestCommits(loggedOracleMs(turn) + CONFIRMED_MS);
  const { layers, version, staged } = turn.storage.tree;
  found.addMemtable(turn.storage.memtable);
  for (const layer of layers) {
    if (layer.type === "memtable") found.addMemtable(layer.memtable);
    else found.addTables(layer.tables);
  }
  for (const tables of version.levels.write) found.addTables(tables);
  for (const { tables } of staged) found.addTables(tables);
  for (const { raft, applied } of turn.replicas.all()) {
    for (const entry of slice(raft.log, nextIndex(applied), raft.log.last))
      for (const { cf, key, value } of putsOf(entry, turn.wire))
        found.add(recordMs(cf, key, value));
  }
  const { commitsEndMs, unconfirmedEndMs } = found;
  noteTimes(turn, { commitsEndMs, unconfirmedEndMs });
}
