/** What one operation of the workload `collections` works with, and the values that it draws. */
import type { Layout } from "../../../client/core/collections/layout.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { below, pick, type Random } from "../../base/random.ts";
import type { Observation } from "../../checkers/collections/calls.ts";
import { collectionCalls } from "../../checkers/collections/laws.ts";
import type { Parcel, Release } from "../../checkers/collections/model.ts";
import type { ClientContext } from "../definition.ts";
import { type Library, type Mix, TIMEOUT } from "../library.ts";

/** What the clients share of a collection, so that no wipe overlaps another call. */
export interface Activity {
  running: number;
  /** The builds and drops among them, which take seconds. */
  maintaining: number;
  /** A wipe that has failed may still commit, so another one must follow it. */
  wipe: "running" | "failed" | undefined;
  /** Whether a call has failed in such a way that its commit may still arrive. */
  hasLateCommits: boolean;
}

export interface User extends Library {
  readonly context: ClientContext;
  readonly random: Random;
  readonly mix: Mix;
  /** Unique in the run. */
  readonly operation: string;
  readonly collection: string;
  readonly activity: Activity;
  /** All warnings that the client has got. */
  readonly warnings: readonly string[];
  readonly release: Release;
  readonly layout: Layout;
}

const numbered = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(2, "0")}`);

/** Few, so that transactions meet. Unique values are plenty enough for most builds to succeed. */
export const IDS: readonly string[] = "abcdefghij".split("");
export const CODES: readonly string[] = numbered("code", 16);
export const ALIASES: readonly string[] = numbered("alias", 24);
export const DEPOTS: readonly string[] = ["east", "north", "west"];
export const TAGS: readonly string[] = ["cold", "flat", "heavy", "urgent"];
export const RANKS = 3;

export function drawParcel(random: Random, stamp: string): Parcel {
  const aliases = Array.from({ length: pick(random, [0, 0, 1, 2]) }, () => pick(random, ALIASES));
  return {
    stamp,
    code: below(random, 3) === 0 ? undefined : pick(random, CODES),
    depot: pick(random, DEPOTS),
    tags: Array.from({ length: below(random, 4) }, () => pick(random, TAGS)),
    aliases: below(random, 4) === 0 ? [...aliases, ...aliases] : aliases,
    rank: below(random, RANKS),
  };
}

/** Hands observations to the checker. `ts` is that of their snapshot, or one from before them. */
export function report(
  user: User,
  ts: bigint,
  seen: readonly Observation[],
  endTs: bigint = ts,
): void {
  const { context, collection, release } = user;
  const calls = collectionCalls(context.world).get(collection)!;
  for (const one of seen) calls.push({ ...one, client: user.operation, release, ts, endTs });
}

/** As `report`, for what has happened at some time between `ts` and now. */
export async function reportUntilNow(user: User, ts: bigint, seen: Observation): Promise<void> {
  report(user, ts, [seen], await user.txn.timestamp(TIMEOUT));
}

export const failsWith = (error: unknown, reason: string, text?: RegExp): boolean =>
  error instanceof ClientError && error.reason === reason && text?.test(error.message) !== false;
