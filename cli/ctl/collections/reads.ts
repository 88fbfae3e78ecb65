/** `get`, `scan` and `count` through a collection. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { ReadOptions, Snapshot } from "../../../client/core/reads/snapshot.ts";
import type { Entry } from "../../../client/typed/subspace-types.ts";
import { printableJson } from "../../../runtime/printable.ts";
import { EXIT } from "../../common/failure.ts";
import type { BoundFlags } from "../../common/keys.ts";
import { loadCollection, type LoadedCollection } from "../../collections/load.ts";
import { type ReadFlags, scanTimestamp, snapshotAt } from "../live/data.ts";
import { type RangeFlags, usage } from "../live/input.ts";
import { note, print, table } from "../live/output.ts";
import { formatCursor, MAX_PAGE_BYTES, notePage } from "../live/paging.ts";
import { type Elements, orderOf, readBounds, readWholeKey } from "./arguments.ts";
import { inSession, type Through } from "./session.ts";

interface Shown {
  readonly key: unknown;
  readonly value?: unknown;
  readonly expiresAtMs: number | undefined;
}

/** A scan's size is checked after each such page. */
const PAGE_RECORDS = 100;

export async function getRecord(text: string, flags: Through & ReadFlags): Promise<void> {
  const loaded = await loadCollection(flags.collection);
  const { index, types, isUnique } = orderOf(loaded, flags.index);
  if (!isUnique) usage(`index ${flags.index} is not unique: use scan with --index and --prefix`);
  const key = readWholeKey(text, types);
  await inSession(flags, async (session) => {
    const snapshot = await snapshotAt(session, flags.at);
    const entry = await (index === undefined
      ? entryOf(loaded, snapshot, key, session.options)
      : index.get(snapshot, key, session.options));
    const missing = { key: index === undefined ? loaded.json.keyToJson(key) : null, value: null };
    const shown = entry === undefined ? missing : show(loaded, entry, false);
    if (entry === undefined) process.exitCode = EXIT.negative;
    if (entry === undefined) note(flags, "not found");
    else if (index !== undefined) note(flags, `key ${printableJson(shown.key)}`);
    print(flags, { ...shown, found: entry !== undefined, readTs: snapshot.timestamp }, () =>
      entry === undefined ? [] : [printableJson(shown.value)],
    );
  });
}

export async function scanRecords(flags: Through & ReadFlags & RangeFlags): Promise<void> {
  const loaded = await loadCollection(flags.collection);
  const order = orderOf(loaded, flags.index);
  const { reverse = false, keysOnly = false } = flags;
  const range = { ...readBounds(flags, order), reverse };
  const at = scanTimestamp(flags);
  await inSession(flags, async (session) => {
    const snapshot = await snapshotAt(session, at);
    const pairs: Shown[] = [];
    let next = flags.cursor && Buffer.from(flags.cursor.key, "latin1").toString("base64url");
    let bytes = 0;
    do {
      const limit = Math.min(flags.limit - pairs.length, PAGE_RECORDS);
      const request = { ...range, ...session.options, limit, cursor: next };
      const page = await (order.index ?? loaded.collection).page(snapshot, request);
      const shown = page.entries.map((entry) => show(loaded, entry, keysOnly));
      pairs.push(...shown);
      bytes += JSON.stringify(shown).length;
      next = page.next;
    } while (next !== undefined && pairs.length < flags.limit && bytes < MAX_PAGE_BYTES);
    const readTs = snapshot.timestamp;
    const key = Buffer.from(next ?? "", "base64url").toString("latin1") as Key;
    const cursor = next === undefined ? null : formatCursor({ ts: readTs, key });
    print(flags, { pairs, readTs, cursor }, () =>
      keysOnly
        ? pairs.map((pair) => printableJson(pair.key))
        : table(pairs, {
            KEY: (pair) => printableJson(pair.key),
            VALUE: (pair) => printableJson(pair.value),
          }),
    );
    notePage(flags, "records", pairs.length, cursor);
  });
}

export async function countRecords(flags: Through & ReadFlags & BoundFlags): Promise<void> {
  const loaded = await loadCollection(flags.collection);
  const order = orderOf(loaded, flags.index);
  const range = readBounds(flags, order);
  await inSession(flags, async (session) => {
    const snapshot = await snapshotAt(session, flags.at);
    const counted = order.index ?? loaded.collection;
    const count = await counted.count(snapshot, { ...range, ...session.options });
    print(flags, { count, readTs: snapshot.timestamp }, () => [String(count)]);
  });
}

async function entryOf(
  { collection }: LoadedCollection,
  snapshot: Snapshot,
  key: Elements,
  options: ReadOptions,
): Promise<Entry<Elements, unknown> | undefined> {
  const found = await collection.getWithCommitTs(snapshot, key, options);
  return found && { ...found, key };
}

const show = (
  { json }: LoadedCollection,
  { key, value, expiresAtMs }: Entry<Elements, unknown>,
  keysOnly: boolean,
): Shown => ({
  key: json.keyToJson(key),
  ...(!keysOnly && { value: json.valueToJson(value, true) }),
  expiresAtMs,
});
