/** Scans and ingests the transactional or raw keys of a cluster. */
import { EMPTY_BYTES, inRange, type Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import * as kvrpcpb from "../../protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../backoff.ts";
import { type Cluster, type Located, REPEATABLE, type SendOptions, type Sent } from "../cluster.ts";
import { keyFailure } from "../key-errors.ts";
import { pageOf, type PageRequest } from "../paging.ts";
import { MessageTooLarge, ReplySizer, TARGET_BYTES } from "../reply-size.ts";
import { LockResolver } from "../resolver.ts";
import { Snapshot } from "../snapshot.ts";
import { type Batch, count, cutBatches, type Entries, type Entry, quoted } from "./entries.ts";
import type { Scope } from "./manifest.ts";
import { backoffOf, refuse, type Run } from "./ports.ts";

const UPLOAD_ATTEMPTS = 3;
/** A busy store may ingest an upload this slowly. Sending it again would only add to its work. */
const LEAST_BYTES_PER_MS = 200;

export interface EntryPage {
  readonly entries: readonly Entry[];
  readonly next: Key | undefined;
}

export class ClusterData {
  readonly run: Run;
  readonly cluster: Cluster;
  readonly isRaw: boolean;
  /** As requests name it. */
  readonly cf: string;

  constructor(run: Run, { mode, keyspace, cf }: Scope) {
    this.run = run;
    this.cluster = run.connect(mode, keyspace);
    this.isRaw = mode === "raw";
    this.cf = cf === "default" ? "" : cf;
  }

  backoff(): Backoff {
    return backoffOf(this.run, this.cluster);
  }

  /** For the last part of an upload of so many bytes, whose reply waits for the ingestion. */
  patienceFor(bytes: number): readonly [Backoff, SendOptions] {
    const extraMs = 1000 * Math.floor(bytes / LEAST_BYTES_PER_MS / 1000);
    const backoff = backoffOf(
      { ...this.run, timeoutMs: this.run.timeoutMs + extraMs },
      this.cluster,
    );
    return [backoff, { ...REPEATABLE, timeoutMs: REPEATABLE.timeoutMs + extraMs }];
  }

  now(): Promise<Timestamp> {
    return this.cluster.placement.timestamp(this.backoff());
  }

  /**
   * Cuts ranges at the current region borders. This only divides work: they may change. The
   * leaders' stores take turns in the result, so that concurrent workers use all of them.
   */
  async byRegion(ranges: readonly KeyRange[]): Promise<KeyRange[]> {
    const parts: { readonly part: KeyRange; readonly round: number }[] = [];
    const counts = new Map<number, number>();
    for (const { start: first, end } of ranges) {
      for (let start: Key | undefined = first; start !== undefined;) {
        const located: Located = await this.cluster.locate(this.backoff(), start);
        const part: KeyRange = within({ start, end }, located);
        const round = counts.get(located.route.peer.storeId) ?? 0;
        counts.set(located.route.peer.storeId, round + 1);
        parts.push({ part, round });
        start = part.end === end ? undefined : part.end;
      }
    }
    return parts.sort((a, b) => a.round - b.round).map(({ part }) => part);
  }

  /** Reads one page ahead. Raw data has no versions, and ignores `timestamp`. */
  async *scan({ start, end }: KeyRange, timestamp: Timestamp, keysOnly = false): Entries {
    const snapshot = new Snapshot(this.cluster, new LockResolver(this.cluster), timestamp, {});
    const limit = this.run.sizes.pageKeys;
    const common = { end, limit, reverse: false, keysOnly, sizer: new ReplySizer() };
    const fetch = (from: Key | undefined): Promise<EntryPage> | undefined => {
      if (from === undefined || isEmptyRange({ start: from, end })) return undefined;
      const request = { ...common, start: from };
      const page = this.isRaw ? this.#rawPage(request) : this.#snapshotPage(snapshot, request);
      // The consumer may stop before it awaits this page.
      page.catch(() => undefined);
      return page;
    };
    for (let page = fetch(start); page !== undefined;) {
      const { entries, next } = await page;
      page = fetch(next);
      if (entries.length > 0) yield entries;
    }
  }

  /** The first keys of a range, from one region. */
  keyPage(
    { start, end }: KeyRange,
    at: Timestamp,
    limit: number,
    skipTransactional: boolean,
  ): Promise<EntryPage> {
    const request = { start, end, limit, reverse: false, keysOnly: true, sizer: new ReplySizer() };
    if (this.isRaw) return this.#rawPage(request, skipTransactional);
    const snapshot = new Snapshot(this.cluster, new LockResolver(this.cluster), at, {});
    return this.#snapshotPage(snapshot, request);
  }

  /**
   * Sends ascending batches as one upload for each region, and returns the batches that are not
   * known to be written. An upload is lost if its region splits or changes its leader.
   */
  async upload(batches: readonly Batch[], commitTs: Timestamp): Promise<readonly Batch[]> {
    const failed: Batch[] = [];
    for (let rest = batches, attempts = 1; rest.length > 0; attempts++) {
      const located = await this.cluster.locate(this.backoff(), rest[0]![0]!.key);
      const [inside, behind] = cutBatches(rest, located.end);
      const isWritten = await this.#uploadTo(located, inside, commitTs);
      if (!isWritten && attempts < UPLOAD_ATTEMPTS) continue;
      if (!isWritten) failed.push(...inside);
      [rest, attempts] = [behind, 0];
    }
    return failed;
  }

  async #uploadTo(
    located: Located,
    batches: readonly Batch[],
    commitTs: Timestamp,
  ): Promise<boolean> {
    const { random } = this.cluster.ports;
    const half = (): string =>
      Math.floor(random.next() * 2 ** 32)
        .toString(16)
        .padStart(8, "0");
    const uuid = half() + half();
    const totals = { keys: 0, bytes: 0 };
    try {
      for (const [i, batch] of batches.entries()) {
        const part = { uuid, offset: totals.keys, last: i + 1 === batches.length };
        count(batch, totals);
        const patience = this.patienceFor(part.last ? totals.bytes : 0);
        const sent = await this.#send(patience, located, batch, commitTs, part);
        if (sent.type === "moved" || sent.response.error !== "") return false;
        if (!sent.response.staged) return false;
      }
      return true;
    } catch (error) {
      if (error instanceof MessageTooLarge) return false;
      throw error;
    }
  }

  /** Writes ascending puts. Repeating it is harmless. */
  async ingest(entries: readonly Entry[], commitTs: Timestamp): Promise<void> {
    let backoff = this.backoff();
    for (let rest = entries, most = entries.length; rest.length > 0;) {
      const first = rest[0]!.key;
      const located = await this.cluster.locate(backoff, first);
      const batch = rest.filter(({ key }, i) => i < most && inRange(key, first, located.end));
      try {
        const sent = await this.#send([backoff, REPEATABLE], located, batch, commitTs);
        if (sent.type === "moved") continue;
        if (sent.response.error !== "") refuse(`cannot ingest: ${sent.response.error}`);
        rest = rest.slice(batch.length);
        backoff = this.backoff();
      } catch (error) {
        if (!(error instanceof MessageTooLarge)) throw error;
        most = Math.floor(batch.length / 2);
        if (most > 0) continue;
        refuse(`the value of ${quoted(first)} exceeds the target's raftstore.raft-entry-max-size`);
      }
    }
  }

  #send(
    [backoff, options]: readonly [Backoff, SendOptions],
    located: Located,
    batch: readonly Entry[],
    commitVersion: Timestamp,
    upload?: kvrpcpb.UploadPart,
  ): Promise<Sent<"RawBatchPut" | "KvImport">> {
    if (this.isRaw) {
      const pairs = batch.map(({ key, value = EMPTY_BYTES, expiresAt }) =>
        kvrpcpb.KvPair.make({ key, value, expiresAt }),
      );
      const fenced = { ...options, isFenced: true };
      return this.cluster.sendTo(backoff, located, fenced, (context) => ({
        method: "RawBatchPut",
        request: kvrpcpb.RawBatchPutRequest.make({ context, pairs, cf: this.cf, upload }),
      }));
    }
    const mutations = batch.map(({ key, value = EMPTY_BYTES, expiresAt: expiresAtMs }) => {
      const op = expiresAtMs === 0 ? kvrpcpb.Op.Put : kvrpcpb.Op.ExpiringPut;
      return kvrpcpb.Mutation.make({ op, key, value, expiresAtMs });
    });
    return this.cluster.sendTo(backoff, located, options, (context) => ({
      method: "KvImport",
      request: kvrpcpb.ImportRequest.make({ mutations, commitVersion, context, upload }),
    }));
  }

  async #snapshotPage(snapshot: Snapshot, request: PageRequest): Promise<EntryPage> {
    const { pairs, next } = await snapshot.page(this.backoff(), request);
    const entries = pairs.map(({ key, value, expiresAtMs }) => ({
      key,
      value,
      expiresAt: expiresAtMs,
    }));
    return { entries, next };
  }

  async #rawPage(request: PageRequest, skipTransactional = false): Promise<EntryPage> {
    const { cluster } = this;
    const backoff = this.backoff();
    const { keysOnly: keyOnly } = request;
    const common = {
      cf: this.cf,
      pageBytes: TARGET_BYTES,
      keyOnly,
      withExpiry: !keyOnly,
      skipTransactional,
    };
    let entries: readonly Entry[] = [];
    const page = await pageOf(
      cluster,
      backoff,
      request,
      async (located, startKey, endKey, limit) => {
        const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
          method: "RawScan",
          request: kvrpcpb.RawScanRequest.make({ context, startKey, endKey, limit, ...common }),
        }));
        if (sent.type === "moved") return undefined;
        const { kvs, hasMore } = sent.response;
        if (kvs[0]?.error !== undefined) throw keyFailure(kvs[0].error);
        entries = kvs;
        return { pairs: kvs, hasMore };
      },
    );
    return { entries, next: page.next };
  }
}
