/**
 * Checks three read paths that a node's ordinary requests do not cover: cursors with arbitrary
 * bounds, asynchronous reads of a slow disk, and the incremental scan of a change feed.
 */
import { EMPTY_KEY, inRange, Key, keyAfter, keyFromBytes } from "../../../engine/base/bytes.ts";
import { itemsOf, queueOf } from "../../../engine/base/queue.ts";
import * as tree from "../../../engine/base/tree.ts";
import { keyOfVersion } from "../../../engine/mvcc/keys.ts";
import { ChangeDataRequest } from "../../../engine/protocol/gen/cdcpb.ts";
import type { ReadEffect } from "../../../engine/storage/disk.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { noWaiters } from "../../../engine/storage/table/waiters.ts";
import { COLUMN_FAMILIES } from "../../../engine/storage/types.ts";
import { defaultReads } from "../../../engine/store/defaults.ts";
import { scanSlice } from "../../../engine/store/feed/scan.ts";
import type { Subscription } from "../../../engine/store/feed/state.ts";
import { runTask } from "../../../engine/store/reads/task.ts";
import { below, sample } from "../../base/random.ts";
import { show } from "../../checkers/protocol/match.ts";
import type { Region } from "./model.ts";
import type { Node } from "./node.ts";
import { rawRead, txnRead } from "./requests.ts";
import { taskOf } from "./serving.ts";

const SLOW_READ_US = 1000;
const MAX_STEPS = 100_000;

/**
 * Compares bounded scans in both directions, and point lookups, with one scan of all keys. The keys
 * come from the region's recent log entries, so they include deleted ones.
 */
export function compareCursors({ model, state, tables }: Node, region: Region): void {
  const view = stackView(stackOf(state), tables);
  const cf = model.oneOf(...COLUMN_FAMILIES);
  const scan = (lower: Key, upper: Key, direction: "next" | "previous"): Key[] => {
    const cursor = view.cursor(cf, { lower, upper });
    const keys: Key[] = [];
    cursor[direction === "next" ? "seek" : "seekBefore"](EMPTY_KEY);
    for (; cursor.valid; cursor[direction]()) keys.push(cursor.key);
    return direction === "next" ? keys : keys.reverse();
  };
  const expect = (what: string, holds: boolean): void =>
    model.check("protocol", holds, () => `${what} of ${cf} differs from a scan of all keys`);
  const allKeys = scan(EMPTY_KEY, EMPTY_KEY, "next");
  const recentKeys = region.log
    .slice(-50)
    .flatMap(({ operations }) => operations)
    .flatMap((one) => (one.cf === cf && "key" in one ? one.key : []));
  const keys = sample(model.random, recentKeys, 6).sort();
  // Each bound is left open in a third of the cases. Index -1 selects no key.
  const lower = keys[model.oneOf(-1, 0, 0)] ?? EMPTY_KEY;
  const last = keys.at(-1);
  const upper = last === undefined || model.oneIn(3) ? EMPTY_KEY : keyAfter(last);
  const expectedKeys = allKeys.filter((key) => inRange(key, lower, upper)).join();
  for (const direction of ["next", "previous"] as const)
    expect(`"${direction}"`, scan(lower, upper, direction).join() === expectedKeys);
  const both = [...new Set([...keys, ...allKeys])]
    .filter((key) => inRange(key, lower, upper))
    .sort();
  for (const reverse of [false, true]) {
    const get = view.inOrder!(cf, reverse);
    const found = (reverse ? both.toReversed() : both).filter((key) => get(key) !== undefined);
    expect("a lookup in order", (reverse ? found.reverse() : found).join() === expectedKeys);
  }
  for (const key of keys) {
    expect("a lookup", (view.get(cf, key) !== undefined) === allKeys.includes(key));
    if (cf !== "write" || region.isRaw) continue;
    const prefix = keyOfVersion(key);
    const found = view.first(cf, prefix, Key(key.slice(prefix.length)));
    const first = allKeys.find((one) => one >= key && one.startsWith(prefix));
    expect("a first version", (found && prefix + found.rest) === first);
  }
}

/**
 * Runs three requests on a slow disk, whose reads complete in random order. Each request must
 * return the model's result, or report an injected I/O error. No request may read synchronously or
 * stay unanswered, and all read buffers must be released in the end.
 */
