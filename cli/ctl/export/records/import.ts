/**
 * `ctl import --collection` (docs/operate/export.md). It passes over its input three times: to
 * encode the records and compare the lines with each other, to compare them with the database, and
 * to write them through the collection.
 */
import { EVERYWHERE } from "../../../../engine/base/range.ts";
import { physicalOf } from "../../../../engine/base/timestamp.ts";
import { writerOf } from "../../../../client/core/collections/writer.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import { commitInBatches } from "../../../../client/core/txn/bulk-writes.ts";
import { expiringAt } from "../../../../client/core/txn/internal-options.ts";
import { plural } from "../../../../runtime/text.ts";
import { CommandError, EXIT } from "../../../common/failure.ts";
import { loadCollection, namingMigrate } from "../../../collections/load.ts";
import { print } from "../../live/output.ts";
import { withDataSet } from "../data-set.ts";
import { Extremes, namingLine } from "../extremes.ts";
import type { ImportFlags } from "../import.ts";
import { Input } from "../input.ts";
import type { NumberedPair } from "../reader.ts";
import { Spool } from "../spool.ts";
import { type Change, changesIn, type Checked, checkTarget, type Job } from "./comparison.ts";
import { checkFile } from "./duplicates.ts";
import type { SourceFlags } from "./options.ts";
import { Source } from "./source.ts";

interface Counts {
  records: number;
  present: number;
  expired: number;
}

/**
 * While a cluster commits one transaction, the next is prepared. An embedded store shares the
 * command's thread, so a second one would only keep more data alive.
 */
const CLUSTER_TRANSACTIONS = 2;

export async function importRecords(
  path: string,
  flags: ImportFlags & SourceFlags & { readonly collection: string },
): Promise<void> {
  const loaded = await loadCollection(flags.collection);
  const source = new Source(loaded, path, flags);
  const [input, digests] = [new Input(path, "record", source.parse), new Spool()];
  const counts: Counts = { records: 0, present: 0, expired: 0 };
  try {
    await checkFile({ loaded, source, input }, digests);
    await withDataSet(flags, EVERYWHERE, async (data) => {
      const nowMs = physicalOf(await data.now());
      const job: Job = {
        ...data.target!,
        loaded,
        source,
        input,
        overwrite: flags.overwrite === true,
        isLive: ({ expiresAtMs }) => expiresAtMs === 0 || expiresAtMs > nowMs,
      };
      const extremes = new Extremes();
      const checked = await checkTarget(job, extremes);
      await extremes.probe(data);
      const isSerial = checked.needsOrder || flags.dataDir !== undefined;
      await write(
        job,
        { ...checked, inFlight: isSerial ? 1 : CLUSTER_TRANSACTIONS },
        extremes.tooLargeForSome,
        counts,
      );
    }).catch(namingMigrate(flags.collection));
  } catch (error) {
    if (error instanceof CommandError || error instanceof ClientError)
      error.message += `; ${outcomeOf(error, counts)}`;
    throw error;
  } finally {
    input.close();
    digests.close();
  }
  const phrases = [`imported ${plural(counts.records, "record")}`];
  if (counts.present > 0) phrases.push(`${plural(counts.present, "record")} already present`);
  if (counts.expired > 0) phrases.push(`${plural(counts.expired, "record")} had expired`);
  print(flags, counts, () => [phrases.join("; ")]);
}

function outcomeOf(error: CommandError | ClientError, { records }: Counts): string {
  const isCertain =
    error instanceof ClientError
      ? !["undetermined", "cancelled", "timeout"].includes(error.reason)
      : error.status === EXIT.usage || error.status === EXIT.refused;
  if (records === 0 && isCertain) return "nothing was imported";
  return `the import stopped after ${isCertain ? "" : "at least "}${plural(records, "record")}: run it again to continue`;
}

/** `largest` is written first: if a store refuses it for its size, nothing is written. */
async function write(
  job: Job,
  { overlapping, needsOrder, inFlight }: Checked & { readonly inFlight: number },
  largest: NumberedPair | undefined,
  counts: Counts,
): Promise<void> {
  if (largest !== undefined && !needsOrder)
    await writeBatch(job, [largest], true, counts).catch(namingLine(largest));
  const running: Promise<void>[] = [];
  try {
    for await (const batch of job.input.again("importing")) {
      const rest =
        largest === undefined || needsOrder
          ? batch
          : batch.filter(({ line }) => line !== largest.line);
      const writing = writeBatch(job, rest, overlapping.has(batch[0]!.line), counts);
      writing.catch(() => undefined);
      running.push(writing);
      // The first write stores the definition, or finds that the declaration does not fit it.
      const limit = counts.records === 0 ? 1 : inFlight;
      if (running.length >= limit) await running.shift();
    }
    await Promise.all(running);
  } finally {
    await Promise.allSettled(running);
  }
}

/** Unless `mayExist`, it reads the records only after an insert has failed. */
async function writeBatch(
  job: Job,
  batch: readonly NumberedPair[],
  mayExist: boolean,
  counts: Counts,
): Promise<void> {
  const { client, options, loaded, isLive } = job;
  const { layout } = loaded.declaration;
  const commit = async (
    pairs: readonly NumberedPair[],
    retry: object,
    reads: boolean,
  ): Promise<number> => {
    const { transaction, changes } = await client.transaction(
      async (t) => {
        const all = reads
          ? await changesIn(job, t, pairs)
          : pairs.filter(isLive).map((pair): Change => ({ type: "insert", pair }));
        const writer = writerOf(t);
        await Promise.all(
          all.map(({ type, pair: { key, value, expiresAtMs } }) =>
            writer.write({
              type,
              layout,
              key,
              bytes: type === "delete" ? undefined : value,
              options: expiresAtMs === 0 ? options : { ...options, ...expiringAt(expiresAtMs) },
            }),
          ),
        );
        return { transaction: t, changes: all };
      },
      // A record depends only on itself and on unique entries, which it also writes.
      { ...retry, isolation: "snapshot" },
    );
    const written = changes.filter(({ type }) => type !== "delete").length;
    const live = pairs.filter(isLive).length;
    counts.records += written;
    counts.present += live - written;
    counts.expired += pairs.length - live;
    // The command may exit next, which would leave the locks of secondary keys.
    await transaction.settled();
    return written;
  };
  await commitInBatches(batch, options, (pairs, retry) =>
    commit(pairs, retry, mayExist).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.reason !== "exists") throw error;
      return commit(pairs, retry, true);
    }),
  );
}
