/**
 * Each backup, each restore of one and each snapshot of a watch holds exactly what the version
 * archive has at its timestamp. It may have taken a value from a lock, so it is compared
 * again at the end, when the outcome of that transaction is known.
 */
import { equalBytes, escaped, inRange, type Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { clientKeyspace } from "../cluster/keyspaces.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { type Authors, type Intent, transactionAuthors } from "./authors.ts";
import { describeKey, describeValue } from "./reads.ts";
import type { KeyRecords } from "./records.ts";
import { atEnd, passed, skipped, violated } from "./verdict.ts";
import { archiveOf, type Change, isSame, type OracleTime, valueAt } from "./version-archive.ts";

/** Backups are restored below it. */
export const RESTORED_PREFIX = "restored/";

/** BR restores below it, with the timestamps of the original transactions or with new ones. */
export const COPY_PREFIX: string = `${RESTORED_PREFIX}br/`;
/** The total length of that prefix and the name of one restore. */
export const COPY_PREFIX_BYTES = 32;

/** The final audit writes its probes into every region, also below the prefix. */
export const isCopy = (key: Key): boolean =>
  key.startsWith(COPY_PREFIX) && !key.endsWith("\0probe");

/** Keys have the prefix of their keyspace. */
export interface Copy {
  readonly check: "backups" | "change feed";
  readonly client: string;
  readonly what: string;
  /** Encoded. */
  readonly range: KeyRange;
  readonly timestamp: bigint;
  /** Imports and range deletions from `timestamp` until then may show in it. */
  readonly until: OracleTime;
  readonly values: ReadonlyMap<Key, Uint8Array>;
}

/** `found` and the backup's range lack the prefix of `keyspace`. */
export function copyOf(
  client: string,
  what: string,
  backup: KeyRange & { readonly timestamp: bigint },
  found: Copy["values"],
  keyspace?: string,
): Copy {
  const [{ prefixed, encodedRange }, { timestamp }] = [clientKeyspace(keyspace), backup];
  const values = new Map([...found].map(([key, value]) => [prefixed(key), value]));
  return {
    check: "backups",
    client,
    what,
    range: encodedRange(backup),
    timestamp,
    until: timestamp,
    values,
  };
}

const copiesOf: PerRun<Copy[]> = perRun(() => []);

export function recordCopy(world: World, copy: Copy): void {
  copiesOf(world).push(copy);
  checkCopy(world, copy, (startTs) => startTs <= copy.timestamp);
}

export function watchCopies(world: World): void {
  atEnd(world, () => {
    const { commits } = archiveOf(world);
    const hasCommitted = (startTs: bigint, ts: bigint): boolean => {
      const reported = transactionAuthors(world).get(startTs)?.reported;
      const commit =
        reported?.type === "committed" ? reported : commits.find((one) => one.startTs === startTs);
      return commit !== undefined && commit.commitTs <= ts;
    };
    for (const copy of copiesOf(world))
      checkCopy(world, copy, (startTs) => hasCommitted(startTs, copy.timestamp));
  });
}

/** A lock counts if `isCommitted` says so, unless its transaction has a version of that key. */
export function checkCopy(
  world: World,
  copy: Copy,
  isCommitted: (startTs: bigint) => boolean = () => false,
): void {
  const { check, client, what, range, timestamp: ts, until, values } = copy;
  const archive = archiveOf(world);
  const keys = [...archive.within(range).map(({ key }) => key), ...values.keys()];
  const accepts = (key: Key, change: Change | undefined): boolean =>
    isSame(values.get(key), valueAt(change, ts));
  const isOfLock = (key: Key, counts: (startTs: bigint) => boolean): boolean =>
    archive
      .prewrites(
        key,
        (startTs) =>
          !archive.versionsOf(key).some((one) => one.startTs === startTs) && counts(startTs),
      )
      .some((change) => accepts(key, change));
  const differing = keys.filter(
    (key) =>
      !archive.allows(key, { ts, from: ts, until }, (change) => accepts(key, change)) &&
      !isOfLock(key, isCommitted),
  );
  if (differing.length === 0) return passed(world, check);
  const { lost } = unavailableOf(world);
  // A lost region may have had the primary of any lock.
  const mayBeLost = (key: Key): boolean =>
    lost.some(({ start, end }) => inRange(encodeKey(key), start, end)) ||
    (lost.length > 0 && isOfLock(key, () => true));
  const wrong = differing.find((key) => !archive.isUnknown(key) && !mayBeLost(key));
  if (wrong === undefined) return skipped(world, check, "the archive is incomplete");
  const text = `${what} at ${ts} has ${describeValue(values.get(wrong))} for ${describeKey(world, wrong, ts)}`;
  violated(world, check, text, { nodes: [client] });
}

/** Each record that BR has restored, also in part, must copy a write to the original key. */
export function copyProblem(authors: Authors, records: readonly KeyRecords[]): string | undefined {
  const all = [...authors.values()].filter(({ reported }) => reported.type !== "refused");
  for (const { key, versions } of records) {
    const intents = all.flatMap(
      ({ writes }) => writes.get(key.slice(COPY_PREFIX_BYTES) as Key) ?? [],
    );
    for (const { commitTs, write, value } of versions) {
      const isSameIntent = (intent: Intent): boolean =>
        intent.type === write.type &&
        (write.type === "delete" || (value !== undefined && equalBytes(value, intent.value)));
      if (!intents.some(isSameIntent))
        return `key "${escaped(key)}": version ${commitTs} is not a copy`;
    }
  }
  return undefined;
}
