/**
 * A safe or resolved timestamp says that a range has all its commits at or below it. No entry after
 * the one that it names may bring another, in whichever region the key then lies.
 */
import { escaped, inRange } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { SafeTimestamp } from "../../engine/region/types.ts";
import { isAbandoned } from "../cluster/injected-damage.ts";
import { on, type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { publishedOf } from "./published-state.ts";
import { passed, skipped, violated } from "./verdict.ts";
import { type ArchivedVersion, archiveOf, COMMIT_ARCHIVED } from "./version-archive.ts";

/** The greatest timestamp that a store has claimed for an encoded range. */
interface Claim extends KeyRange {
  readonly ts: bigint;
  readonly store: string;
}

/** The claims, by the archive's range of a region's version. */
const claimsOf: PerRun<Map<KeyRange, Claim>> = perRun(() => new Map());

export function watchSafeTimestamps(world: World): void {
  const [claims, published] = [claimsOf(world), publishedOf(world)];
  on(world, COMMIT_ARCHIVED, (_, commit, store, group) => {
    if (isAbandoned(world, commit.encoded))
      return skipped(world, "resolved ts", "an ordered unsafe recovery replaces the region");
    const fail = (text: string, ...others: string[]): void =>
      violated(world, "resolved ts", `${describe(commit)}; ${text}`, {
        nodes: [store, ...others],
        group,
      });
    for (const claim of claims.values()) {
      if (contradicts(commit, claim))
        return fail(`${claim.store} had ${claim.ts} as its safe ts`, claim.store);
    }
    if (commit.commitTs > published.minResolvedTs) passed(world, "resolved ts");
    else fail(`PD has shown min-resolved-ts ${published.minResolvedTs}`);
  });
}

/** Call when `store` sends a safe timestamp, or takes one for its own replica. */
export function checkSafeTs(world: World, store: string, safe: SafeTimestamp): void {
  const { region: group, version, index, ts } = safe;
  const { regions, commits } = archiveOf(world);
  const region = regions.get(group);
  const range = region?.ranges.get(version);
  if (range === undefined) return skipped(world, "resolved ts", "the region's range is unknown");
  const claim = { start: range.start, end: range.end, ts, store };
  for (let at = region!.commitsBefore.get(index + 1) ?? Infinity; at < commits.length; at++) {
    if (!contradicts(commits[at]!, claim) || isAbandoned(world, commits[at]!.encoded)) continue;
    const text = `${store} in region ${group} has ${ts} as its safe ts at entry ${index}, but later ${describe(commits[at]!)}`;
    return violated(world, "resolved ts", text, { nodes: [store], group });
  }
  if (ts > (claimsOf(world).get(range)?.ts ?? 0n)) claimsOf(world).set(range, claim);
  passed(world, "resolved ts");
}

const contradicts = ({ commitTs, encoded }: ArchivedVersion, { ts, start, end }: Claim): boolean =>
  commitTs <= ts && inRange(encoded, start, end);

const describe = ({ key, startTs, commitTs }: ArchivedVersion): string =>
  `transaction ${startTs} commits "${escaped(key)}" at ${commitTs}`;
