/** Compares a stored collection with its declaration. It changes nothing. */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { changesEntries } from "./audit.ts";
import { firstKey, inBatches, type Reader, stepOptions } from "./batches.ts";
import { strippedFields } from "./changes.ts";
import { compareAll } from "./comparison.ts";
import { findDuplicates } from "./duplicate-search.ts";
import { duplicateText, keyMisuse } from "./errors.ts";
import { FieldCounts } from "./field-counts.ts";
import { beforeVersion, decide, decideRepair, type Decision } from "./index-plan.ts";
import { clusterOf } from "./leases.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import type { IndexPlan, MigrateOptions, MigrationPlan } from "./migration-types.ts";
import { ownRecords } from "./nesting.ts";
import { countRecords } from "./counts.ts";
import {
  decodeDefinition,
  isComplete,
  mismatchOf,
  type StoredIndex,
  storedOf,
} from "./stored-index.ts";

/** What a pass over the records has found. */
interface Survey {
  old: number;
  unreadable: number;
  /** The errors of the first unreadable records. */
  readonly problems: string[];
  /** The names of the indexes whose entries a migration changes. */
  readonly changed: Set<string>;
  readonly stripped: FieldCounts;
}

/** A plan, with the definition on which it rests. */
export interface Planned {
  readonly layout: Layout;
  readonly plan: MigrationPlan;
  readonly stored: readonly StoredIndex[];
  readonly dropped: readonly string[];
  /** Whether it has another obstacle than duplicates. */
  readonly isRefused: boolean;
}

/** The default of `raftstore.raft-entry-max-size`. */
const MAX_VALUE_BYTES = 8 << 20;
const MAX_NAMED_PROBLEMS = 20;
const BUILDS: ReadonlySet<IndexPlan["action"]> = new Set(["build", "repair", "rebuild"]);

