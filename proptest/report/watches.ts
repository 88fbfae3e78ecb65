/** Records a program's watches, and finds the commits that a watcher has not received. */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { keyOf } from "../../client/core/bytes.ts";
import type { WatchEvent, WatchOptions } from "../../client/core/feed/watch.ts";
import { rangeOf } from "../../client/core/routing/paging.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { type Life, lifeOf } from "../../sim/frontends/proptest/supervisor.ts";
import { captureStack } from "../callers.ts";
import { inside } from "../context.ts";
import { type Activity, copyOf, writtenBy } from "./activity.ts";
import { type Recording, replace } from "./recording.ts";
import { keyText, rangeText } from "./text.ts";
import type { Versions } from "./versions.ts";

/** Mutable: one call of `watch`. */
export interface Watching {
  readonly start: Activity;
  readonly range: KeyRange;
  readonly life: Life | undefined;
  /** The watch delivers no commit up to this timestamp, except in its snapshot. */
  readonly fromTs: bigint;
  readonly hasSnapshot: boolean;
  /** The timestamps of its first and last events. It has delivered all commits between them. */
  delivered?: readonly [first: bigint, last: bigint];
  failure?: Activity;
  isClosed?: boolean;
}

export interface MissedWrite {
  readonly key: Key;
  readonly text: string;
  /** The commit, and what the watcher did around it. */
  readonly activities: readonly Activity[];
}

const MAX_WATCHES = 1000;
/** A commit of a run's last moments may still be on its way. */
const IN_FLIGHT_US = 2_000_000;

export function recordWatches(recording: Recording, process: string, client: TxnClient): void {
  replace<[WatchOptions?], object>(client, "watch", (watch, options = {}) => {
    const [stack, events] = [captureStack(), watch(options)];
    const begin = (kind: Activity["kind"]): Activity =>
      recording.begin(kind, process, client, stack);
    const watching = recordStart(recording, begin("start of a watch"), options);
    if (watching === undefined) return events;
    replace<unknown[], unknown>(events, "return", (proceed, ...args) => {
      watching.isClosed = true;
      return proceed(...args);
    });
    recording.wrap<[], IteratorResult<WatchEvent>>(events, "next", async (proceed) => {
      const next = await proceed().catch((error: unknown) => {
        watching.isClosed = options.signal?.aborted === true;
        recording.addError((watching.failure = begin("watch event")), "watch", error);
        throw error;
      });
      if (next.done === true) return next;
      const { commitTs, changes } = next.value;
      watching.delivered = [watching.delivered?.[0] ?? commitTs, commitTs];
      if (changes.length === 0) return next;
      const activity = begin("watch event");
      for (const { key, value } of changes) {
        const type = value === undefined ? "delete" : "put";
        recording.add(activity, { type, key: keyOf(key), value: copyOf(value) });
      }
      return next;
    });
    return events;
  });
}

/** Undefined if the options are invalid, which the watch itself reports. */
function recordStart(
  recording: Recording,
  start: Activity,
  options: WatchOptions,
): Watching | undefined {
  let range: KeyRange;
  try {
    range = rangeOf(options);
  } catch {
    return undefined;
  }
  const [{ from }, hasSnapshot] = [options, options.snapshot === true];
  const text = (): string =>
    `watch ${rangeText(range)} from ${from ?? "now"}${hasSnapshot ? ", with a snapshot" : ""}`;
  recording.add(start, { type: "remark", text });
  const fromTs = from ?? recording.window(undefined)()[1];
  const watching = { start, range, life: lifeOf(inside.getStore()?.process), fromTs, hasSnapshot };
  if (recording.watches.push(watching) > MAX_WATCHES) recording.watches.shift();
  return watching;
}

/** The commits that came after a process first read or watched a key, and that it never saw. */
export function missedWrites(
  watches: readonly Watching[],
  activities: readonly Activity[],
  versions: Versions,
  endUs: number,
): MissedWrite[] {
  const byProcess = new Map<string, Watching[]>();
  for (const one of watches)
    if (activities.includes(one.start))
      byProcess.getOrInsertComputed(one.start.process, () => []).push(one);
  const commits = activities.filter((one) => versions.commitTsOf(one) !== undefined);
  return [...byProcess].flatMap(([process, all]) => {
    const own = activities.filter((one) => one.process === process);
    return commits.flatMap((commit) =>
      writtenBy(commit).flatMap((key) => {
        const stored = commit.cluster!.keys.regionKey(key);
        const covering = all.filter(
          ({ range, start }) =>
            inRange(key, range.start, range.end) && start.cluster!.keys.regionKey(key) === stored,
        );
        const isLate = commit.last.timeUs > endUs - IN_FLIGHT_US;
        return missedBy(covering, own, { commit, key, isLate }, versions) ?? [];
      }),
    );
  });
}

interface Written {
  readonly commit: Activity;
  readonly key: Key;
  readonly isLate: boolean;
}

function missedBy(
  watches: readonly Watching[],
  own: readonly Activity[],
  { commit, key, isLate }: Written,
  versions: Versions,
): MissedWrite | undefined {
  const [ts, last] = [versions.commitTsOf(commit)!, watches.at(-1)];
  const hasDelivered = ({ delivered, hasSnapshot }: Watching): boolean =>
    delivered !== undefined && ts <= delivered[1] && (hasSnapshot || ts >= delivered[0]);
  if (last === undefined || watches.some(hasDelivered)) return undefined;
  const later = watches.find(
    ({ fromTs, delivered, hasSnapshot }) => !hasSnapshot && ts <= (delivered?.[0] ?? fromTs),
  );
  if (later === undefined && (last.isClosed || last.life?.hasCrashed || (isLate && !last.failure)))
    return undefined;
  // Other reads of the process, after its last watch began, do not fill a cache.
  const reads = own.filter(
    (one) =>
      one.begunUs <= last.start.begunUs &&
      writtenBy(one).length === 0 &&
      readTsOf(one, key) !== undefined,
  );
  const read = reads.at(-1);
  const earlier = watches.findLast(({ fromTs }) => fromTs < ts);
  if (read === undefined ? earlier === undefined : readTsOf(read, key)! >= ts) return undefined;
  const name = (one: Activity): string => versions.nameOf(one);
  const failure = earlier?.failure && own.includes(earlier.failure) ? earlier.failure : undefined;
  const facts = [
    read && `It read the key before that commit, in ${name(read)}.`,
    failure && `Its watch failed in ${name(failure)}.`,
    later
      ? `Its watch ${name(later.start)} starts after that commit.`
      : `Its last watch is ${name(last.start)}.`,
  ];
  const head = `Possible cause: ${last.start.process} watches ${keyText(key)}, but has not received the write of ${name(commit)}.`;
  const text = `${head}\n  ${facts.filter((fact) => fact !== undefined).join(" ")}`;
  return {
    key,
    text,
    activities: [commit, read, failure, (later ?? last).start].filter((one) => one !== undefined),
  };
}

/**
 * A timestamp up to which the activity has certainly seen the key's commits. A new timestamp is
 * above the start of its window.
 */
function readTsOf({ steps }: Activity, key: Key): bigint | undefined {
  for (const { step } of steps) {
    if (!("window" in step)) continue;
    if (step.type === "scan" ? inRange(key, step.range.start, step.range.end) : step.key === key)
      return step.window[0] + BigInt(step.window[0] < step.window[1]);
  }
  return undefined;
}
