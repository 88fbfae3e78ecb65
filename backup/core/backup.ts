/**
 * Takes a backup (docs/operate/backup.md). The stores make its files where they can
 * (`store-files.ts`). Where they cannot list the changes since its base, an incremental backup
 * compares the snapshot with that base, so that GC, range deletes and ingestion hide no change.
 */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { ClientError } from "../../client/core/errors.ts";
import { type Chain, checkFiles } from "./chain.ts";
import { asChange, type Compared, differences } from "./comparison.ts";
import { DataFileWriter, type FileInfo } from "./data-file.ts";
import { counted, type Entries, nextChunk } from "./entries.ts";
import { requireNoLateIngestion } from "./late-ingestions.ts";
import { byStart, encodeManifest, gapsOf, MANIFEST, PLAN } from "./manifest.ts";
import { leaveMark, takesMarks } from "./marks.ts";
import { GcBarrier } from "./pd-calls.ts";
import { runPhase } from "./phase.ts";
import { type BackupJob, type BackupRequest, planBackup, recoverFiles } from "./plan.ts";
import { BackupError, damaged, type Run } from "./ports.ts";
import { StoreFiles } from "./store-files.ts";
import { mismatches, verifyRanges } from "./verify.ts";

/** What to do when GC has passed the timestamp. */
const ADVICE: Readonly<Record<BackupJob["state"], string>> = {
  new: "",
  interrupted: ": its GC barrier has expired; start again in an empty directory",
  complete: ": the backup is complete, but only --verify-only can still check it",
};

export async function takeBackup(run: Run, request: BackupRequest): Promise<Chain> {
  const job = await planBackup(run, request);
  const { plan, data, bases } = job;
  const { directory, timestamp } = plan;
  const barrier = data.isRaw
    ? undefined
    : new GcBarrier(run, data.cluster, `rutile-backup-${plan.id}`, timestamp);
  let chain: Chain = [plan, ...bases];
  let isResumable = job.state !== "new";
  const work = async (): Promise<void> => {
    if (!isResumable) {
      // A store that does not serve this kind of data says so before anything is written.
      await data.scan({ start: plan.start, end: `${plan.start}\0` as Key }, timestamp).next();
      await directory.write(PLAN, encodeManifest(plan, run.digest));
    }
    isResumable = true;
    const parts = (await request.onPlanned?.(plan)) ?? [];
    const earlier = job.state === "new" ? [] : await reusableFiles(run, job, request);
    const { files, stray } = await writeMissingFiles(run, job, request, earlier);
    chain = [{ ...plan, files }, ...bases];
    if (request.verify) await verify(run, job, chain);
    const { mark } = request;
    if (mark !== undefined && takesMarks(job)) {
      await leaveMark(job, mark);
      chain = [{ ...plan, files, mark }, ...bases];
    }
    // A verification has compared everything. Without a mark, the database is read-only.
    if (!request.verify && !request.isFollowed && mark !== undefined && !data.isRaw)
      await requireNoLateIngestion(comparedWith(job, chain), chain[0].mark);
    if (parts.length > 0) chain = [{ ...chain[0], parts }, ...bases];
    await request.onCopied?.(chain[0]);
    await directory.write(MANIFEST, encodeManifest(chain[0], run.digest));
    // S3 has no lock. Until this manifest was written, they could be the files of a second run.
    for (const name of stray) await directory.remove(name);
  };
  const held = (body: () => Promise<void>): Promise<void> => barrier?.holdDuring(body) ?? body();
  try {
    if (job.state !== "complete") await held(work);
    else {
      await checkFiles(run, chain, plan);
      if (request.verify && !data.isRaw) await held(() => verify(run, job, chain));
    }
  } catch (error) {
    if (!isResumable || job.state === "complete") await barrier?.release();
    const isKnown = error instanceof ClientError || error instanceof BackupError;
    if (!isKnown || error.reason !== "expired") throw error;
    const advice = ADVICE[job.state === "new" && isResumable ? "interrupted" : job.state];
    const text = `the GC safe point has passed the backup's timestamp ${timestamp}${advice}`;
    throw new BackupError("expired", text);
  }
  await barrier?.release();
  await directory.remove(PLAN);
  return chain;
}