export async function planMigration(
  client: TxnClient,
  layout: Layout,
  options: MigrateOptions,
  retry: RetryOptions,
): Promise<Planned> {
  const { title, version } = layout;
  const { timeoutMs, signal, priority } = retry;
  const read = { timeoutMs, signal, priority };
  const bytes = await client.get(keyToBytes(layout.definitionKey), retry);
  const { indexes: stored = [], dropped = [] } = bytes ? decodeDefinition(title, bytes) : {};
  const records = await countRecords(client, layout, layout.records, retry);
  const survey: Survey = {
    old: 0,
    unreadable: 0,
    problems: [],
    changed: new Set(),
    stripped: new FieldCounts(),
  };
  /** The names of the indexes whose entries differ from what their functions give. */
  const differing = new Set<string>();
  const decisionOf = (name: string): Decision =>
    (options.repairOnly === true ? decideRepair : decide)(
      {
        layout,
        name,
        stored: storedOf(stored, name),
        isChanged: survey.changed.has(name),
        differs: differing.has(name),
      },
      options,
    );
  const reportFor =
    (index?: string) =>
    (done: number): void =>
      options.onProgress?.({
        collection: title,
        step: "plan",
        ...(index !== undefined && { index }),
        done,
        total: Math.max(done, records),
      });
  const names = new Set([...layout.indexes.keys(), ...stored.map(({ name }) => name)]);
  const declared = options.repairOnly === true ? [] : [...layout.indexes.values()];
  const isBuilt = ({ name }: IndexLayout): boolean => BUILDS.has(decisionOf(name).action);
  if (options.repairOnly !== true) {
    for (const name of await namesOfEntries(client, layout, read)) names.add(name);
    const outdated = declared.filter(({ name }) => decisionOf(name).state === "outdated");
    const subjects = { built: declared.filter(isBuilt), outdated, survey, report: reportFor() };
    await surveyRecords(client, layout, subjects, retry);
  }
  // A record that cannot be indexed would also seem to show a changed function.
  for (const index of survey.unreadable === 0 ? declared : []) {
    const { name } = index;
    const own = storedOf(stored, name);
    if (!own || !isComplete(own) || mismatchOf(layout, own) || survey.changed.has(name)) continue;
    const check = { cluster: await clusterOf(client, read), index, stored: own, options: read };
    if ((await compareAll(client, check, reportFor(name))) !== undefined) differing.add(name);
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
    refused.push(`${beforeVersion(layout)} will fail when it reads a rewritten record.`);
  if (rewrites && survey.stripped.records > 0) {
    const loss = `The rewrite of ${title} erases fields that its schema does not know: ${survey.stripped.toString()}.`;
    if (options.dropFields === true) notes.push(loss);
    else
      obstacles.push(
        `${loss} To keep them, add them to the schema. To erase them, pass the option \`dropFields\`.`,
      );
  }
  if (survey.unreadable > 0)
    obstacles.push(
      `The declaration of ${title} cannot read, convert or index ${survey.unreadable} of its ` +
        `records. The first is this: ${survey.problems[0]}.`,
      ...survey.problems.slice(1).map((problem) => `Another is this: ${problem}.`),
    );
  const isRefused = obstacles.length > 0;
  const duplicates: string[] = [];
  for (const index of declared.filter(({ isUnique }) => isUnique)) {
    const { state, action } = decisionOf(index.name);
    // The entries of an outdated index have been compared, unless it has to be rebuilt.
    const getsEntries = state === "outdated" ? action === "rebuild" : BUILDS.has(action);
    if (!getsEntries && state !== "changed") continue;
    const { named, values } = await findDuplicates(client, index, retry, reportFor(index.name));
    if (values === 0) continue;
    duplicates.push(...named.map((one) => duplicateText(index, one)));
    const found = `The unique ${index.title} would have duplicates of ${values} ${values === 1 ? "value" : "values"}`;
    // The repair of an index that has them already still makes it serve all other values.
    if (state === "marked" || state === "duplicates")
      notes.push(`${found}, so the migration will fail after the repairs: change or delete them.`);
    else obstacles.push(`${found}: change or delete those records with the running release.`);
  }
  const indexes = decisions.map(({ name, state, action }) => ({ name, state, action }));
  const counts = { records, oldRecords: survey.old };
  const sentences = { notes, refused, obstacles, duplicates };
  const plan = { collection: title, version, ...counts, rewrites, indexes, ...sentences };
  return { layout, plan, stored, dropped, isRefused };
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
 * Decodes every record, computes its entries in the `built` indexes, and encodes an old one as its
 * rewrite would. The migration would find the same faults, but only after it has made changes that
 * refuse the previous declaration.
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
        if (!own.has(record) || codec.isOld?.(key, value) !== true) continue;
        const bytes = codec.encodeOlder ? value : codec.encode(key, decoded);
        if (bytes.length > MAX_VALUE_BYTES && value.length <= MAX_VALUE_BYTES)
          throw keyMisuse(
            keyToBytes(key),
            `would grow to ${bytes.length} bytes, more than stores accept by default. If yours accept it, first put the record with the new release`,
          );
        const rewritten = codec.decode(key, bytes);
        for (const index of layout.indexes.values()) index.entriesOf(key, rewritten);
        old.push(record);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        problems.push(error.message);
      }
    }
    for (const index of outdated)
      if (!survey.changed.has(index.name) && (await changesEntries(index, reader, old, step)))
        survey.changed.add(index.name);
    const stripped = old.map((record) => strippedFields(layout, record));
    return { seen: pairs.length, old: old.length, problems, stripped };
  };
  let done = 0;
  report(done);
  for await (const batch of inBatches(client, { ...layout.records }, retry, examine, outdated)) {
    survey.old += batch.old;
    for (const names of batch.stripped) survey.stripped.add(names);
    survey.unreadable += batch.problems.length;
    survey.problems.push(...batch.problems.slice(0, MAX_NAMED_PROBLEMS - survey.problems.length));
    report((done += batch.seen));
  }
}
