/** Compares a stored collection with its declaration. It changes nothing. */
import { unreachable } from "../../base/assert.ts";
import { keyToBytes } from "../../base/bytes.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { changesEntries } from "./audit.ts";
import { firstKey, inBatches, type Reader, stepOptions } from "./batches.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import type { IndexPlan, MigrateOptions, MigrationPlan } from "./migration-types.ts";
import { ownRecords } from "./nesting.ts";
import { countRecords } from "./counts.ts";
import { decodeDefinition, mismatchOf, type StoredIndex, storedOf } from "./stored-index.ts";

/** What a pass over the records has found. */
interface Survey {
  old: number;
  unreadable: number;
  /** The error of the first unreadable record. */
  problem?: string;
  /** The names of the indexes whose entries a migration changes. */
  readonly changed: Set<string>;
}

/** The plan of one index, with its sentences. */
interface Decision extends IndexPlan {
  readonly note?: string;
  readonly refused?: string;
  readonly obstacle?: string;
}

const BUILDS: ReadonlySet<IndexPlan["action"]> = new Set(["build", "repair", "rebuild"]);

export async function planMigration(
  client: TxnClient,
  layout: Layout,
  options: MigrateOptions,
  retry: RetryOptions,
): Promise<MigrationPlan> {
  const { title, version } = layout;
  const { timeoutMs, signal, priority } = retry;
  const read = { timeoutMs, signal, priority };
  const bytes = await client.get(keyToBytes(layout.definitionKey), read);
  const stored = bytes === undefined ? [] : decodeDefinition(title, bytes).indexes;
  const records = await countRecords(client, layout, layout.records, read);
  const survey: Survey = { old: 0, unreadable: 0, changed: new Set() };
  const decisionOf = (name: string): Decision =>
    (options.repairOnly === true ? decideRepair : decide)(
      { layout, name, stored: storedOf(stored, name), isChanged: survey.changed.has(name) },
      options,
    );
  const names = new Set([...layout.indexes.keys(), ...stored.map(({ name }) => name)]);
  if (options.repairOnly !== true) {
    for (const name of await namesOfEntries(client, layout, read)) names.add(name);
    const declared = [...layout.indexes.values()];
    const built = declared.filter(({ name }) => BUILDS.has(decisionOf(name).action));
    const outdated = declared.filter(({ name }) => decisionOf(name).state === "outdated");
    const report = (done: number): void =>
      options.onProgress?.({
        collection: title,
        step: "plan",
        done,
        total: Math.max(done, records),
      });
    await surveyRecords(client, layout, { built, outdated, survey, report }, retry);
  }
  const decisions = Array.from(names, decisionOf);
  const hasWriteAs = layout.codec.encodeOlder !== undefined;
  const rewrites = survey.old > 0 && !hasWriteAs;
  const notes = decisions.flatMap(({ note }) => note ?? []);
  const refused = decisions.flatMap((decision) => decision.refused ?? []);
  const obstacles = decisions.flatMap(({ obstacle }) => obstacle ?? []);
  if (survey.old > 0 && hasWriteAs)
    notes.push(`The old records of ${title} stay as they are, because it declares \`writeAs\`.`);
  if (rewrites)
    refused.push(`A declaration of ${title} before version ${version} cannot read its records.`);
  if (survey.unreadable > 0)
    obstacles.push(
      `The declaration of ${title} cannot read or index ${survey.unreadable} of its records. ` +
        `The first is this: ${survey.problem}.`,
    );
  const indexes = decisions.map(({ name, state, action }) => ({ name, state, action }));
  const counts = { records, oldRecords: survey.old };
  return { collection: title, version, ...counts, rewrites, indexes, notes, refused, obstacles };
}

/** The indexes that have entries. A drop deletes these after the definition has lost the index. */
async function namesOfEntries(
  client: TxnClient,
  layout: Layout,
  options: ReadOptions,
): Promise<string[]> {
  const snapshot = await client.snapshot(undefined, options);
  // Each name of an index is a string, so the empty name has the first entries.
  const rest = { start: layout.entriesOf("").start, end: layout.progressKeyOf("") };
  const names: string[] = [];
  for (let key; (key = await firstKey(snapshot, rest, options)) !== undefined;) {
    const name = layout.indexNameOf(key);
    if (name === undefined) break;
    names.push(name);
    rest.start = layout.entriesOf(name).end;
  }
  return names;
}

/**
 * Decodes every record, and computes its entries in the `built` indexes. A build would find the
 * same faults, but only after it has registered its index, which refuses the previous declaration.
 */