/** The files of earlier runs may be from another history. Those that differ are made again. */
async function reusableFiles(
  run: Run,
  job: BackupJob,
  request: BackupRequest,
): Promise<FileInfo[]> {
  const { plan, bases } = job;
  const files = await recoverFiles(run, plan);
  if (gapsOf(plan, files) === undefined)
    damaged(plan.directory, "*.data", "exceed the backup's range");
  const outdated = new Set<FileInfo>();
  await runPhase(run, "verifying", files, async (file, progress) => {
    const compared = comparedWith(job, [{ ...plan, files: [file] }, ...bases]);
    if ((await nextChunk(mismatches(compared, file, progress))) !== undefined) outdated.add(file);
  });
  if (outdated.size > 0) request.onOutdated?.(outdated.size);
  return files.filter((file) => !outdated.has(file));
}

async function writeMissingFiles(
  run: Run,
  job: BackupJob,
  request: BackupRequest,
  earlier: readonly FileInfo[],
): Promise<{ readonly files: readonly FileInfo[]; readonly stray: readonly string[] }> {
  const { plan, data, bases } = job;
  const { directory } = plan;
  const files = [...earlier];
  const gaps = gapsOf(plan, files)!;
  const stores = await StoreFiles.open(run, job, request.location, files);
  const save = async (writer: DataFileWriter, range: KeyRange): Promise<void> => {
    const { info, bytes } = writer.finish(stores.nextName(), plan.id, range, run.digest);
    await directory.write(info.name, bytes);
    files.push(info);
  };
  await runPhase(run, "backing up", await data.byRegion(gaps), (region, progress) =>
    stores.save(region, progress, (range) => {
      const entries =
        bases.length === 0
          ? counted(data.scan(range, plan.timestamp), progress)
          : differences(comparedWith(job, bases), range, progress, asChange);
      return cutIntoFiles(entries, range, run.sizes.fileBytes, save, stores.isCompressed);
    }),
  );
  request.onWays?.(stores.ways);
  return { files: files.sort(byStart), stray: await stores.strayFiles() };
}

/** One file is saved while the next is filled. */
export async function cutIntoFiles(
  entries: Entries,
  range: KeyRange,
  fileBytes: number,
  save: (writer: DataFileWriter, range: KeyRange) => Promise<void>,
  isCompressed: boolean = false,
): Promise<void> {
  let { start } = range;
  let writer = new DataFileWriter(isCompressed);
  let saving: Promise<void> | undefined;
  try {
    for await (const chunk of entries) {
      for (const entry of chunk) {
        if (writer.bytes >= fileBytes) {
          await saving;
          saving = save(writer, { start, end: entry.key });
          saving.catch(() => undefined);
          [writer, start] = [new DataFileWriter(isCompressed), entry.key];
        }
        writer.add(entry);
      }
    }
  } finally {
    await saving;
  }
  await save(writer, { start, end: range.end });
}

/** Raw data may have changed since it was read, so only its files are checked. */
async function verify(run: Run, job: BackupJob, chain: Chain): Promise<void> {
  const { plan, data } = job;
  if (data.isRaw) return checkFiles(run, chain, plan);
  const advice =
    job.state === "complete"
      ? ""
      : "; an import, index build or range deletion can change the snapshot after the copy: when it has ended, repeat the backup with --resume";
  return verifyRanges(comparedWith(job, chain), await data.byRegion([plan]), advice);
}

function comparedWith({ data, plan, hasNewStores }: BackupJob, chain: Compared["chain"]): Compared {
  return { data, chain, prefix: EMPTY_KEY, timestamp: plan.timestamp, hasNewStores };
}
