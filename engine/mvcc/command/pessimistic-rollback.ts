/**
 * `PessimisticRollback`: releases a transaction's pessimistic locks, on the listed keys or in the
 * whole region. It writes no rollback record, because the transaction may lock the keys again.
 */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import {
  type PessimisticRollbackRequest,
  PessimisticRollbackResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, evaluate } from "../evaluation.ts";
import { encodeKey } from "../keys.ts";
import { done, refused } from "../outcome.ts";
import type { Lock } from "../record/lock.ts";
import { type Chunk, lockedChunk, wholeChunk } from "./chunk.ts";
import { checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

/** The request's keys, or the next batch of its locks within `range` if it lists none. */
export const chunkOfPessimisticRollback = (
  view: KvView,
  request: PessimisticRollbackRequest,
  range: KeyRange,
): Chunk =>
  request.keys.length > 0
    ? wholeChunk(request.keys.map(encodeKey))
    : lockedChunk(view, range, (lock) => matchesRequest(request, lock), request.ranges);

/** A lock with a greater for-update ts was taken after the request was sent, and must stay. */
const matchesRequest = (request: PessimisticRollbackRequest, lock: Lock): boolean =>
  lock.type === "pessimistic" &&
  lock.startTs === request.startVersion &&
  lock.forUpdateTs <= request.forUpdateTs;

/** Releases the locks on the encoded `keys` of a chunk. */
export const pessimisticRollback = (
  view: KvView,
  request: PessimisticRollbackRequest,
  keys: readonly Key[],
): Evaluation<PessimisticRollbackResponse> =>
  evaluate(view, REFUSE.KVPessimisticRollback, ({ reader, draft }) => {
    const bad = checkTimestamps({ start_version: request.startVersion });
    if (bad !== undefined) return refused(bad);
    for (const key of keys) {
      const lock = reader.lockFor(key, request.startVersion);
      if (lock !== undefined && matchesRequest(request, lock))
        draft.unlock(key, lock, Timestamp(0n));
    }
    return done(PessimisticRollbackResponse.make());
  });
