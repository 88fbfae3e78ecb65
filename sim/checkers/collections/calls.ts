/** Compares what the clients of a collection were told with its committed history. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { LOGICAL_COUNT } from "../../../engine/base/timestamp.ts";
import { type CheckName, checkName } from "../verdict.ts";
import {
  type CollectionHistory,
  definitionKey,
  duplicateIn,
  entryPrefix,
  INDEXES,
  type IndexName,
  type Parcel,
  parseValue,
  recordKey,
  type Records,
  type Release,
  rowsOf,
  type State,
  valueText,
} from "./model.ts";

const READINESS = checkName("index readiness");
const READS = checkName("collection reads");
const WRITES = checkName("collection writes");
const MAINTENANCE = checkName("index maintenance");

/** A client may rely on a definition for one second after it has read it. */
export const LEASE: bigint = BigInt(1000 * LOGICAL_COUNT);

/** A transaction's successful writes in the order of their calls. Undefined is a deletion. */
export type Writes = readonly (readonly [id: string, parcel: Parcel | undefined])[];

/** Without `index`, the elements are the records' ids. */
export interface Query {
  readonly index?: IndexName | undefined;
  /** The least and the greatest element. */
  readonly bounds?: readonly [first: string, last: string] | undefined;
  readonly reverse?: boolean | undefined;
  readonly limit?: number | undefined;
}

/**
 * A count, each row as its id and stamp, or a refusal. A transaction's writes have not maintained
 * an index if they rely on another definition than its snapshot has.
 */
export type Answer = number | readonly string[] | "not ready" | "not maintained";

export type Observation =
  | {
      readonly type: "read";
      readonly query: Query;
      readonly answer: Answer;
      /** The writes that the transaction had made before the read. */
      readonly writes: Writes;
    }
  | { readonly type: "commit"; readonly writes: Writes }
  /** `writes` are all that its transaction has tried. */
  | { readonly type: "duplicate"; readonly write: Writes[number]; readonly writes: Writes }
  | { readonly type: "refused write" | "unready write" }
  | { readonly type: "built" | "found duplicates" | "dropped"; readonly index: IndexName }
  | { readonly type: "checked"; readonly index: IndexName; readonly isExact: boolean };

export type Call = Observation & {
  readonly client: string;
  readonly release: Release;
  /** The timestamp of its transaction or snapshot, or one from before the call. */
  readonly ts: bigint;
  /** The latest timestamp that its client knew afterwards. */
  readonly endTs: bigint;
};

export interface Verdict {
  readonly check: CheckName;
  readonly problem: string | undefined;
}

type CallOf<Type> = Call & { readonly type: Type };

export const rowText = (id: string, { stamp }: Parcel): string => `${id}=${stamp}`;

export function judgeCall(history: CollectionHistory, call: Call): Verdict[] {
  const ever = (check: CheckName, problem: string, holds: (state: State) => boolean): Verdict[] => [
    { check, problem: history.isEver(call.ts, call.endTs, holds) ? undefined : problem },
  ];
  switch (call.type) {
    case "read":
      return judgeRead(history, call);
    case "commit":
      return [{ check: WRITES, problem: wrongCommit(history, call) }];
    case "duplicate":
      return ever(WRITES, `a write of ${call.write[0]} fails, but has no duplicate`, (state) =>
        hasDuplicate(state, call),
      );
    case "refused write":
      return ever(WRITES, "a write is refused, but declares all indexes", ({ definition }) =>
        [...(definition?.keys() ?? [])].some((index) => !call.release.indexes.includes(index)),
      );
    case "unready write":
      return ever(
        WRITES,
        "a write is refused, but its unique indexes are ready",
        ({ definition }) =>
          call.release.indexes.some(
            (index) => isRelied(call.release, index) && definition?.get(index) !== "ready",
          ),
      );
    case "built":
      return ever(MAINTENANCE, `${call.index} is built, but was never ready`, (state) =>
        isReady(state, call.index),
      );
    case "found duplicates":
      return ever(
        MAINTENANCE,
        `a build of ${call.index} finds duplicates that never existed`,
        ({ records }) => duplicateIn(records, call.index) !== undefined,
      );
    case "dropped": {
      // The two need not hold at once, because a build may register the index again.
      const prefix = entryPrefix(history.name, call.index);
      const isAbsent = ({ definition }: State): boolean => definition?.has(call.index) !== true;
      const isEmpty = ({ entries }: State): boolean =>
        ![...entries.keys()].some((key) => key.startsWith(prefix));
      return [
        ...ever(MAINTENANCE, `${call.index} is dropped, but was never absent`, isAbsent),
        ...ever(MAINTENANCE, `${call.index} is dropped, but always had entries`, isEmpty),
      ];
    }
    case "checked": {
      const isWrong = !call.isExact && isReady(history.at(call.ts), call.index);
      const problem = `a check finds differences in the ready index ${call.index}`;
      return [{ check: MAINTENANCE, problem: isWrong ? problem : undefined }];
    }
    default:
      return call satisfies never;
  }
}

