/** Sends a query region by region and page by page, and resolves the locks that it meets. */
import { assert } from "../../../engine/base/assert.ts";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import {
  type Cluster,
  REPEATABLE,
  type SendOptions,
} from "../../../client/core/routing/cluster.ts";
import { keyFailure } from "../../../client/core/locks/key-errors.ts";
import { readFromOf, type ReplicaOptions } from "../../../client/core/routing/reading.ts";
import { LockResolver } from "../../../client/core/locks/resolver.ts";
import { KeyError } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { callOf } from "../calls.ts";
import type { Page, ScanRequest } from "./checks.ts";
import { PATIENCE } from "../library.ts";

const clipped = (ranges: readonly KeyRange[], bounds: KeyRange): readonly KeyRange[] =>
  ranges.map((range) => within(range, bounds)).filter((range) => !isEmptyRange(range));

/** What is left of `ranges` after a page or region that covered `done`. */
export function rangesAfter(
  ranges: readonly KeyRange[],
  done: KeyRange,
  descending: boolean,
): readonly KeyRange[] {
  if ((descending ? done.start : done.end) === EMPTY_KEY) return [];
  return clipped(
    ranges,
    descending ? { start: EMPTY_KEY, end: done.start } : { start: done.end, end: EMPTY_KEY },
  );
}

export async function fetchPages(
  cluster: Cluster,
  query: ScanRequest,
  startTs: Timestamp,
  from: ReplicaOptions,
): Promise<readonly Page[]> {
  const backoff = new Backoff(cluster.ports, PATIENCE.timeoutMs, undefined);
  const resolver = new LockResolver(cluster);
  const fields = {
    tp: query.type,
    data: query.plan,
    startTs,
    pagingSize: BigInt(query.pageRows),
    // The next two limits also end a page, when a filter passes few of the rows.
    maxKeysRead: BigInt(4 * query.pageRows),
    pagingSizeBytes: BigInt(500 * query.pageRows),
  };
  const pages: Page[] = [];
  let known: Record<"resolvedLocks" | "committedLocks", bigint[]> = {
    resolvedLocks: [],
    committedLocks: [],
  };
  let options: SendOptions = { ...REPEATABLE, readFrom: readFromOf(from) };
  for (let left = query.ranges; left.length > 0;) {
    const located = query.descending
      ? await cluster.locateBefore(backoff, left.at(-1)!.end)
      : await cluster.locate(backoff, left[0]!.start);
    const ranges = clipped(left, located);
    const sent = await cluster.sendTo<"Coprocessor">(backoff, located, options, (context) =>
      callOf("Coprocessor", { ...context, ...known }, { ...fields, ranges }),
    );
    if (sent.type === "moved") continue;
    const { locked, otherError, data, range } = sent.response;
    if (otherError !== "") {
      const failure = keyFailure(KeyError.make({ abort: otherError }));
      assert(
        failure.reason === "expired",
        `a valid query fails only below the safe point: ${otherError}`,
      );
      throw failure;
    }
    if (locked === undefined) {
      pages.push({ ranges: clipped(left, range ?? located), data });
      left = rangesAfter(left, range ?? located, query.descending);
      continue;
    }
    const { resolved, committed } = await resolver.pass(backoff, [locked], startTs);
    known = {
      resolvedLocks: [...known.resolvedLocks, ...resolved],
      committedLocks: [...known.committedLocks, ...committed],
    };
    options = REPEATABLE;
    await backoff.wait("lock_fast", "a query met a lock");
  }
  return pages;
}
