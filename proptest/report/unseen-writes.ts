/**
 * Finds the reads that matter because of a write that they did not see. Such a read has found
 * nothing that the error names, so the weights of keys would leave it out of a report.
 */
import { EMPTY_KEY, inRange, type Key, prefixEnd } from "../../engine/base/bytes.ts";
import { sourceOf } from "../callers.ts";
import { type Activity, type Get, type Scan, writtenBy } from "./activity.ts";
import type { Concern } from "./concern.ts";
import { keyText } from "./text.ts";
import type { Versions } from "./versions.ts";

export interface UnseenWrite {
  readonly key: Key;
  readonly reader: Activity;
  readonly writer: Activity;
  readonly wasAbsent: boolean;
}

export interface Cause {
  readonly text: string;
  readonly activities: readonly Activity[];
}

interface Scanned {
  readonly activity: Activity;
  readonly scan: Scan;
}

/** A transaction may rely on so many earlier reads of its process. */
const MAX_EARLIER_READS = 8;
/** The search covers the last so many scans, and looks for a scan's predecessor among fewer. */
const [MAX_SCANS, MAX_BETWEEN] = [2000, 50];

/**
 * The reads outside `transaction` on which its writes may rely: those of its process since that
 * last committed, and those in its own function.
 */
function readsBefore(
  transaction: Activity,
  activities: readonly Activity[],
  versions: Versions,
): Activity[] {
  const own = activities.filter(
    (one) =>
      one.process === transaction.process &&
      one !== transaction &&
      one.last.order < transaction.last.order,
  );
  const since = own.findLastIndex((one) => versions.commitTsOf(one) !== undefined);
  return own
    .filter((one, i) => (i > since || one.within === transaction) && writtenBy(one).length === 0)
    .slice(-MAX_EARLIER_READS);
}

/**
 * What `readsBefore` missed of others' commits before `transaction`, which did not read it again.
 */
export function staleReadsOf(
  transaction: Activity,
  activities: readonly Activity[],
  versions: Versions,
): UnseenWrite[] {
  const commitTs = versions.commitTsOf(transaction);
  if (commitTs === undefined) return [];
  const reads = readsBefore(transaction, activities, versions);
  return reads.flatMap((reader, i) =>
    readsOf(reader)
      .flatMap((step) => unseenBy(reader, step, versions))
      .filter(
        ({ writer, key }) =>
          versions.commitTsOf(writer)! < commitTs &&
          ![transaction, ...reads.slice(i + 1)].some((later) => hasRead(later, key)),
      ),
  );
}

export function staleRead(
  suspects: readonly Activity[],
  activities: readonly Activity[],
  versions: Versions,
  concern: Concern,
): Cause | undefined {
  for (const suspect of suspects) {
    const unseen = weightiest(staleReadsOf(suspect, activities, versions), concern);
    if (unseen === undefined) continue;
    const { key, reader, writer, wasAbsent } = unseen;
    const [read, write, own] = [reader, writer, suspect].map((one) => versions.nameOf(one));
    const text = [
      `Possible cause: a read outside ${own} was out of date. That matters only if ${own} depends on it:`,
      `  ${read} ${wasAbsent ? "found no" : "read"} ${keyText(key)}, and ${write} wrote it before ${own} committed`,
    ];
    return { text: text.join("\n"), activities: [reader, writer, suspect] };
  }
  return undefined;
}

/** A key that a line's scans have moved past before it was committed, as a cursor can. */
export function skippedKey(
  activities: readonly Activity[],
  versions: Versions,
  concern: Concern,
): Cause | undefined {
  const scans = activities
    .flatMap((activity) =>
      readsOf(activity).flatMap((scan) => (scan.type === "scan" ? { activity, scan } : [])),
    )
    .filter(({ scan }) => !scan.reverse)
    .slice(-MAX_SCANS);
  const byLine = Map.groupBy(scans, ({ activity: { stack } }) => stack && sourceOf(stack));
  const skipped = [...byLine.values()].flatMap((all) =>
    all.flatMap((_, i) => skippedBefore(all, i, versions)),
  );
  const found = weightiest(skipped, concern);
  if (found === undefined) return undefined;
  const { key, reader, writer, next } = found;
  const [first, write, second] = [reader, writer, next].map((one) => versions.nameOf(one));
  const text = [
    `Possible cause: the scans of one line have skipped ${keyText(key)}:`,
    `  ${first} scanned its place before ${write} committed it, and ${second} continued after it`,
  ];
  return { text: text.join("\n"), activities: [reader, writer, next] };
}

/** The keys between the start of the scan at `index` and that of the scan which it continues. */
function skippedBefore(
  all: readonly Scanned[],
  index: number,
  versions: Versions,
): (UnseenWrite & { readonly next: Activity })[] {
  const { activity: next, scan: later } = all[index]!;
  const { start: end } = later.range;
  const previous = all
    .slice(Math.max(0, index - MAX_BETWEEN), index)
    .findLast(({ scan }) => reaches(scan, end));
  if (previous === undefined || previous.activity === next || previous.scan.range.start === end)
    return [];
  const { activity, scan } = previous;
  const passed = { ...scan, range: { ...scan.range, end }, isComplete: true };
  return unseenBy(activity, passed, versions)
    .filter(
      ({ key, wasAbsent }) => wasAbsent && !all.slice(index).some((one) => covers(one.scan, key)),
    )
    .map((unseen) => ({ ...unseen, next }));
}

/** A window of time may begin where the last one ended, but two adjacent prefixes are unrelated. */
const reaches = ({ range: { start, end } }: Scan, key: Key): boolean =>
  inRange(key, start, end) || (key === end && end !== EMPTY_KEY && end !== prefixEnd(start));

const readsOf = ({ steps }: Activity): (Get | Scan)[] =>
  steps.flatMap(({ step }) => ("window" in step ? step : []));

const covers = (step: Get | Scan, key: Key): boolean =>
  step.type === "scan" ? inRange(key, step.range.start, step.range.end) : step.key === key;

const hasRead = (activity: Activity, key: Key): boolean =>
  readsOf(activity).some((step) => covers(step, key));

/** For each key of a read, the next write after it. */
function unseenBy(reader: Activity, step: Get | Scan, versions: Versions): UnseenWrite[] {
  const keys = step.type === "scan" ? versions.keysCoveredBy(reader, step) : [step.key];
  return keys.flatMap((key) => {
    const place = versions.placeOfRead(reader, step, key);
    const writer = versions.writerOf(place?.next);
    const wasAbsent = place?.found?.value === undefined;
    return writer === undefined || writer === reader ? [] : { key, reader, writer, wasAbsent };
  });
}

const weightiest = <One extends UnseenWrite>(all: One[], concern: Concern): One | undefined =>
  all.sort((a, b) => concern.weightOf(a.key) - concern.weightOf(b.key)).at(-1);
