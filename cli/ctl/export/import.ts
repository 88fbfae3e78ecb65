/**
 * `ctl import` of stored values (docs/operate/export.md). It passes over its input three times: to
 * parse it before the target is opened, to check the lines against the target and each other, and
 * to write.
 */
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { physicalOf } from "../../../engine/base/timestamp.ts";
import { whileMarked } from "../../../client/core/collections/marks.ts";
import { ClientError } from "../../../client/core/errors.ts";
import {
  indexClauses,
  indexFields,
  indexWarnings,
  NO_INDEXES,
} from "../../../backup/node/collection-definitions.ts";
import { plural } from "../../../runtime/text.ts";
import { warn } from "../../common/progress.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { repairOfFlags } from "../../collections/option.ts";
import { print } from "../live/output.ts";
import { ImportedCollections } from "./collections.ts";
import { type DataSet, type DataSetFlags, withDataSet, withNewDataSet } from "./data-set.ts";
import { LineDigest } from "./digest.ts";
import { Extremes, isRefusal, namingLine } from "./extremes.ts";
import { Input } from "./input.ts";
import { type NumberedPair, readBatches } from "./reader.ts";
import { RepeatFinder } from "./repeats.ts";
import { Spool } from "./spool.ts";

export interface ImportFlags extends DataSetFlags {
  readonly overwrite?: true;
  readonly repair?: string;
  readonly allowUnversioned?: true;
}

interface Job {
  readonly data: DataSet;
  readonly overwrite: boolean;
  readonly allowsUnversioned: boolean;
  readonly collections: ImportedCollections;
  readonly input: Input;
  readonly isLive: (pair: NumberedPair) => boolean;
  readonly counts: { keys: number; present: number; expired: number };
  /** Ends the message of an error. */
  readonly status: { progress: string };
}

/** A batch, and those of its pairs that are left to write or have expired. */
type Part = Readonly<Record<"batch" | "live" | "expired", readonly NumberedPair[]>>;

const NOTHING_IMPORTED = "nothing was imported";
const EDITED = "the lines do not match the export's digest: some were changed, added or removed";
const WITHOUT_DIGEST =
  "the file does not end with an export's digest: it was written by hand or before release 0.15.0, or is cut off";
/** Less is not worth the tables, and leaves a new directory open to other processes meanwhile. */
const MIN_INGESTED_BYTES = 1 << 20;

export async function importKeys(path: string, flags: ImportFlags): Promise<void> {
  const counts = { keys: 0, present: 0, expired: 0 };
  const status = { progress: NOTHING_IMPORTED };
  const isRaw = flags.raw === true;
  const repair = await repairOfFlags(flags);
  const digest = new LineDigest();
  let passes = 0;
  const input = new Input(path, "key", (chunks) =>
    readBatches(chunks, isRaw, passes++ === 0 ? digest : undefined),
  );
  const digests = new Spool();
  const overwrite = flags.overwrite === true;
  const collections = new ImportedCollections(overwrite, digest);
  let indexes = NO_INDEXES;
  try {
    for await (const batch of input.read()) if (!isRaw) collections.findDefinitions(batch);
    await withTarget(flags, input, async (data) => {
      const nowMs = physicalOf(await data.now());
      const job: Job = {
        data,
        overwrite,
        allowsUnversioned: flags.allowUnversioned === true,
        collections,
        input,
        isLive: ({ expiresAtMs }) => expiresAtMs === 0 || expiresAtMs > nowMs,
        counts,
        status,
      };
      const largest = await check(job, new RepeatFinder(digests));
      indexes = collections.indexesToBuild("complete");
      if (digest.state === "edited") warn(EDITED);
      else if (digest.state === "absent" && indexes.collections.length > 0) warn(WITHOUT_DIGEST);
      if (repair === undefined) indexWarnings(indexes, "import").forEach(warn);
      await writeMarked(job, largest);
      if (repair === undefined || data.target === undefined) return;
      status.progress = "all keys were imported";
      indexes = await repair(data.target, indexes);
      indexWarnings(indexes, "import").forEach(warn);
    });
  } catch (error) {
    if (error instanceof CommandError || error instanceof ClientError)
      error.message += `; ${status.progress}`;
    throw error;
  } finally {
    input.close();
    digests.close();
  }
  const phrases = [`imported ${plural(counts.keys, "key")}`];
  if (counts.present > 0) phrases.push(`${plural(counts.present, "key")} already present`);
  if (counts.expired > 0) phrases.push(`${plural(counts.expired, "key")} had expired`);
  phrases.push(...indexClauses(indexes));
  print(flags, { ...counts, ...indexFields(indexes) }, () => [phrases.join("; ")]);
}

