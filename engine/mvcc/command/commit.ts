/**
 * Commit, the second phase: all keys of the request become visible at one commit ts. If the
 * transaction has already committed with 1PC, unknown to its client, the response has that commit
 * ts.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { type CommitRequest, CommitResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, evaluate } from "../evaluation.ts";
import { commitKey } from "../key/commit.ts";
import { encodeKey } from "../keys.ts";
import { done, refused } from "../outcome.ts";
import { checkCommitTs, checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

export const keysOfCommit = (request: CommitRequest): readonly Key[] => request.keys.map(encodeKey);

export const commit = (
  view: KvView,
  request: CommitRequest,
  encoded: readonly Key[] = keysOfCommit(request),
): Evaluation<CommitResponse> =>
  evaluate(view, REFUSE.KvCommit, (work) => {
    const { startVersion, commitVersion, keys } = request;
    const bad =
      checkTimestamps({ start_version: startVersion }) ??
      checkCommitTs(startVersion, commitVersion);
    if (bad !== undefined) return refused(bad);
    assert(encoded.length === keys.length, "each key of a commit has its encoded form");
    let commitTs = Timestamp(commitVersion);
    for (let i = 0; i < keys.length; i++) {
      const outcome = commitKey(work, keys[i]!, Timestamp(startVersion), commitTs, encoded[i]);
      if (!outcome.ok) return outcome;
      commitTs = outcome.value;
    }
    return done(CommitResponse.make({ commitVersion: commitTs }));
  });
