/** A snapshot that reads from the simulator's archive of versions, and so sends no message. */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { misuse } from "../../client/core/arguments.ts";
import type { Backoff } from "../../client/core/calls/backoff.ts";
import type { Pair } from "../../client/core/bytes.ts";
import { setConnection } from "../../client/core/connection.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import type { Page, PageRequest } from "../../client/core/routing/paging.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import { markAsArchived } from "../../client/core/reads/internals.ts";
import { Snapshot } from "../../client/core/reads/snapshot.ts";
import { checkedTimestamp } from "../../client/core/reads/timestamps.ts";
import { GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import {
  countUpTo,
  type KeyHistory,
  rangeOfKey,
  valueAt,
  type VersionArchive,
} from "../../sim/checkers/version-archive.ts";

type Found = Pair & { readonly commitTs: bigint };

export class ArchivedSnapshot extends Snapshot {
  readonly #archive: VersionArchive;
  readonly #cluster: Cluster;

  /** `cluster` only translates keys and checks options. */
  constructor(archive: VersionArchive, cluster: Cluster, timestamp: Timestamp) {
    super(cluster, new LockResolver(cluster), timestamp, {});
    setConnection(this, cluster);
    markAsArchived(this);
    this.#archive = archive;
    this.#cluster = cluster;
  }

  override at(timestamp: bigint): Snapshot {
    const at = checkedTimestamp(timestamp);
    if (at > this.timestamp) misuse("the timestamp", `at most ${this.timestamp}`, at);
    return new ArchivedSnapshot(this.#archive, this.#cluster, at);
  }

  override getVersion(_: Backoff, key: Key): Promise<GetResponse> {
    return Promise.resolve(GetResponse.make(this.#find(key)[0] ?? { notFound: true }));
  }

  override getKeys(_: Backoff, keys: readonly Key[]): Promise<Map<Key, Pair>> {
    const pairs = keys.flatMap((key) => this.#find(key));
    return Promise.resolve(new Map(pairs.map((pair) => [pair.key, pair])));
  }

  override page(_: Backoff, request: PageRequest): Promise<Page> {
    const { limit, reverse, keysOnly } = request;
    const pairs: Pair[] = [];
    for (const history of this.#archive.scan(this.#cluster.keys.regionRange(request), reverse)) {
      const [found] = this.#read([history]);
      if (found === undefined) continue;
      if (pairs.push(keysOnly ? { ...found, value: new Uint8Array() } : found) === limit)
        return Promise.resolve({
          pairs,
          next: reverse ? found.key || undefined : keyAfter(found.key),
        });
    }
    return Promise.resolve({ pairs, next: undefined });
  }

  #find(key: Key): readonly Found[] {
    return this.#read(this.#archive.within(rangeOfKey(this.#cluster.keys.regionKey(key))));
  }

  #read(histories: readonly KeyHistory[]): readonly Found[] {
    return histories.flatMap(({ key, versions }) => {
      let at = countUpTo(versions, this.timestamp) - 1;
      while (versions[at]?.type === "lock") at -= 1;
      const value = valueAt(versions[at], this.timestamp)?.slice();
      if (value === undefined) return [];
      const { commitTs, expiresAtMs } = versions[at]!;
      return { key: this.#cluster.keys.withoutPrefix(key), value, commitTs, expiresAtMs };
    });
  }
}
