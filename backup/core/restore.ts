/**
 * Restores a chain of backups (docs/operate/backup.md). All checks come before the first write. A
 * restore keeps no record of its progress: a resumed one writes the keys that the target lacks.
 * It uploads data files, and sends the entries of those that the stores do not take in batches.
 * With `replace`, it makes up the differences between the target and the backup as ordinary writes.
 */
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import {
  EVERYWHERE,
  hullOf,
  isEmptyRange,
  type KeyRange,
  within,
} from "../../engine/base/range.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
import { type ChainFiles, chainFiles, entriesIn } from "./chain-files.ts";
import { type Chain, checkFiles, filesIn } from "./chain.ts";
import { ClusterData } from "./cluster-data.ts";
import { type Compared, differences } from "./comparison.ts";
import { buildFiles } from "./data-file.ts";
import {
  count,
  type Entries,
  type Entry,
  nextChunk,
  quoted,
  sizeOf,
  withoutPrefix,
  withPrefix,
} from "./entries.ts";
import { byStart } from "./manifest.ts";
import { earlyExpiry } from "./early-expiry.ts";
import { dataSizeOf, FileUploads, type RestoreWays } from "./file-uploads.ts";
import { checkKeyspace, clusterInfo, GcBarrier, timestampAbove } from "./pd-calls.ts";
import { forEachConcurrently, runPhase } from "./phase.ts";
import { type Progress, refuse, type Run, type Totals } from "./ports.ts";
import { requireNoLocks, requireTtl, splitAndScatter } from "./target.ts";
import { commitEntries } from "./transactions.ts";
import { verifyRanges } from "./verify.ts";
import type { ColumnFamily } from "../../engine/storage/types.ts";
import { RawClient } from "../../client/core/raw/raw-client.ts";

const BATCH_KEYS = 1024;
/** For each range that is being restored. */
const UPLOADS_IN_FLIGHT = 2;
const BATCHES_IN_FLIGHT = 8;
/**
 * Without uploads, a store that gets one range at a time flushes disjoint tables, which need no
 * compaction.
 */
const STORES_PER_RANGE = 3;

export interface RestoreRequest {
  readonly chain: Chain;
  /** The bounds are keys as the backup has them. */
  readonly range?: KeyRange | undefined;
  /** Put before every restored key. */
  readonly addPrefix: Key;
  /** The default is the backup's keyspace. */
  readonly keyspace?: string | undefined;
  /** Makes a range equal to the backup, whatever it holds. */
  readonly replace?: boolean;
  /**
   * Moves the cluster's time ahead to the backup's, however far, and even if values then expire
   * early.
   */
  readonly allowsEarlyExpiry?: boolean;
  readonly resume: boolean;
  readonly verify: boolean;
  /** Tells how the data files have reached the stores. */
  readonly onWays?: ((ways: RestoreWays) => void) | undefined;
  /** Awaited after the checks, before anything in the target changes. */
  readonly afterCheck?: (() => Promise<void>) | undefined;
  /** Keys of the target that the caller writes itself. They are not checked or verified either. */
  readonly keysToSkip?: (() => Promise<readonly Key[]>) | undefined;
  /** Called after all checks, to run the writes. */
  readonly aroundWrites?:
    ((write: () => Promise<RestoreResult>) => Promise<RestoreResult>) | undefined;
}

export interface RestoreResult extends Totals {
  /** Keys that an earlier run had restored. */
  readonly present: number;
  /** Keys whose TTL was over. They are among `keys`, except with `replace`. */
  readonly expired: number;
  /** With `replace`: keys that the backup does not have. They are not among `keys`. */
  readonly deleted?: number;
  /** With `replace`, the target is unchanged up to it. */
  readonly commitTs: Timestamp;
}

/** A range of the target that becomes one region. */
interface TargetRegion extends KeyRange {
  state: "empty" | "partial" | "complete";
}

export async function restoreBackup(run: Run, request: RestoreRequest): Promise<RestoreResult> {
  const restore = new Restore(run, request);
  const { keys: present } = await restore.check();
  await request.afterCheck?.();
  return await restore.write(present);
}

