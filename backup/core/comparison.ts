/**
 * Compares a backup with a snapshot of a cluster, or with another backup. Both sides are data
 * files, which are compared as bytes: only the entries that differ are decoded.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { DataFileCursor } from "../../engine/storage/backup-file/reader.ts";
import { chainCursors } from "./chain-files.ts";
import type { Stored } from "./chain.ts";
import type { Cursors } from "./data-file.ts";
import { type Entries, type Entry, withoutPrefix } from "./entries.ts";
import type { Totals } from "./ports.ts";
import { snapshotFiles, type SnapshotSource } from "./snapshot-files.ts";

const CHUNK_ENTRIES = 1024;

export interface Compared extends SnapshotSource {
  /** Newest first, and not empty. */
  readonly chain: readonly Stored[];
  /** Keys of the cluster that may differ. */
  readonly skipped?: ReadonlySet<Key>;
}

/** Called for each key that one side lacks, or has with another value or expiry. */
type Select = (saved: Entry | undefined, found: Entry | undefined) => Entry | undefined;

/** Selects the put or delete that turns the saved entry into the found one. */
export const asChange: Select = (saved, found) =>
  found ?? { key: saved!.key, value: undefined, expiresAt: 0 };

/** As `joinFiles`, for a range of the cluster. Adds the cluster's entries to `totals`. */
export function differences(
  compared: Compared,
  target: KeyRange,
  totals: Totals,
  select: Select,
): Entries {
  const { data, chain, prefix, skipped } = compared;
  const range = withoutPrefix(prefix, target);
  const files = chainCursors(data.run, chain, range);
  return joinFiles(files, snapshotFiles(compared, range, totals), prefix, (saved, found) =>
    skipped?.has((saved ?? found)!.key) === true ? undefined : select(saved, found),
  );
}

/** Yields what `select` returns. The keys that it gets have `prefix`, which the files lack. */
export async function* joinFiles(
  lefts: Cursors,
  rights: Cursors,
  prefix: Key,
  select: Select,
): Entries {
  const decoded = ({ key, bytes, valueStart, valueEnd, expiresAt }: DataFileCursor): Entry => ({
    key: (prefix + key) as Key,
    // The cursor reuses its buffers.
    value: new Uint8Array(bytes.subarray(valueStart, valueEnd)),
    expiresAt,
  });
  let [a, b] = [await firstEntry(lefts), await firstEntry(rights)];
  let chunk: Entry[] = [];
  while (a !== undefined || b !== undefined) {
    const isSame = a !== undefined && b !== undefined && a.isSameEntry(b);
    const order = isSame ? 0 : a && b ? a.compareKey(b.bytes, b.keyStart, b.keyEnd) : a ? -1 : 1;
    if (!isSame) {
      const selected = select(
        order <= 0 ? decoded(a!) : undefined,
        order >= 0 ? decoded(b!) : undefined,
      );
      if (selected !== undefined) chunk.push(selected);
    }
    const endsA = order <= 0 && !a!.next();
    const endsB = order >= 0 && !b!.next();
    if (chunk.length >= (endsA || endsB ? 1 : CHUNK_ENTRIES)) {
      yield chunk;
      chunk = [];
    }
    if (endsA) a = await firstEntry(lefts);
    if (endsB) b = await firstEntry(rights);
  }
}

/** The next file that has an entry, at that entry. */
async function firstEntry(files: Cursors): Promise<DataFileCursor | undefined> {
  for (;;) {
    const file = await files.next();
    if (file.done === true) return undefined;
    if (file.value.next()) return file.value;
  }
}