export function readSlowly(node: Node, region: Region): void {
  const { model, disk } = node;
  const cache = new TableCache(disk, model.oneOf(0, 4000, 1 << 20), () => SLOW_READ_US);
  const { reads } = cache;
  const config = { ...defaultReads(0), sliceWork: model.oneOf(Infinity, 2000) };
  const calls = [0, 1, 2].map(() => (region.isRaw ? rawRead : txnRead)(model, region));
  const tasks = new Map(calls.map((call, id) => [id, taskOf(node, region, call)]));
  const runnable = new Set(tasks.keys());
  const pendingReads: ReadEffect[] = [];
  const injectsErrors = model.oneIn(4);
  const attemptRequest = (id: number): void => {
    const result = cache.attempt("read", id, (view) => runTask(tasks.get(id)!, view, config), true);
    if (result.type === "pending") return void runnable.delete(id);
    if (result.type === "corrupt") model.check("tables", injectsErrors, () => show(result.damage));
    else if (result.value.type !== "done") return void tasks.set(id, result.value.task);
    else model.judge(node.name, { ...region }, calls[id]!, result.value.reply.response);
    reads.release("read", id);
    tasks.delete(id);
    runnable.delete(id);
  };
  const completeRead = ({ ticket, file, offset, length }: ReadEffect): void => {
    const failure = injectsErrors && model.oneIn(8) && ({ ok: false, reason: "io_error" } as const);
    const result = failure || disk.read(file, offset, length);
    reads.complete({ type: "read_done", ticket, result, waitedUs: SLOW_READ_US });
    for (const { id } of reads.takeWoken()) runnable.add(id);
  };
  let waiters = noWaiters();
  for (let i = 0; i < MAX_STEPS && runnable.size + pendingReads.length > 0; i++) {
    reads.latency.isSlow = true;
    reads.beginStep(waiters);
    // Each step either completes one disk read or continues one request.
    const at = below(model.random, pendingReads.length + runnable.size);
    if (at < pendingReads.length) completeRead(pendingReads.splice(at, 1)[0]!);
    else attemptRequest(model.oneOf(...runnable));
    waiters = reads.endStep(pendingReads);
  }
  const leftovers = {
    requests: tasks.size,
    bytes: waiters.bytes,
    blockingReads: reads.blockingReads,
  };
  const isClean = Object.values(leftovers).every((count) => count === 0);
  model.check("convergence", isClean, () => `reads of a slow disk end with ${show(leftovers)}`);
}

/** Checks that the incremental scan of a change feed gives the same rows in slices of any size. */
export function compareFeedScans({ model, state, tables }: Node, region: Region): void {
  const { bounds: range, safePoint } = region;
  const request = ChangeDataRequest.make({ checkpointTs: safePoint });
  const initial = {
    range,
    request,
    locks: tree.empty(),
    queue: queueOf(),
    bytes: 0,
    resolvedTs: 0n,
  };
  const scanInSlices = (sliceWork: number): string => {
    // This stands in for a store's turn, with only the fields that `scanSlice` uses.
    const turn = {
      tables,
      safePoint,
      keyspaceSafePoints: new Map(),
      replicas: new Map(),
      effects: [],
      records: [],
      events: [],
      damage: [],
      work: { config: { sliceWork }, resumedReads: 0 },
      data: { current: () => stackOf(state) },
    };
    let subscription = { ...initial, scanFrom: range.start } as unknown as Subscription;
    for (let i = 0; i < MAX_STEPS && subscription.scanFrom !== undefined; i++) {
      const scanned = scanSlice(turn as never, subscription, subscription.scanFrom);
      if (!scanned.ok) return model.fail("protocol", `a feed's scan fails: ${show(scanned.error)}`);
      ({ subscription } = scanned);
    }
    return itemsOf(subscription.queue)
      .flatMap((item) => (item.type === "row" ? item.row : []))
      .map((row) => [row.type, row.key, row.startTs, row.commitTs, keyFromBytes(row.value)].join())
      .sort()
      .join();
  };
  const sliceWork = model.oneOf(100, 500, 2000);
  const isSame = scanInSlices(sliceWork) === scanInSlices(Infinity);
  model.check("protocol", isSame, () => `a feed's scan differs in slices of ${sliceWork}`);
}
