/**
 * A transactional get between two steps, for a client in the store's process, as TiKV's local
 * reader serves one beside its Raft thread. It answers only if a step would return the same at
 * once. Locks, errors and waits for the disk are left to a step.
 */
import type { Key } from "../base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../base/timestamp.ts";
import * as tree from "../base/tree.ts";
import { raise } from "../concurrency/concurrency.ts";
import { get } from "../mvcc/command/get.ts";
import { encodeKey } from "../mvcc/keys.ts";
import { GetRequest, type GetResponse } from "../protocol/gen/kvrpcpb.ts";
import { canReadLocally } from "../raft/query.ts";
import { isDetached } from "../region/detached.ts";
import { Registry } from "../region/registry.ts";
import type { Replica } from "../region/replica.ts";
import { stackView } from "../storage/lsm/reading/view.ts";
import { ReadBudget } from "../storage/read-budget.ts";
import { stackOf } from "../storage/state.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { NO_WAIT } from "../storage/table/disk-reads.ts";
import { DEFAULT_STORE } from "./defaults.ts";
import type { StoreState } from "./state.ts";

/**
 * Keeps later commits above the local reads. A read must be at or below a timestamp that the oracle
 * has issued, and the store raises `max_ts` to that timestamp before its next step. It is mutable,
 * so that a read does not copy the store's state.
 */
export class LocalReader {
  #issuedTs: Timestamp = ZERO_TIMESTAMP;

  /** The oracle has issued `ts`. */
  noteIssued(ts: Timestamp): void {
    if (ts > this.#issuedTs) this.#issuedTs = ts;
  }

  /** False if a read at `version` needs a newer timestamp from the oracle first. */
  covers(version: Timestamp): boolean {
    return version <= this.#issuedTs;
  }

  /** The value is a view of stored bytes. */
  get(
    state: StoreState,
    nowMs: number,
    tables: TableCache,
    key: Key,
    version: Timestamp,
  ): GetResponse | undefined {
    return this.covers(version) ? getLocally(state, nowMs, tables, key, version) : undefined;
  }

  /** The state with which the next step must begin. */
  beforeStep(state: StoreState): StoreState {
    const { timestamps } = state;
    if (this.#issuedTs <= timestamps.concurrency.maxTs) return state;
    const concurrency = raise(timestamps.concurrency, this.#issuedTs);
    return { ...state, timestamps: { ...timestamps, concurrency } };
  }
}

function getLocally(
  state: StoreState,
  nowMs: number,
  tables: TableCache,
  key: Key,
  version: Timestamp,
): GetResponse | undefined {
  const { config, disk, safePoint } = state;
  if (!disk.opened || disk.failure !== undefined || config.region.raw.ttlEnabled) return undefined;
  if (safePoint === undefined || version < safePoint) return undefined;
  const encoded = encodeKey(key);
  if (!servesReads(new Registry(state.replicas).at(encoded), nowMs)) return undefined;
  if (tree.get(state.timestamps.concurrency.locks, encoded) !== undefined) return undefined;
  const budget = new ReadBudget((config.reads ?? DEFAULT_STORE.reads).sliceWork);
  const stack = stackOf(state.storage);
  const request = GetRequest.make({ key, version, needCommitTs: true });
  const read = tables.attempt(NO_WAIT, 0, (view) => get(stackView(stack, view, budget), request));
  if (read.type !== "value" || budget.interrupted) return undefined;
  const { response } = read.value;
  return response.error === undefined ? response : undefined;
}

const servesReads = (replica: Replica | undefined, nowMs: number): boolean =>
  replica !== undefined &&
  (replica.damaged ?? replica.merge) === undefined &&
  !replica.region.isInFlashback &&
  !isDetached(replica) &&
  canReadLocally(replica.raft, nowMs);
