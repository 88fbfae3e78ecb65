/**
 * The mark of a backup's log (docs/design/backups.md#backups). It lies in the log's first region,
 * and is advanced before each segment is written. An older copy of the data has it at an earlier
 * time.
 */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { DataFileRequest, ScanRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../../client/core/calls/backoff.ts";
import { type Cluster, REPEATABLE } from "../../client/core/routing/cluster.ts";
import type { Segment } from "./log-segment.ts";

const MAX_ID = 2n ** 64n - 1n;

export class LogMark {
  readonly #cluster: Cluster;
  readonly #key: Key;
  #nextId: bigint;
  /** The last mark that the log has recorded, which the cluster must still have. */
  #recorded: { readonly id: bigint; readonly ts: Timestamp } | undefined;

  /** The ids of new marks begin after `randomId`, because the snapshot may have used that id. */
  constructor(cluster: Cluster, key: Key, randomId: bigint, { mark: id, to: ts }: Segment) {
    this.#cluster = cluster;
    this.#key = key;
    this.#nextId = idAfter(randomId);
    this.#recorded = id === undefined ? undefined : { id, ts };
  }

  /** Undefined if the stores record no mark: below feature level 7, or for this user. */
  get id(): bigint | undefined {
    return this.#recorded?.id;
  }

  /** If the cluster lacks the earlier mark, this calls `onMissing` and begins a new one. */
  async advance(backoff: Backoff, ts: Timestamp, onMissing: () => void): Promise<void> {
    if ((await this.#record(backoff, ts)) || this.#recorded === undefined) return;
    // The other history may return, and must not pass for this one.
    [this.#recorded, this.#nextId] = [undefined, idAfter(this.#nextId)];
    onMissing();
    await this.#record(backoff, ts);
  }

  async #record(backoff: Backoff, ts: Timestamp): Promise<boolean> {
    const [key, id] = [this.#key, this.#nextId];
    const { id: baseMark = 0n, ts: baseVersion = 0n } = this.#recorded ?? {};
    const file = DataFileRequest.make({ mark: id, isLog: true, baseMark, baseVersion });
    const fields = { startKey: key, endKey: keyAfter(key), version: ts, file };
    const { isMarked } = await this.#cluster.send<"KvScan">(
      backoff,
      key,
      REPEATABLE,
      (context) => ({
        method: "KvScan",
        request: ScanRequest.make({ context, ...fields }),
      }),
    );
    if (isMarked) this.#recorded = { id, ts };
    return isMarked;
  }
}

const idAfter = (id: bigint): bigint => (id % MAX_ID) + 1n;