class Restore {
  readonly #run: Run;
  readonly #request: RestoreRequest;
  readonly #data: ClusterData;
  /** The bounds are keys as the backup has them. */
  readonly #range: KeyRange;
  readonly #regions: readonly TargetRegion[];
  #skipped: ReadonlySet<Key> = new Set();
  /** The same keys as the backup has them, in order. */
  #omitted: readonly Key[] = [];
  #uploads: FileUploads | undefined;
  #expired = 0;

  constructor(run: Run, request: RestoreRequest) {
    const [backup] = request.chain;
    const { addPrefix: prefix, keyspace = backup.keyspace } = request;
    this.#run = run;
    this.#request = request;
    this.#data = new ClusterData(run, { ...backup, keyspace });
    this.#range = within(request.range ?? EVERYWHERE, backup);
    if (isEmptyRange(this.#range)) refuse("the key range lies outside that of the backup");
    this.#regions = divide(request.chain, this.#range, run.sizes.regionBytes).map((range) => ({
      ...withPrefix(prefix, range),
      state: "empty",
    }));
  }

  /** Returns what the target already holds. */
  async check(): Promise<Totals> {
    const [run, data, { chain }] = [this.#run, this.#data, this.#request];
    const info = await clusterInfo(run, data.cluster);
    const { apiVersion, tooOld } = info;
    if (info.isTikv)
      refuse(
        "the target is TiKV, which cannot ingest this format: restore into Rutile, and then move the keys with ctl export and ctl import",
      );
    if (tooOld !== undefined)
      refuse(`${tooOld}: upgrade or remove it, or restore with the command of its release`);
    const keyspace = data.cluster.placement.keyspaceName;
    // A keyspace's prefix is added to transactional keys as for any client.
    const fitsKeyspace = apiVersion === 2 && !data.isRaw;
    if (apiVersion !== chain[0].apiVersion && !(fitsKeyspace && keyspace !== undefined)) {
      refuse(
        `API version mismatch: the backup is of API V${chain[0].apiVersion}, but the target uses API V${apiVersion}${fitsKeyspace ? ": name a keyspace with --keyspace" : ""}`,
      );
    }
    checkKeyspace(info, { ...chain[0], ...hullOf(this.#regions), keyspace });
    const files = chain.flatMap((backup) => filesIn(backup, this.#range));
    if (data.isRaw && files.some(({ expiring }) => expiring > 0))
      await requireTtl(data, this.#regions[0]!.start);
    const { replace = false, addPrefix } = this.#request;
    if (!replace) this.#uploads = await FileUploads.open(data, chain, addPrefix);
    this.#skipped = new Set(await this.#request.keysToSkip?.());
    this.#omitted = [...this.#skipped].map((key) => key.slice(addPrefix.length) as Key).sort();
    await checkFiles(run, chain, this.#range, this.#uploads?.isIntact);
    if (replace) return { keys: 0, bytes: 0 };
    return runPhase(run, "checking target", this.#regions, (region, progress) =>
      this.#checkRegion(region, progress),
    );
  }

  async #checkExpiry(): Promise<void> {
    const { chain, allowsEarlyExpiry } = this.#request;
    if (allowsEarlyExpiry === true) return;
    const loss = await earlyExpiry(this.#run, physicalOf(chain[0].timestamp));
    if (loss === undefined) return;
    refuse(
      `the backup is from a clock that is ahead: ${loss}. Wait that long, or accept it with --allow-early-expiry`,
    );
  }

  async write(present: number): Promise<RestoreResult> {
    const [run, data, { chain, verify }] = [this.#run, this.#data, this.#request];
    const allowFarAhead = this.#request.allowsEarlyExpiry === true;
    const move = { check: () => this.#checkExpiry(), allowFarAhead };
    const commitTs = await (data.isRaw
      ? data.now()
      : timestampAbove(run, data.cluster, chain[0].timestamp, move));
    const work = async (): Promise<Omit<RestoreResult, "present">> => {
      if (this.#request.replace === true) return this.#replace(commitTs);
      const regions = this.#regions.filter(({ state }) => state !== "complete");
      const borders = regions.slice(1).map(({ start }) => start);
      const info = await clusterInfo(run, data.cluster);
      await splitAndScatter(data, borders, info);
      const ranges = this.#uploads ? info.stores : Math.ceil(info.stores / STORES_PER_RANGE);
      const concurrency = Math.min(run.concurrency, ranges);
      const { keys, bytes } = await runPhase(
        { ...run, concurrency },
        "restoring",
        regions,
        (region, progress) => this.#writeRegion(region, commitTs, progress),
      );
      if (this.#uploads !== undefined) this.#request.onWays?.(this.#uploads.ways);
      if (verify) await verifyRanges(this.#comparedAt(await data.now()), this.#regions);
      return { keys, bytes, expired: this.#expired, commitTs };
    };
    const all = async (): Promise<RestoreResult> => ({ ...(await work()), present });
    const write = (): Promise<RestoreResult> => this.#request.aroundWrites?.(all) ?? all();
    if (data.isRaw) return write();
    const barrier = new GcBarrier(run, data.cluster, `rutile-restore-${commitTs}`, commitTs - 1n);
    return barrier.holdDuring(write).finally(() => barrier.release());
  }

  async #replace(commitTs: Timestamp): Promise<Omit<RestoreResult, "present">> {
    const [run, data] = [this.#run, this.#data];
    const now = physicalOf(commitTs) / (data.isRaw ? 1000 : 1);
    const compared = this.#comparedAt(commitTs);
    let deleted = 0;
    const replaceRegion = async (region: TargetRegion, progress: Progress): Promise<void> => {
      const changes = differences(compared, region, { keys: 0, bytes: 0 }, (saved, found) => {
        const isLive = saved !== undefined && (saved.expiresAt === 0 || saved.expiresAt > now);
        if (isLive) return saved;
        if (saved !== undefined) this.#expired += 1;
        return found && { key: found.key, value: undefined, expiresAt: 0 };
      });
      for await (const batch of batchesOf(changes, run.sizes.batchBytes)) {
        await this.#change(batch, commitTs);
        const puts = batch.filter(({ value }) => value !== undefined);
        count(puts, progress);
        deleted += batch.length - puts.length;
      }
    };
    const { keys, bytes } = await runPhase(run, "restoring", this.#regions, replaceRegion);
    if (this.#request.verify) await verifyRanges(this.#comparedAt(await data.now()), this.#regions);
    return { keys, bytes, deleted, expired: this.#expired, commitTs };
  }

  /** Puts and deletes, as any client would. */
  async #change(batch: readonly Entry[], commitTs: Timestamp): Promise<void> {
    const [run, data, [{ cf }]] = [this.#run, this.#data, this.#request.chain];
    const options = { timeoutMs: run.timeoutMs, signal: run.stop };
    if (!data.isRaw) {
      await commitEntries(new TxnClient(data.cluster), options, batch);
      return;
    }
    const gone = batch.filter(({ value }) => value === undefined).map(({ key }) => keyToBytes(key));
    await data.ingest(
      batch.filter(({ value }) => value !== undefined),
      commitTs,
    );
    const columnFamily = cf as ColumnFamily;
    await new RawClient(data.cluster).batchDelete(gone, { ...options, columnFamily });
  }

  async #checkRegion(region: TargetRegion, progress: Progress): Promise<void> {
    const data = this.#data;
    const now = await data.now();
    if (!data.isRaw) await requireNoLocks(data, region, now);
    let first: Entry | undefined;
    for await (const chunk of data.scan(region, now))
      if ((first = chunk.find(({ key }) => !this.#skipped.has(key))) !== undefined) break;
    if (first === undefined) return;
    if (!this.#request.resume) {
      const advice = "--resume continues an interrupted restore; --replace overwrites a range";
      refuse(`the target is not empty: it holds key ${quoted(first.key)} (${advice})`);
    }
    region.state = "complete";
    const missing = this.#missing(region, now, progress);
    while ((await nextChunk(missing)) !== undefined) region.state = "partial";
  }

  async #writeRegion(region: TargetRegion, commitTs: Timestamp, progress: Progress): Promise<void> {
    const [run, uploads, { chain, addPrefix: prefix }] = [this.#run, this.#uploads, this.#request];
    const filesFor = (range: KeyRange): ChainFiles => {
      const own = withoutPrefix(prefix, range);
      if (region.state === "empty") return chainFiles(run, chain, own, this.#omitted);
      return buildFiles(this.#missing(range, commitTs), prefix, own, run.sizes.fileBytes);
    };
    const sendBatches = (range: KeyRange): Promise<void> => {
      const entries = entriesIn(run, chain, withoutPrefix(prefix, range), filesFor(range), prefix);
      return this.#sendBatches(entries, commitTs, progress);
    };
    if (uploads === undefined) return sendBatches(region);
    const sections = uploads.sections(withoutPrefix(prefix, region));
    await forEachConcurrently(run, UPLOADS_IN_FLIGHT, sections, async (section) => {
      if (!section.takesFiles) return sendBatches(withPrefix(prefix, section));
      const left = await uploads.upload(section, filesFor, commitTs, (written) => {
        progress.keys += written.puts;
        progress.bytes += written.dataBytes + written.puts * prefix.length;
        this.#expired += written.expired;
      });
      for (const range of left) await sendBatches(range);
    });
  }

  /** Expired values are written too: only the stores decide what is visible. */
  #sendBatches(entries: Entries, commitTs: Timestamp, progress: Progress): Promise<void> {
    const [run, data] = [this.#run, this.#data];
    const batches = batchesOf(entries, run.sizes.batchBytes);
    const now = physicalOf(commitTs) / (data.isRaw ? 1000 : 1);
    return forEachConcurrently(run, BATCHES_IN_FLIGHT, batches, async (batch) => {
      await data.ingest(batch, commitTs);
      count(batch, progress);
      for (const { expiresAt } of batch)
        if (expiresAt !== 0 && expiresAt <= now) this.#expired += 1;
    });
  }

  /** The entries that the target lacks. Refuses a target with anything that is not the backup's. */
  #missing(range: KeyRange, at: Timestamp, present: Totals = { keys: 0, bytes: 0 }): Entries {
    return differences(this.#comparedAt(at), range, present, (saved, found) => {
      if (found === undefined) return saved;
      return refuse(
        `cannot resume: key ${quoted(found.key)} of the target is not from this backup`,
      );
    });
  }

  #comparedAt(timestamp: Timestamp): Compared {
    const { chain, addPrefix: prefix } = this.#request;
    return {
      data: this.#data,
      chain,
      prefix,
      timestamp,
      hasNewStores: true,
      skipped: this.#skipped,
    };
  }
}

/** Cuts `range` at file borders into ranges of about `regionBytes`. */
function divide(chain: Chain, range: KeyRange, regionBytes: number): KeyRange[] {
  const starts: Key[] = [range.start];
  let bytes = 0;
  for (const file of chain.flatMap((backup) => filesIn(backup, range)).sort(byStart)) {
    if (bytes >= regionBytes && file.start > starts.at(-1)!) {
      starts.push(file.start);
      bytes = 0;
    }
    bytes += dataSizeOf(file);
  }
  return starts.map((start, i) => ({ start, end: starts[i + 1] ?? range.end }));
}

/** A batch has at most `maxBytes`, or a single entry. */
async function* batchesOf(entries: Entries, maxBytes: number): Entries {
  for await (const chunk of entries) {
    for (let start = 0, end = 0; start < chunk.length; start = end) {
      for (let bytes = 0; end < chunk.length && end - start < BATCH_KEYS; end++) {
        bytes += sizeOf(chunk[end]!);
        if (bytes > maxBytes && end > start) break;
      }
      yield chunk.slice(start, end);
    }
  }
}