async function surveyRecords(
  client: TxnClient,
  layout: Layout,
  {
    built,
    outdated,
    survey,
    report,
  }: {
    readonly built: readonly IndexLayout[];
    readonly outdated: readonly IndexLayout[];
    readonly survey: Survey;
    readonly report: (done: number) => void;
  },
  retry: RetryOptions,
): Promise<void> {
  const { codec } = layout;
  const step = stepOptions(retry);
  const examine = async (reader: Reader, pairs: readonly Pair[]) => {
    const old: Pair[] = [];
    const problems: string[] = [];
    const own = new Set(await ownRecords(reader, layout, pairs, step));
    // A build takes each key of the range for a record.
    for (const record of built.length > 0 ? pairs : own) {
      const { key, value } = record;
      try {
        codec.checkKey(key);
        const decoded = codec.decode(key, value);
        for (const index of built) index.entriesOf(key, decoded);
        if (own.has(record) && codec.isOld?.(key, value) === true) old.push(record);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        problems.push(error.message);
      }
    }
    for (const index of outdated)
      if (!survey.changed.has(index.name) && (await changesEntries(index, reader, old, step)))
        survey.changed.add(index.name);
    return { seen: pairs.length, old: old.length, problems };
  };
  let done = 0;
  report(done);
  for await (const batch of inBatches(client, { ...layout.records }, retry, examine, outdated)) {
    survey.old += batch.old;
    survey.unreadable += batch.problems.length;
    if (batch.problems.length > 0) survey.problem ??= batch.problems[0]!;
    report((done += batch.seen));
  }
}

function stateOf(
  layout: Layout,
  name: string,
  stored: StoredIndex | undefined,
): IndexPlan["state"] {
  if (stored === undefined) return layout.indexes.has(name) ? "missing" : "dropping";
  if (!layout.indexes.has(name)) return "undeclared";
  if (stored.state === "dropping") return "dropping";
  if (mismatchOf(layout, stored) !== undefined) return "different";
  if (stored.state === "building") return "building";
  if (stored.spoiled !== undefined) return "marked";
  if (stored.hasDuplicates === true) return "duplicates";
  return stored.version < layout.version ? "outdated" : "ready";
}

interface Subject {
  readonly layout: Layout;
  readonly name: string;
  readonly stored: StoredIndex | undefined;
  /** Whether a migration changes the entries. */
  readonly isChanged: boolean;
}

function decide({ layout, name, stored, isChanged }: Subject, options: MigrateOptions): Decision {
  const state = stateOf(layout, name, stored);
  const index = `index ${name} of ${layout.title}`;
  const plan = (action: IndexPlan["action"]): IndexPlan => ({ name, state, action });
  const waits = layout.indexes.get(name)?.isStaged === true && options.staged !== true;
  const note = `The ${index} is staged, so only the option \`staged\` builds it.`;
  switch (state) {
    case "ready":
      return plan("none");
    case "marked":
    case "duplicates":
      return plan("repair");
    case "outdated":
      if (!isChanged) return plan("repair");
      return {
        ...plan("rebuild"),
        note: outageOf(layout.indexes.get(name)!),
        refused: `A declaration before version ${layout.version} cannot write records or read the ${index}, because a migration changes its entries.`,
      };
    case "missing":
    case "building":
    case "dropping":
      if (!layout.indexes.has(name)) {
        const left = `The dropped ${index} still has entries, which the option \`drop\` deletes.`;
        return options.drop === true ? plan("drop") : { ...plan("none"), note: left };
      }
      if (waits) return { ...plan("none"), note };
      return {
        ...plan("build"),
        refused: `A declaration without the ${index} cannot write records.`,
      };
    case "undeclared":
      if (options.drop === true)
        return { ...plan("drop"), refused: `No declaration can read the ${index}.` };
      return {
        ...plan("none"),
        obstacle: `The stored ${index} is not declared, so this declaration cannot write records: declare it, or remove it with the option \`drop\`.`,
      };
    case "different":
      if (layout.version < stored!.minVersion)
        return {
          ...plan("none"),
          obstacle: `The ${index} was built for version ${stored!.minVersion}, but version ${layout.version} is declared: use the latest declaration.`,
        };
      if (options.drop !== true)
        return {
          ...plan("none"),
          obstacle: `The stored ${index} has another key or uniqueness than the declared one: give that a new name, or replace the stored one with the option \`drop\`.`,
        };
      if (waits) return { ...plan("drop"), note, refused: `No declaration can read the ${index}.` };
      return {
        ...plan("rebuild"),
        refused: `A declaration with the previous ${index}, or without it, cannot write records.`,
      };
    default:
      return unreachable(state);
  }
}

const outageOf = ({ title, isUnique, isStaged }: IndexLayout): string =>
  `Until it is rebuilt, the ${title} refuses reads${isUnique && !isStaged ? ", and all puts and inserts" : ""}.`;

function decideRepair({ layout, name, stored }: Subject): Decision {
  const state = stateOf(layout, name, stored);
  if (state === "marked") return { name, state, action: "repair" };
  if (stored?.spoiled === undefined || stored.state === "dropping")
    return { name, state, action: "none" };
  const why =
    state === "building" ? "its build has not ended" : "it is not declared as it is stored";
  const note = `The index ${name} of ${layout.title} stays marked, because ${why}.`;
  return { name, state, action: "none", note };
}
