/** Compares the records of a file with those of the database. */
import { equalBytes, type Key } from "../../../../engine/base/bytes.ts";
import { keyText, type Pair } from "../../../../client/core/bytes.ts";
import { firstKey, type Reader } from "../../../../client/core/collections/batches.ts";
import { encodeForPut } from "../../../../client/core/collections/changes.ts";
import { spoiledError } from "../../../../client/core/collections/errors.ts";
import { getPairs } from "../../../../client/core/txn/unconverted-reads.ts";
import { readDefinitions, type Target } from "../../../../backup/node/collection-definitions.ts";
import { CommandError, EXIT } from "../../../common/failure.ts";
import type { Extremes } from "../extremes.ts";
import type { NumberedPair } from "../reader.ts";
import type { BadLines } from "./bad-lines.ts";
import { claimsOf, keyTextOf, type RecordFile, takenError } from "./duplicates.ts";

export interface Job extends RecordFile, Target {
  readonly overwrite: boolean;
  readonly isLive: (pair: Pair) => boolean;
}

/** What must be written for one line. */
export interface Change {
  readonly type: "insert" | "put" | "delete";
  readonly pair: NumberedPair;
  readonly old?: Pair;
}

export interface Checked {
  /** The first lines of the batches of which the database has a key. */
  readonly overlapping: ReadonlySet<number>;
  /** Whether a line takes a unique value that an earlier line gives up. */
  readonly needsOrder: boolean;
}

/** Each takes about 100 bytes. A later one counts as taken. */
const MAX_RELEASED_VALUES = 1 << 20;

/** The second pass. Throws what would stop the writes, and adds those to `extremes`. */
export async function checkTarget(job: Job, extremes: Extremes): Promise<Checked> {
  const {
    client,
    options,
    loaded,
    input,
    source: { bad },
  } = job;
  const { records } = loaded.declaration.layout;
  const isEmpty =
    (await firstKey(await client.snapshot(undefined, options), records, options)) === undefined;
  const stored = (await readDefinitions(job, [records.start])).get(records.start) ?? [];
  const marked = new Set(
    stored.filter(({ spoiled }) => spoiled !== undefined).map(({ name }) => name),
  );
  const [overlapping, released] = [new Set<number>(), new Set<Key>()];
  let needsOrder = false;
  for await (const batch of input.again("checking")) {
    if (isEmpty) {
      extremes.add(batch.filter(job.isLive));
      continue;
    }
    // A snapshot of its own, because the whole pass may outlast the life time of old versions.
    const snapshot = await client.snapshot(undefined, options);
    const changes = await changesIn(job, snapshot, batch, bad);
    if (changes.length < batch.length || changes.some(({ old }) => old))
      overlapping.add(batch[0]!.line);
    extremes.add(changes.map(({ pair }) => pair));
    const claims = changes.map(({ type, pair }) =>
      type === "delete" ? [] : claimsOf(loaded, pair),
    );
    const owners = await getPairs(
      snapshot,
      claims.flat().map(({ entry }) => entry),
      options,
    );
    for (const [i, { pair, old }] of changes.entries()) {
      for (const claim of claims[i]!) {
        const found = owners.get(claim.entry);
        const owner = found && claim.index.recordOf(found);
        if (owner === pair.key) continue;
        if (marked.has(claim.index.name)) throw spoiledError(claim.index);
        if (owner === undefined) continue;
        needsOrder = true;
        if (released.has(claim.entry)) continue;
        const advice = job.overwrite
          ? " (if the file changes that record, its line must come first)"
          : "";
        bad.add(pair.line, () =>
          takenError(job, pair, claim, `the record ${keyText(owner)}`, advice),
        );
      }
      if (old === undefined || released.size >= MAX_RELEASED_VALUES) continue;
      for (const { entry } of claimsOf(loaded, old))
        if (!claims[i]!.some((kept) => kept.entry === entry)) released.add(entry);
    }
  }
  bad.refuse();
  return { overlapping, needsOrder };
}

/** Leaves out equal records. One that it cannot overwrite goes to `bad`, or else is an error. */
export async function changesIn(
  job: Job,
  reader: Reader,
  batch: readonly NumberedPair[],
  bad?: BadLines,
): Promise<Change[]> {
  const { loaded, source, overwrite } = job;
  const present = await getPairs(
    reader,
    batch.map(({ key }) => key),
    job.options,
  );
  return batch.flatMap((pair): Change | [] => {
    const old = present.get(pair.key);
    if (old === undefined) return job.isLive(pair) ? { type: "insert", pair } : [];
    if (!job.isLive(pair)) return overwrite ? { type: "delete", pair, old } : [];
    if (isEqual(job, pair, old)) return [];
    let problem = "exists with another record (--overwrite replaces it)";
    try {
      if (overwrite) return { type: "put", pair: withUnknownFields(job, reader, pair, old), old };
    } catch (error) {
      const [reason] = (((error as Error).cause ?? error) as Error).message.split(". To ");
      problem = `cannot be replaced: ${reason}: use a declaration that knows all its fields, or delete the record first`;
    }
    const error = (): CommandError =>
      new CommandError(
        EXIT.refused,
        `${source.place(pair.line)}: key ${keyTextOf(loaded, pair.key)} ${problem}`,
      );
    if (bad === undefined) throw error();
    bad.add(pair.line, error);
    return [];
  });
}

/** As a put of a new object keeps those of `old`. Throws where that would. */
function withUnknownFields(
  { loaded }: Job,
  reader: Reader,
  pair: NumberedPair,
  old: Pair,
): NumberedPair {
  const { layout } = loaded.declaration;
  const { bytes, complete } = encodeForPut(
    layout,
    pair.key,
    layout.codec.decode(pair.key, pair.value),
  );
  const value = complete?.(old.value, reader) ?? bytes;
  return value === bytes ? pair : { ...pair, value };
}

/** The stored record may have an earlier version, or its fields in another order. */
function isEqual({ loaded, source }: Job, pair: NumberedPair, old: Pair): boolean {
  if (equalBytes(pair.value, old.value)) return pair.expiresAtMs === old.expiresAtMs;
  const { codec } = loaded.declaration.layout;
  try {
    const [value, stored] = [pair, old].map((one) => codec.decode(one.key, one.value));
    return pair.expiresAtMs === old.expiresAtMs && source.isEqual(value, stored);
  } catch (error) {
    throw new CommandError(EXIT.refused, `${source.place(pair.line)}: ${(error as Error).message}`);
  }
}
