/** The ways to read a node's data besides its usual requests. They must all agree. */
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

const SLOW_US = 1000;
const MAX_STEPS = 100_000;

/** Cursors in both directions and lookups agree, also at deleted keys and at open bounds. */
export function compareCursors({ model, state, tables }: Node, region: Region): void {
  const [view, cf] = [stackView(stackOf(state), tables), model.oneOf(...COLUMN_FAMILIES)];
  const scan = (lower: Key, upper: Key, way: "next" | "previous"): Key[] => {
    const [cursor, keys] = [view.cursor(cf, { lower, upper }), [] as Key[]];
    cursor[way === "next" ? "seek" : "seekBefore"](EMPTY_KEY);
    for (; cursor.valid; cursor[way]()) keys.push(cursor.key);
    return way === "next" ? keys : keys.reverse();
  };
  const expect = (what: string, holds: boolean): void =>
    model.check("protocol", holds, () => `${what} of ${cf} differs from a scan of all keys`);
  const all = scan(EMPTY_KEY, EMPTY_KEY, "next");
  const written = region.log
    .slice(-50)
    .flatMap(({ operations }) => operations)
    .flatMap((one) => (one.cf === cf && "key" in one ? one.key : []));
  const keys = sample(model.random, written, 6).sort();
  const [lower = EMPTY_KEY, last] = [keys[model.oneOf(-1, 0, 0)], keys.at(-1)];
  const upper = last === undefined || model.oneIn(3) ? EMPTY_KEY : keyAfter(last);
  const inside = all.filter((key) => inRange(key, lower, upper)).join();
  for (const way of ["next", "previous"] as const)
    expect(`"${way}"`, scan(lower, upper, way).join() === inside);
  for (const key of keys) {
    expect("a lookup", (view.get(cf, key) !== undefined) === all.includes(key));
    if (cf !== "write" || region.isRaw) continue;
    const prefix = keyOfVersion(key);
    const found = view.first(cf, prefix, Key(key.slice(prefix.length)));
    const first = all.find((one) => one >= key && one.startsWith(prefix));
    expect("a first version", (found && prefix + found.rest) === first);
  }
}

/**
 * Requests share reads that complete in any order. Each is right, or reports a read that has
 * failed. None blocks or is forgotten, and in the end no bytes are held.
 */
export function readSlowly(node: Node, region: Region): void {
  const { model, disk } = node;
  const cache = new TableCache(disk, model.oneOf(0, 4000, 1 << 20), () => SLOW_US);
  const { reads } = cache;
  const config = { ...defaultReads(0), sliceWork: model.oneOf(Infinity, 2000) };
  const calls = [0, 1, 2].map(() => (region.isRaw ? rawRead : txnRead)(model, region));
  const tasks = new Map(calls.map((call, id) => [id, taskOf(node, region, call)]));
  const [ready, ordered, fails] = [new Set(tasks.keys()), [] as ReadEffect[], model.oneIn(4)];
  const attempt = (id: number): void => {
    const result = cache.attempt("read", id, (view) => runTask(tasks.get(id)!, view, config), true);
    if (result.type === "pending") return void ready.delete(id);
    if (result.type === "corrupt") model.check("tables", fails, () => show(result.damage));
    else if (result.value.type !== "done") return void tasks.set(id, result.value.task);
    else model.judge(node.name, { ...region }, calls[id]!, result.value.reply.response);
    reads.release("read", id);
    tasks.delete(id);
    ready.delete(id);
  };
  const complete = ({ ticket, file, offset, length }: ReadEffect): void => {
    const failure = fails && model.oneIn(8) && ({ ok: false, reason: "io_error" } as const);
    const result = failure || disk.read(file, offset, length);
    reads.complete({ type: "read_done", ticket, result, waitedUs: SLOW_US });
    for (const { id } of reads.takeWoken()) ready.add(id);
  };
  let waiters = noWaiters();
  for (let i = 0; i < MAX_STEPS && ready.size + ordered.length > 0; i++) {
    reads.latency.isSlow = true;
    reads.beginStep(waiters);
    const at = below(model.random, ordered.length + ready.size);
    if (at < ordered.length) complete(ordered.splice(at, 1)[0]!);
    else attempt(model.oneOf(...ready));
    waiters = reads.endStep(ordered);
  }
  const left = { requests: tasks.size, bytes: waiters.bytes, blockingReads: reads.blockingReads };
  const isClean = Object.values(left).every((count) => count === 0);
  model.check("convergence", isClean, () => `reads of a slow disk end with ${show(left)}`);
}

/** The incremental scan of a change feed gives the same rows in slices of any size. */
export function compareFeedScans({ model, state, tables }: Node, region: Region): void {
  const { bounds: range, safePoint } = region;
  const request = ChangeDataRequest.make({ checkpointTs: safePoint });
  const empty = { range, request, locks: tree.empty(), queue: queueOf(), bytes: 0, resolvedTs: 0n };
  const rowsIn = (sliceWork: number): string => {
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
    let subscription = { ...empty, scanFrom: range.start } as unknown as Subscription;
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
  const isSame = rowsIn(sliceWork) === rowsIn(Infinity);
  model.check("protocol", isSame, () => `a feed's scan differs in slices of ${sliceWork}`);
}
