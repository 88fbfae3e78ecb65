/** Scans and ingests the transactional or raw keys of a cluster. */
import { EMPTY_BYTES, inRange, type Key } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import * as kvrpcpb from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../../client/core/calls/backoff.ts";
import {
  type Cluster,
  type Located,
  REPEATABLE,
  type Sent,
} from "../../client/core/routing/cluster.ts";
import { keyFailure } from "../../client/core/locks/key-errors.ts";
import { pageOf, type PageRequest } from "../../client/core/routing/paging.ts";
import { RegionReadAhead } from "../../client/core/routing/region-scan.ts";
import { MessageTooLarge } from "../../client/core/calls/call-errors.ts";
import { ReplySizer, TARGET_BYTES } from "../../client/core/routing/reply-size.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import { Snapshot } from "../../client/core/reads/snapshot.ts";
import { requireKept } from "../../client/core/pd/barriers.ts";
import { type Entries, type Entry, quoted } from "./entries.ts";
import type { Scope } from "./manifest.ts";
import { backoffOf, refuse, type Run } from "./ports.ts";

export interface EntryPage {
  readonly entries: readonly Entry[];
  readonly next: Key | undefined;
}

export class ClusterData {
  readonly run: Run;
  readonly cluster: Cluster;
  readonly isRaw: boolean;
  /** The column family, as requests name it. */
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

  now(): Promise<Timestamp> {
    return this.cluster.placement.timestamp(this.backoff());
  }

  /**
   * Cuts ranges at the current region borders. This only divides work: they may change. The
   * leaders' stores take turns in the result, so that concurrent workers use all of them.
   */
  async byRegion(ranges: readonly KeyRange[]): Promise<KeyRange[]> {
    const cut: { readonly range: KeyRange; readonly round: number }[] = [];
    const counts = new Map<number, number>();
    const regions = new RegionReadAhead(this.cluster);
    for (const { start: first, end } of ranges) {
      for (let start: Key | undefined = first; start !== undefined;) {
        const located: Located = await regions.locate(this.backoff(), { start, end });
        const range: KeyRange = within({ start, end }, located);
        const round = counts.get(located.route.peer.storeId) ?? 0;
        counts.set(located.route.peer.storeId, round + 1);
        cut.push({ range, round });
        start = range.end === end ? undefined : range.end;
      }
    }
    return cut.sort((a, b) => a.round - b.round).map(({ range }) => range);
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

  /** Some of the first keys of a range, from one region. None only if it has none there. */
  keyPage({ start, end }: KeyRange, at: Timestamp, limit: number): Promise<EntryPage> {
    const request = { start, end, limit, reverse: false, keysOnly: true, sizer: new ReplySizer() };
    if (this.isRaw) return this.#rawPage(request, true);
    const snapshot = new Snapshot(this.cluster, new LockResolver(this.cluster), at, {});
    return this.#snapshotPage(snapshot, request);
  }

  /** Writes ascending puts. Repeating it is harmless. */
  async ingest(entries: readonly Entry[], commitTs: Timestamp): Promise<void> {
    let backoff = this.backoff();
    for (let rest = entries, most = entries.length; rest.length > 0;) {
      const first = rest[0]!.key;
      const located = await this.cluster.locate(backoff, first);
      const batch = rest.filter(({ key }, i) => i < most && inRange(key, first, located.end));
      try {
        const sent = await this.#send(backoff, located, batch, commitTs);
        if (sent.type === "moved") continue;
        if (sent.response.error !== "") refuse(`cannot ingest: ${sent.response.error}`);
        rest = rest.slice(batch.length);
        backoff = this.backoff();
      } catch (error) {
        if (!(error instanceof MessageTooLarge)) throw error;
        most = Math.floor(batch.length / 2);
        if (most > 0) continue;
        refuseLarge(first);
      }
    }
  }

  /** Writes a raw key unless it exists, and otherwise returns its value. */
  async insertRaw(entry: Entry, now: Timestamp): Promise<Uint8Array | undefined> {
    const { key, value = EMPTY_BYTES, expiresAt } = entry;
    const ttl = BigInt(expiresAt && Math.max(1, expiresAt - Math.floor(physicalOf(now) / 1000)));
    const fields = { key, value, previousNotExist: true, cf: this.cf, ttl, expiresAt };
    // A repeated call finds the value of the first one.
    const fenced = { ...REPEATABLE, isFenced: true };
    const { error, succeed, previousValue } = await this.cluster
      .send<"RawCompareAndSwap">(this.backoff(), key, fenced, (context) => ({
        method: "RawCompareAndSwap",
        request: kvrpcpb.RawCASRequest.make({ context, ...fields }),
      }))
      .catch((failure: unknown) => {
        if (failure instanceof MessageTooLarge) refuseLarge(key);
        throw failure;
      });
    if (error !== "") refuse(`cannot write ${quoted(key)}: ${error}`);
    return succeed ? undefined : previousValue;
  }

  #send(
    backoff: Backoff,
    located: Located,
    batch: readonly Entry[],
    commitVersion: Timestamp,
  ): Promise<Sent<"RawBatchPut" | "KvImport">> {
    if (this.isRaw) {
      const pairs = batch.map(({ key, value = EMPTY_BYTES, expiresAt }) =>
        kvrpcpb.KvPair.make({ key, value, expiresAt }),
      );
      const fenced = { ...REPEATABLE, isFenced: true };
      return this.cluster.sendTo(backoff, located, fenced, (context) => ({
        method: "RawBatchPut",
        request: kvrpcpb.RawBatchPutRequest.make({ context, pairs, cf: this.cf }),
      }));
    }
    const mutations = batch.map(({ key, value = EMPTY_BYTES, expiresAt: expiresAtMs }) => {
      const op = expiresAtMs === 0 ? kvrpcpb.Op.Put : kvrpcpb.Op.ExpiringPut;
      return kvrpcpb.Mutation.make({ op, key, value, expiresAtMs });
    });
    return this.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvImport",
      request: kvrpcpb.ImportRequest.make({ mutations, commitVersion, context }),
    }));
  }

  async #snapshotPage(snapshot: Snapshot, request: PageRequest): Promise<EntryPage> {
    const { pairs, next } = await snapshot.page(this.backoff(), request);
    const { stores, placement, ports } = this.cluster;
    // A barrier does not bind every collector of TiKV, so even a young snapshot may lose versions.
    if (!stores.areRutile && ports.database === undefined)
      await requireKept(placement, this.backoff(), snapshot.timestamp);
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

const refuseLarge = (key: Key): never =>
  refuse(`the value of ${quoted(key)} exceeds the target's raftstore.raft-entry-max-size`);
