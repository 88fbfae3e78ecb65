/**
 * The verdicts of the soak, as functions of what was recorded. Each returns its problems, and one
 * that had nothing to judge reports that as a problem.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { History } from "../../rig/histories/history.ts";

/** Is part of every value. */
export const MARKER = "PlainSoakValue";
const MAX_DIFFERENCES = 5;

/** Keys, and their values as `digestOf` shortens them. */
export type Content = ReadonlyMap<string, string>;

/** The first word of a value names its write. */
export function digestOf(value: Uint8Array): string {
  const [word = ""] = Buffer.from(value.subarray(0, 24)).toString("latin1").split(" ");
  return `${word} ${createHash("sha1").update(value).digest("hex").slice(0, 12)}`;
}

export function differences(what: string, found: Content, snapshot: Content): string[] {
  const keys = new Set([...found.keys(), ...snapshot.keys()]);
  return [...keys]
    .filter((key) => found.get(key) !== snapshot.get(key))
    .slice(0, MAX_DIFFERENCES)
    .map((key) => `${what} has ${key} = ${found.get(key)}, the snapshot ${snapshot.get(key)}`);
}

/** The kinds of transaction of which the history has no acknowledged commit. */
export function missingKinds(history: History): string[] {
  const commits = history.filter((one) => one.outcome === "ok" && one.commitTs !== undefined);
  return [false, true].flatMap((serializable) =>
    [false, true]
      .filter((pessimistic) =>
        commits.every(
          (one) => one.pessimistic !== pessimistic || one.serializable !== serializable,
        ),
      )
      .map((pessimistic) => `no commit with ${JSON.stringify({ serializable, pessimistic })}`),
  );
}

/** All keys of a batch must hold the same write, which must be one of `possible`. */
export function checkBatch(content: Content, keys: number, possible: readonly string[]): string[] {
  const writes = [...new Set(Array.from(content.values(), (digest) => digest.split(" ")[0]!))];
  if (content.size !== keys) return [`${content.size} of its ${keys} keys exist`];
  if (writes.length === 1 && possible.includes(writes[0]!)) return [];
  return [`its keys hold ${writes.join(" and ")} instead of ${possible.join(" or ")}`];
}

export interface Commit {
  readonly commitTs: bigint;
  readonly changes: readonly {
    readonly key: string;
    readonly value: string | undefined;
    readonly previous: string | undefined;
  }[];
}

/** What a watcher has learned: the content at `from`, and the commits after it. */
export interface Feed {
  readonly from: bigint;
  readonly base: Content;
  readonly commits: readonly Commit[];
}

/** The content at `timestamp`, and the events up to then that repeat or do not fit the last. */
export function replay(feed: Feed, timestamp: bigint): { content: Content; problems: string[] } {
  const content = new Map(feed.base);
  const problems: string[] = [];
  let last = feed.from;
  for (const { commitTs, changes } of feed.commits.filter((one) => one.commitTs <= timestamp)) {
    if (commitTs <= last) problems.push(`the event at ${commitTs} follows that at ${last}`);
    last = commitTs;
    for (const { key, value, previous } of changes) {
      if (previous !== content.get(key)) {
        problems.push(`at ${commitTs}, ${key} was ${content.get(key)} and not ${previous}`);
      }
      if (value === undefined) content.delete(key);
      else content.set(key, value);
    }
  }
  return { content, problems: problems.slice(0, MAX_DIFFERENCES) };
}

export function checkFeed(feed: Feed, snapshots: ReadonlyMap<bigint, Content>): string[] {
  if ([...snapshots.values()].every(({ size }) => size === 0)) return ["no key was compared"];
  return [...snapshots].flatMap(([timestamp, snapshot]) => {
    const { content, problems } = replay(feed, timestamp);
    return [...problems, ...differences(`the copy at ${timestamp}`, content, snapshot)];
  });
}

/** Searches all files of a node, which may be running. */
export function findPlainValues(directory: string): { bytes: number; problems: string[] } {
  const problems: string[] = [];
  let bytes = 0;
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    try {
      const content = readFileSync(path);
      bytes += content.length;
      if (content.includes(MARKER)) problems.push(`${path} holds a plain value`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  return { bytes, problems: bytes === 0 ? [`${directory} holds no data`] : problems };
}

/** A supervisor logs each end of a store. They must be exactly the `kills` of the test. */
export function checkStoreExits(log: string, kills: number): string[] {
  const exits = log.split("\n").filter((line) => line.includes("a store has ended"));
  const others = exits.filter((line) => !line.includes("was killed by SIGKILL"));
  if (others.length > 0 || exits.length === kills) return others;
  return [`${exits.length} stores have ended, but ${kills} were killed`];
}

/** Whether the last report of `backup --follow --json` reaches `timestamp`, without a gap. */
export function hasCaughtUp(output: string, timestamp: bigint): boolean {
  const wholeLines = output.slice(-20_000).split("\n").slice(0, -1);
  const line = wholeLines.findLast((one) => one.startsWith("{") && one.includes('"gaps"'));
  if (line === undefined) return false;
  const report = JSON.parse(line) as { timestamp: string; gaps: number };
  return report.gaps === 0 && BigInt(report.timestamp) >= timestamp;
}