/** Only a new embedded database ingests: in live data that would leave a gap in the change feed. */
async function withTarget(
  flags: ImportFlags,
  { isAscending, bytes }: Input,
  work: (data: DataSet) => Promise<void>,
): Promise<void> {
  const { dataDir, cf, repair } = flags;
  // A repair that fails must not discard the database.
  const mayIngest = isAscending && bytes >= MIN_INGESTED_BYTES && repair === undefined;
  if (dataDir !== undefined && cf === undefined && mayIngest) {
    const { isVacant } = await import("../../../embedded/restore.ts");
    if (isVacant(dataDir)) return withNewDataSet({ ...flags, dataDir }, work);
  }
  return withDataSet(flags, EVERYWHERE, work);
}

/** Throws what would stop the writes. Returns the pair that must be written first, if any. */
async function check(job: Job, repeats: RepeatFinder): Promise<NumberedPair | undefined> {
  const { data, overwrite, collections, input } = job;
  const extremes = new Extremes();
  for await (const batch of input.again("checking")) {
    const live = batch.filter(job.isLive);
    if (!overwrite && !input.isAscending) for (const pair of live) repeats.add(pair);
    let written: readonly NumberedPair[] = live;
    if (data.ingest !== undefined) await collections.compare(undefined, live);
    else {
      if (data.target !== undefined) await collections.compare(data.target, batch);
      if (!overwrite) written = await data.missing(collections.withoutKept(live));
    }
    collections.noteChanges(overwrite && data.ingest === undefined ? batch : written);
    extremes.add(written);
  }
  if (!job.allowsUnversioned) await collections.refuseUnversioned(data.target);
  const repeat = repeats.first();
  if (repeat !== undefined) {
    const text = `line ${repeat.line}: line ${repeat.earlierLine} has the same key with another value`;
    throw new CommandError(EXIT.refused, `${text} (with --overwrite the later one wins)`);
  }
  await extremes.probe(data);
  return extremes.tooLargeForSome;
}

/** Marks the indexes of the target first. An import that has written nothing leaves no mark. */
async function writeMarked(job: Job, largest: NumberedPair | undefined): Promise<void> {
  const { data, collections, counts, status } = job;
  if (data.target === undefined) return await write(job, largest);
  const spoiling = collections.spoiling();
  const attempt = (): Promise<{ readonly error: unknown } | void> =>
    write(job, largest).catch((error: unknown) => {
      if (status.progress === NOTHING_IMPORTED) return { error };
      // The failed import has written only a part of each collection.
      indexWarnings(collections.indexesToBuild("stopped"), "import").forEach(warn);
      throw error;
    });
  const { client, options } = data.target;
  const refusal = await whileMarked(client, spoiling, options, attempt, (failed) => !failed);
  if (refusal) throw refusal.error;
  counts.keys += spoiling.filter(({ definition }) => definition !== undefined).length;
}

/** `largest` is written first: if a store refuses it for its size, nothing is written. */
async function write(job: Job, largest: NumberedPair | undefined): Promise<void> {
  const { data, overwrite, counts, status } = job;
  let writtenLine = 0;
  if (largest !== undefined) {
    const written = await data.write([largest], overwrite).catch((error: unknown) => {
      if (!isRefusal(error)) status.progress = `the import stopped in line ${largest.line}`;
      return namingLine(largest)(error);
    });
    if (data.ingest === undefined)
      status.progress = `the import stopped after writing line ${largest.line}`;
    // With `overwrite` it is written again in its place, as an earlier line may have its key.
    if (!overwrite && written > 0) [writtenLine, counts.keys] = [largest.line, 1];
  }
  async function* parts(): AsyncGenerator<Part> {
    for await (const batch of job.input.again("importing")) {
      const plain = batch.filter((pair) => !job.collections.isStoredLast(pair));
      const live = plain.filter((pair) => job.isLive(pair) && pair.line !== writtenLine);
      yield { batch, live, expired: plain.filter((pair) => !job.isLive(pair)) };
    }
  }
  async function* allLive(): AsyncGenerator<readonly NumberedPair[]> {
    for await (const { live, expired } of parts()) {
      counts.keys += live.length;
      counts.expired += expired.length;
      yield live;
    }
  }
  if (data.ingest !== undefined) return await data.ingest(allLive());
  for await (const { batch, live, expired } of parts()) {
    const [first, last] = [batch[0]!.line, batch.at(-1)!.line];
    const lines = first === last ? `line ${first}` : `lines ${first} to ${last}`;
    status.progress = `the import stopped in ${lines}`;
    const written = await data.write(job.collections.withoutKept(live), overwrite);
    if (overwrite) await data.remove(expired);
    counts.keys += written;
    counts.present += live.length - written;
    counts.expired += expired.length;
    status.progress = `the import stopped after line ${last}`;
  }
}
