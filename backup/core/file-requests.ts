/** Asks stores for the data files of a snapshot, and resolves the locks that are in the way. */
import { EMPTY_KEY, type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import {
  type DataFile,
  DataFileRequest,
  type KeyError,
  RawScanRequest,
  type RawScanResponse,
  ScanRequest,
  type ScanResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../client/core/routing/cluster.ts";
import { describeLock, keyFailure } from "../../client/core/locks/key-errors.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import type { ClusterData } from "./cluster-data.ts";
import { withoutPrefix, withPrefix } from "./entries.ts";

/** A store's answer for a range within one region. */
export interface Made {
  readonly range: KeyRange;
  readonly name: string;
  readonly storeId: number;
  /** Undefined if the store makes no files. */
  readonly file: DataFile | undefined;
}

/** Stores make no files of keys that the client translates one by one. */
export const needsRows = ({ cluster }: ClusterData): boolean => cluster.ports.keys !== undefined;

function errorsOf(response: ScanResponse | RawScanResponse): readonly KeyError[] {
  if ("error" in response && response.error !== undefined) return [response.error];
  return ("kvs" in response ? response.kvs : response.pairs).flatMap((pair) => pair.error ?? []);
}

export class FileRequests {
  readonly #data: ClusterData;
  readonly #timestamp: Timestamp;
  readonly #prefix: Key;
  readonly #resolver: LockResolver;
  /** Transactions that cannot commit at or below the timestamp any more. */
  readonly #passed = new Set<bigint>();

  /** The cluster's keys begin with `prefix`. Those of ranges and files lack it. */
  constructor(data: ClusterData, timestamp: Timestamp, prefix: Key = EMPTY_KEY) {
    this.#data = data;
    this.#timestamp = timestamp;
    this.#prefix = prefix;
    this.#resolver = new LockResolver(data.cluster);
  }

  /** The first file of `wanted`. `fieldsFor` is called for each attempt. */
  async first(
    wanted: KeyRange,
    fieldsFor?: (storeId: number) => Partial<DataFileRequest>,
  ): Promise<Made> {
    const data = this.#data;
    const { cluster } = data;
    const whole = withPrefix(this.#prefix, wanted);
    for (const backoff = data.backoff(); ;) {
      const located = await cluster.locate(backoff, whole.start);
      const scanned = within(whole, located);
      const range = withoutPrefix(this.#prefix, scanned);
      const [first, limit] = [keyToBytes(range.start), keyToBytes(range.end)];
      const asked = { first, limit, maxBytes: data.run.sizes.fileBytes };
      let [name, storeId] = ["", 0];
      const sent = await cluster.sendTo<"KvScan" | "RawScan">(
        backoff,
        located,
        REPEATABLE,
        (context) => {
          storeId = context.peer?.storeId ?? 0;
          const file = DataFileRequest.make({ ...asked, ...fieldsFor?.(storeId) });
          ({ name } = file);
          const common = { context, startKey: scanned.start, endKey: scanned.end, file };
          if (data.isRaw)
            return { method: "RawScan", request: RawScanRequest.make({ ...common, cf: data.cf }) };
          const request = ScanRequest.make({
            ...common,
            context: { ...context, resolvedLocks: [...this.#passed] },
            version: this.#timestamp,
          });
          return { method: "KvScan", request };
        },
      );
      if (sent.type === "moved") continue;
      const { file } = sent.response;
      const errors = errorsOf(sent.response);
      if (errors.length === 0) return { range, name, storeId, file };
      await this.#clear(backoff, errors);
    }
  }

  /** Resolves the locks that `errors` name, pushes them past the timestamp, or waits for them. */
  async #clear(backoff: Backoff, errors: readonly KeyError[]): Promise<void> {
    const locks = errors.map((error) => {
      if (error.locked === undefined) throw keyFailure(error);
      return error.locked;
    });
    const live = await this.#resolver.liveLocks(backoff, locks, this.#timestamp);
    for (const { lock, pushed } of live) if (pushed) this.#passed.add(lock.lockVersion);
    const blocking = live.find(({ pushed }) => !pushed);
    if (blocking !== undefined) await backoff.wait("lock_fast", describeLock(blocking.lock));
  }
}