/** Before the first write, all declared indexes count as ready. */
const isReady = ({ definition, records }: State, index: IndexName): boolean =>
  definition === undefined ? records.size === 0 : definition.get(index) === "ready";

const isRelied = ({ staged }: Release, index: IndexName): boolean =>
  INDEXES[index].isUnique && staged?.includes(index) !== true;

function judgeRead(history: CollectionHistory, call: CallOf<"read">): Verdict[] {
  const { ts, query, answer, writes, release } = call;
  const { index } = query;
  const state = history.at(ts);
  const verdicts: Verdict[] = [];
  if (answer === "not maintained") return verdicts;
  if (index !== undefined && answer === "not ready") {
    const isStaged = state.definition === undefined && release.staged?.includes(index) === true;
    const isWrong = isReady(state, index) && !isStaged;
    return [
      { check: READINESS, problem: isWrong ? `the ready ${index} refuses a read` : undefined },
    ];
  }
  if (index !== undefined) {
    const wasReady = history.isEver(ts - LEASE, ts, (earlier) => isReady(earlier, index));
    const problem = `${index} answers a read, but has not been ready for the time of a lease`;
    verdicts.push({ check: READINESS, problem: wasReady ? undefined : problem });
  }
  const records = withWrites(state.records, writes, release);
  // A pessimistic write may take a unique value that the snapshot still shows with another record.
  if (index !== undefined && writes.length > 0 && duplicateIn(records, index) !== undefined)
    return verdicts;
  const rows = selected(records, query);
  const [got, wanted] = [answer, typeof answer === "number" ? rows.length : rows].map(String);
  const own = writes.length === 0 ? "" : ` after writes of ${writes.map(([id]) => id).join()}`;
  const problem = `${JSON.stringify(query)}${own} returns [${got}], not [${wanted}]`;
  return [...verdicts, { check: READS, problem: got === wanted ? undefined : problem }];
}

function withWrites(records: Records, writes: Writes, release: Release): Records {
  const result = new Map(records);
  for (const [id, parcel] of writes) {
    if (parcel === undefined) result.delete(id);
    else result.set(id, { ...parseValue(valueText(release.writes, parcel)), expiresAtMs: 0 });
  }
  return result;
}

function selected(records: Records, { index, bounds, reverse, limit }: Query): string[] {
  const ids = [...records.keys()].sort((a, b) => (a < b ? -1 : 1));
  const all = index === undefined ? ids.map((id) => ({ element: id, id })) : rowsOf(records, index);
  const rows = all
    .filter(({ element }) => bounds === undefined || (bounds[0] <= element && element <= bounds[1]))
    .map(({ id }) => rowText(id, records.get(id)!.parcel));
  return (reverse === true ? rows.toReversed() : rows).slice(0, limit);
}

/** The last successful write of each record is stored, in the release's version, and no other. */
function wrongCommit(history: CollectionHistory, call: CallOf<"commit">): string | undefined {
  const wanted = new Map(call.writes.map(([id, parcel]) => [recordKey(history.name, id), parcel]));
  const stored = new Map(
    history.keys
      .filter(({ key }) => key < definitionKey(history.name))
      .flatMap(({ versions }) => versions.filter(({ startTs }) => startTs === call.ts))
      .map(({ key, value }) => [key, value && keyFromBytes(value)]),
  );
  for (const key of new Set([...wanted.keys(), ...stored.keys()])) {
    const parcel = wanted.get(key);
    const text = parcel && valueText(call.release.writes, parcel);
    // The deletion of a record that the same transaction has inserted writes nothing.
    const isInsertDeleted = call.writes.some(
      ([id, earlier]) => recordKey(history.name, id) === key && earlier !== undefined,
    );
    const isMissing = !stored.has(key) && !isInsertDeleted;
    if (stored.get(key) !== text || !wanted.has(key) || isMissing)
      return `a commit stores ${stored.get(key) ?? "no value"} in ${JSON.stringify(key)}, not ${text ?? (wanted.has(key) ? "a deletion" : "nothing")}`;
  }
  return undefined;
}

function hasDuplicate(state: State, { write, writes, release }: CallOf<"duplicate">): boolean {
  const [id, parcel] = write;
  const stored = [...state.records].map(([other, record]) => [other, record.parcel] as const);
  const others = [...stored, ...writes].filter(([other]) => other !== id);
  return release.indexes.some((index) => {
    const { isUnique, of } = INDEXES[index];
    const taken = others.flatMap(([other, value]) => (value === undefined ? [] : of(value, other)));
    return isUnique && parcel !== undefined && of(parcel, id).some((one) => taken.includes(one));
  });
}
