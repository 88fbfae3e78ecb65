/** Chooses the entries of a log that an error's message shows. */
import type { Key } from "../../engine/base/bytes.ts";
import { counted } from "../../sim/base/labels.ts";
import { increment } from "../../sim/frontends/proptest/calls/targets.ts";
import { isUndetermined } from "../../sim/frontends/proptest/story.ts";
import { sourceOf } from "../callers.ts";
import { type Activity, keysOf, writtenBy } from "./activity.ts";
import type { Concern } from "./concern.ts";
import { type Entry, linesOf } from "./entries.ts";
import { processOf, repeatsOf, similarFaultsOf } from "./repeats.ts";
import { staleReadsOf } from "./unseen-writes.ts";
import type { Versions } from "./versions.ts";

/** Weights on the scale of `Concern`. The faults of a run share theirs. */
const FAULTS = 24;
const UNCERTAIN = 6;
/** For the last call that has failed at each line of the program. Earlier lines count less. */
const FAILED = 12;
const LAST = 8;
/** For a note, and the activities next to it. */
const NOTED = 0.5;
/** A read counts less than a write, and so does an attempt that has not committed. */
const NO_EFFECT = 0.4;
/** The last write of a key counts more if it has replaced that of another process. */
const REPLACED = 2.5;
/** So many of the weightiest commits pass this part of their weight on to what led to them. */
const [GROUNDED_COMMITS, GROUND] = [8, 0.8];
/** Room is not filled with entries that weigh less than this part of one that did not fit. */
const FILLER = 0.5;

const FAULT =
  /^ *\S+ +(?:fault (?:.*?\b(process \d+|client\d+))?|client +(process \d+) is killed$)/;
const OWN_LINE = /^ *\S+ +(?:client|check) /;
const ROUTINE = /process \d+(?: is connected again| resumes|: its .* goes on)$|no answer from /;
/** PD logs this whenever the simulator skips idle time. A fault of a clock has its own line. */
const SKIPPED_TIME = /^ *\S+ +node +pd \d+: timestamps have followed /;

const timeOf = ({ line }: Entry): string => /\S+/.exec(line)![0];

/**
 * The entries that the message has `named`, and the weightiest others that fit in `room` lines.
 * `source` names the place that has the rest.
 */
export function excerptOf(
  whole: readonly Entry[],
  named: ReadonlySet<Activity>,
  versions: Versions,
  concern: Concern,
  room: number,
  source: string,
): string {
  const isNamed = ({ activity }: Entry): boolean => activity !== undefined && named.has(activity);
  const repeats = repeatsOf(whole, isNamed);
  const similar = similarFaultsOf(
    [...repeats.keys()].filter(({ line }) => !SKIPPED_TIME.test(line)),
  );
  const entries = [...similar.keys()];
  const show = (entry: Entry): string[] => {
    const [line, ...details] = linesOf(entry, versions, concern);
    const others = repeats.get(entry)!;
    const earlier = similar.get(entry)!;
    if (earlier.length > 0)
      return [
        `${line} (after ${counted(earlier.length, "similar event")} since ${timeOf(earlier[0]!)})`,
      ];
    if (others.length === 0) return [line!, ...details];
    const until = processOf(entry) === undefined ? "" : ` until ${timeOf(others.at(-1)!)}`;
    return [`${line} (${others.length + 1} times${until})`, ...details];
  };
  const weights = weightsOf(entries, versions, concern);
  const chosen = new Map(entries.filter(isNamed).map((entry) => [entry, show(entry)]));
  let left = room - [...chosen.values()].flat().length;
  let least = -1;
  for (const i of [...entries.keys()].sort((a, b) => weights[b]! - weights[a]! || b - a)) {
    if (left <= 0 || weights[i]! <= least) break;
    if (chosen.has(entries[i]!)) continue;
    const lines = show(entries[i]!);
    if (lines.length > left) least = Math.max(least, FILLER * weights[i]!);
    else {
      chosen.set(entries[i]!, lines);
      left -= lines.length;
    }
  }
  const omitted = entries.length - chosen.size;
  const rest = omitted === 0 ? [] : [`(${source} has ${counted(omitted, "more event")})`];
  return [...entries.flatMap((entry) => chosen.get(entry) ?? []), ...rest].join("\n");
}

function weightsOf(entries: readonly Entry[], versions: Versions, concern: Concern): number[] {
  const isOwn = ({ line, activity }: Entry): boolean =>
    activity === undefined && OWN_LINE.test(line) && !ROUTINE.test(line);
  const weights = concern.weighTexts(
    entries.map((one) => (isOwn(one) ? one.line.replace(/^ *\S+/, "") : "")),
  );
  const [reads, writes] = [new Map<Key, number>(), new Map<Key, number>()];
  const hasEffect = (activity: Activity): boolean =>
    activity.kind === "raw call" || versions.commitTsOf(activity) !== undefined;
  const replacers = lastReplacers(
    entries.flatMap(({ activity }) => activity ?? []).filter(hasEffect),
  );
  let later = 0;
  const failedAt = new Set<string | undefined>();
  // The latest accesses of a key count most, so that one busy key does not fill the room.
  const weigh = (keys: readonly Key[], counts: Map<Key, number>): number =>
    [...new Set(keys)].reduce(
      (most, key) =>
        Math.max(most, concern.weightOf(key) / Math.sqrt((increment(counts, key) + 2) / 3)),
      0,
    );
  for (const [i, entry] of [...entries.entries()].reverse()) {
    const { activity, isUncertain = isUndetermined(entry.line) } = entry;
    if (activity !== undefined) {
      const replaced = writtenBy(activity).filter((key) => replacers.get(key) === activity);
      weights[i] = Math.max(
        NO_EFFECT * weigh(keysOf(activity), reads),
        hasEffect(activity) ? weigh(writtenBy(activity), writes) : 0,
        REPLACED * weigh(replaced, new Map()),
      );
    }
    if (activity?.hasFailed === true) {
      const source = activity.stack && sourceOf(activity.stack);
      if (!failedAt.has(source)) weights[i]! += FAILED / failedAt.add(source).size;
    }
    if (activity !== undefined || isOwn(entry)) weights[i]! += LAST / (later += 1);
    if (entries.slice(Math.max(0, i - 1), i + 2).some(isOwn) && (activity || isOwn(entry)))
      weights[i]! += NOTED;
    if (isUncertain) weights[i]! += UNCERTAIN;
  }
  weighGrounds(entries, weights, versions);
  weighFaults(entries, weights);
  return weights;
}

/** A commit passes its weight on to the attempt before it, and to stale reads outside it. */
function weighGrounds(entries: readonly Entry[], weights: number[], versions: Versions): void {
  const places = new Map(entries.flatMap(({ activity }, i) => (activity ? [[activity, i]] : [])));
  const activities = [...places.keys()];
  const heaviest = [...places]
    .filter(([activity]) => versions.commitTsOf(activity) !== undefined)
    .sort(([, a], [, b]) => weights[b]! - weights[a]!)
    .slice(0, GROUNDED_COMMITS);
  for (const [commit, at] of heaviest) {
    const readers = staleReadsOf(commit, activities, versions).map(({ reader }) => reader);
    for (const ground of [commit.repeats, ...readers]) {
      const i = ground && places.get(ground);
      if (i !== undefined) weights[i] = Math.max(weights[i]!, GROUND * weights[at]!);
    }
  }
}

/** By key, its last writer, if the one before was another process. */
function lastReplacers(writers: readonly Activity[]): Map<Key, Activity> {
  const [processes, replacers] = [new Map<Key, string>(), new Map<Key, Activity>()];
  for (const writer of writers) {
    for (const key of new Set(writtenBy(writer))) {
      if ((processes.get(key) ?? writer.process) === writer.process) replacers.delete(key);
      else replacers.set(key, writer);
      processes.set(key, writer.process);
    }
  }
  return replacers;
}

/**
 * Adds the faults, and the activities of the same process just before and after each. A fault has
 * the weight of those activities, but less if it is one of many beside them.
 */
function weighFaults(entries: readonly Entry[], weights: number[]): void {
  const faults = [...entries.keys()].filter((i) => FAULT.test(entries[i]!.line));
  const [share, before] = [FAULTS / faults.length, [...weights]];
  const counts = new Map<string, number>();
  for (const at of faults) {
    const [, struck, process = struck] = FAULT.exec(entries[at]!.line)!;
    const isOwn = ({ activity }: Entry): boolean =>
      activity !== undefined && activity.process === process;
    const around = [
      entries.findLastIndex((one, i) => i < at && isOwn(one)),
      entries.findIndex((one, i) => i > at && isOwn(one)),
    ].filter((i) => i >= 0);
    for (const i of around) weights[i] = before[i]! + share / 6;
    const rank = increment(counts, around.join());
    weights[at] = share + Math.max(0, ...around.map((i) => before[i]!)) / Math.max(1, rank - 2);
  }
}
