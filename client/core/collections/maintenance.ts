/**
 * Builds an index under traffic. `definition.ts` explains the states and the leases.
 *
 * A build
 * 1. registers the index as `building`, and waits for the leases, so that all writers maintain it;
 * 2. deletes stale entries;
 * 3. writes the missing entries, and stores its position. A new index gets them in sorted runs
 *    (`sorted-run.ts`). A repair, and a run that has failed, audit the records batch by batch;
 * 4. makes the index `ready`, and clears a mark that had ended before step 1 (`marks.ts`).
 *
 * Of several records with one unique value, only one can have the entry. The build stores a note of
 * each such value, and calls that concern a noted value are refused. A new index then stays
 * `building`, and one that was ready stays so. The next build removes the notes that it has not
 * written again.
 *
 * A batch locks no record. Whoever changes the entries of a record also writes the keys of its old
 * entries, and so conflicts with the batch that writes them.
 *
 * Of concurrent builds, one does steps 2 to 4, and the others wait for it (`build-lead.ts`).
 */
import { type Key, keyAfter, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { afterEffects, ClientError } from "../errors.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { auditRecords, changesEntries, staleEntries } from "./audit.ts";
import { type Cursor, inBatches, upToLastKey } from "./batches.ts";
import { BuildLead } from "./build-lead.ts";
import { EntryMemory } from "./entry-memory.ts";
import { type Duplicate, duplicatesError, MAX_NAMED_DUPLICATES } from "./errors.ts";
import { IndexWork } from "./index-work.ts";
import type { IndexLayout } from "./layout.ts";
import { endedMark, isSameMark, isWritten, stillWritten, withMark } from "./marks.ts";
import { countRecords } from "./counts.ts";
import { compareSample } from "./samples.ts";
import { type Prepare, SortedRuns } from "./sorted-run.ts";
import { isComplete, type Mark, mismatchOf, newIndex, parseJson } from "./stored-index.ts";
import type { Provisional } from "./stored-index.ts";
import {
  CHANGED,
  digestOf,
  knowsFunction,
  type StoredIndex,
  withFunction,
} from "./stored-index.ts";
import { type Survey, surveyIndex } from "./survey.ts";
import { internalsOf } from "./targets.ts";
import type { BuildOptions, BuildProgress } from "./types.ts";
import { writerOf } from "./writer.ts";

/** While runs keep failing, a build audits ever more batches between them, up to 64. */
const MAX_DOUBLINGS = 6;

type Duplicates = { readonly named: readonly Duplicate[]; readonly count: number };

/** All records before the key `next`, which lacks the prefix, have their entries in index `id`. */
interface Progress {
  readonly id: string;
  readonly next: string;
  readonly records: number;
  /** The digest of the function that has given them. */
  readonly function: string;
}

/** A migration passes `provisional`, which an index gets if this build registers it. */
export const buildIndex = (
  client: TxnClient,
  index: IndexLayout,
  options: BuildOptions = {},
  provisional?: Provisional,
): Promise<BuildProgress> => new Build(client, index, options, provisional).run(index);

class Build extends IndexWork {
  readonly #onProgress: BuildOptions["onProgress"];
  readonly #counts = { records: 0, added: 0, removed: 0 };
  readonly #function: string;
  readonly #provisional: Provisional | undefined;
  #total = 0;
  /** Undefined if the index is complete, so that the build will write little. */
  #lead: BuildLead | undefined;

  constructor(
    client: TxnClient,
    index: IndexLayout,
    options: BuildOptions,
    provisional?: Provisional,
  ) {
    super(client, index.collection, index.name, options);
    this.#onProgress = options.onProgress;
    this.#function = digestOf(index);
    this.#provisional = provisional;
  }

  async run(index: IndexLayout): Promise<BuildProgress> {
    const ended = await endedMark(this.client, index, this.step);
    const registered = await this.#register(index, ended);
    const snapshot = await this.client.snapshot(undefined, this.step);
    const stored = isComplete(registered) ? await this.#markIfWrong(index, registered) : registered;
    const ownMark = stored === registered ? ended : stored.spoiled;
    if (stored.state !== "ready" || stored !== registered) await this.waitForLeases();
    const { cluster } = internalsOf(snapshot);
    this.#lead = isComplete(stored) ? undefined : new BuildLead(this, cluster, snapshot.timestamp);
    const ofOther = await this.#takeLead(stored);
    if (ofOther !== undefined) {
      const isDone = isComplete(ofOther) && !ofOther.hasDuplicates && knowsFunction(ofOther, index);
      // Only a build of its own confirms the index for a program that is no migration.
      const isConfirmed = this.#provisional !== undefined || ofOther.provisional === undefined;
      return isDone && isConfirmed ? { ...this.#counts } : await this.run(index);
    }
    try {
      return await this.#finish(index, stored, ownMark, snapshot.timestamp);
    } catch (error) {
      await this.#lead?.giveUp();
      throw error;
    }
  }

  /** Steps 2 to 4. */
  async #finish(
    index: IndexLayout,
    stored: StoredIndex,
    ownMark: Mark | undefined,
    startTs: bigint,
  ): Promise<BuildProgress> {
    const { named, count } = await this.#makeExact(index, stored);
    const isRepair =
      stored.state === "ready" &&
      (ownMark !== undefined || this.#counts.added + this.#counts.removed > 0);
    await this.#lead?.stopRenewing();
    const built = await this.change((old, t) => {
      if (old?.id !== stored.id || old.state === "dropping") throw this.overtaken();
      // The build may have replaced the entries of another function.
      const exact = isRepair || stored.state === "building" ? { ...old, functions: [] } : old;
      const next: StoredIndex = {
        ...withFunction(exact, index),
        // A program that builds the index itself relies on it.
        provisional: this.#provisional && old.provisional,
        builder: this.#lead?.without(old).builder,
        repaired: isRepair ? String(t.startTs) : old.repaired,
        hasDuplicates: count > 0 || undefined,
        spoiled: isSameMark(old.spoiled, ownMark) ? undefined : old.spoiled,
      };
      // The new id discards the progress, so the next build sees all corrections.
      if (count > 0 && old.state === "building") return { ...next, id: String(t.startTs) };
      return { ...next, state: "ready", version: Math.max(old.version, this.layout.version) };
    });
    this.#lead = undefined;
    if (index.isUnique)
      await this.#remove(this.layout.notesOf(this.name), built!.id, (_, notes) =>
        notes.filter(({ value }) => BigInt(keyFromBytes(value)) < startTs).map(({ key }) => key),
      );
    if (built!.spoiled !== undefined) throw stillWritten(index);
    if (count === 0) return { ...this.#counts };
    if (stored.state === "ready") await this.waitForLeases();
    throw duplicatesError(index, named, count);
  }

  /** Returns the index if another build has ended this one's work meanwhile, in any way. */
  async #takeLead(stored: StoredIndex): Promise<StoredIndex | undefined> {
    const isSame = (now: StoredIndex): boolean =>
      now.id === stored.id && now.state === stored.state && now.repaired === stored.repaired;
    const showProgress = async (): Promise<void> => {
      if (this.#onProgress !== undefined) this.#total ||= await this.#count(this.layout.records);
      this.#counts.records = (await this.#progressOf(stored))?.records ?? this.#counts.records;
      this.#report();
    };
    let hasWaited = false;
    const ofOther = await this.#lead?.take(isSame, () => ((hasWaited = true), showProgress()));
    if (hasWaited && ofOther !== undefined) await showProgress();
    return ofOther;
  }

  /** A repair mends the first records first, so a sample would pass while the others are wrong. */
  async #markIfWrong(index: IndexLayout, stored: StoredIndex): Promise<StoredIndex> {
    const options = this.step;
    const snapshot = await this.client.snapshot(undefined, options);
    const { cluster } = internalsOf(snapshot);
    const { offender } = await compareSample({ cluster, index, stored, snapshot, options });
    if (offender === undefined) return stored;
    return (await this.change((old, t) => {
      if (old?.id !== stored.id) throw this.overtaken();
      if (old.spoiled !== undefined && isWritten(old.spoiled, t.startTs)) throw stillWritten(index);
      return old.spoiled?.[CHANGED] === undefined ? withMark(old, CHANGED, t.startTs) : old;
    }))!;
  }

  /** `dropped` is the id of an index in the state `dropping` that no client reads any more. */
  async #register(
    index: IndexLayout,
    ended: Mark | undefined,
    dropped?: string,
  ): Promise<StoredIndex> {
    const { version, records } = this.layout;
    const stored = (await this.change((old, t) => {
      if (old === undefined || old.id === dropped)
        return { ...newIndex(index, t.startTs, "building"), provisional: this.#provisional };
      if (old.state === "dropping") return old;
      const mismatch = mismatchOf(this.layout, old);
      if (mismatch !== undefined) throw new ClientError("refused", mismatch);
      // An earlier version has seen other values, and a restore has replaced them, so in both cases
      // the progress does not count.
      const isRestored = ended !== undefined && isSameMark(old.spoiled, ended);
      if (old.state !== "building" || (old.version >= version && !isRestored)) return old;
      return {
        ...old,
        id: String(t.startTs),
        version: Math.max(old.version, version),
        hasDuplicates: undefined,
        spoiled: isRestored ? undefined : old.spoiled,
      };
    }))!;
    if (stored.state === "dropping") {
      await this.waitForLeases();
      return await this.#register(index, ended, stored.id);
    }
    // Entries that are known to be missing say nothing about a migration.
    if (stored.version >= version || stored.spoiled || stored.hasDuplicates) return stored;
    const test = (t: Transaction, batch: readonly Pair[]) =>
      changesEntries(index, t, batch, this.step);
    for await (const isChanged of inBatches(this.client, { ...records }, this.options, test, [
      index,
    ])) {
      if (!isChanged) continue;
      return (await this.change((old, t) => {
        if (old?.id !== stored.id) throw this.overtaken();
        return {
          ...newIndex(index, t.startTs, "building"),
          minVersion: version,
          provisional: this.#provisional,
          spoiled: old.spoiled,
        };
      }))!;
    }
    return stored;
  }

  /**
   * Steps 2 and 3. With few entries, fetching their records costs less than a survey, and most
   * entries are missing.
   */
  async #makeExact(index: IndexLayout, stored: StoredIndex): Promise<Duplicates> {
    const isResumed = (await this.#progressOf(stored))?.function === this.#function;
    const entries = isResumed ? 0 : await this.#count(index.entries);
    if (entries > 0 || this.#onProgress !== undefined)
      this.#total = await this.#count(this.layout.records);
    const survey = 2 * entries > this.#total ? await this.#survey(index) : undefined;
    const isSuspect = survey === undefined ? () => true : survey.isSuspect;
    const memory = new EntryMemory();
    if (entries > 0 && isSuspect !== undefined)
      this.#counts.removed = await this.#remove(index.entries, stored.id, (t, batch) =>
        staleEntries(index, t, batch.filter(isSuspect), this.step, memory),
      );
    if (survey !== undefined && survey.missing + survey.duplicates === 0)
      return { named: [], count: 0 };
    this.#counts.records = 0;
    const isSorted = survey === undefined && stored.state === "building";
    return await this.#fill(index, stored, isSorted);
  }

  #survey(index: IndexLayout): Promise<Survey> {
    return surveyIndex(this.client, index, this.step, (records) => {
      this.#counts.records = records;
      this.#report();
    });
  }

  async #fill(index: IndexLayout, stored: StoredIndex, isSorted: boolean): Promise<Duplicates> {
    const { id, state } = stored;
    const counts = this.#counts;
    const { start } = this.layout.records;
    // Later records come from writers that maintain the index.
    const snapshot = await this.client.snapshot(undefined, this.step);
    const range: Cursor = await upToLastKey(snapshot, this.layout.records, this.step);
    const found = { named: [] as Duplicate[], count: 0 };
    const save = async (t: Transaction, end: Key, records: number): Promise<void> => {
      if (state !== "building" || found.count > 0) return;
      const progress: Progress = {
        id,
        next: end.slice(start.length),
        records,
        function: this.#function,
      };
      // A build that has lost the lead must not set the position back.
      const bytes = await t.get(this.progressKey, this.step);
      const saved = bytes && (parseJson(bytes) as Progress);
      if (saved?.id === id && saved.function === this.#function && saved.next >= progress.next)
        return;
      await t.put(this.progressKey, JSON.stringify(progress));
    };
    const advance = async (records: number): Promise<void> => {
      counts.records = records;
      this.#report();
      if (this.#lead?.isLost !== true) return;
      await this.#takeLead(stored);
      if (found.count === 0) await this.#resume(stored, range);
    };
    const audit = async (t: Transaction, batch: readonly Pair[]) => {
      await this.requireId(t, id);
      const { missing, duplicates } = await auditRecords(index, t, batch, this.step);
      for (const [entry, record] of missing) await writerOf(t).putEntry(index, entry, record);
      for (const { entry } of duplicates)
        await t.put(keyToBytes(index.noteOf(entry)), String(t.startTs));
      const records = counts.records + batch.length;
      if (batch.length > 0 && duplicates.length === 0)
        await save(t, keyAfter(batch.at(-1)!.key), records);
      return { records, added: missing.size, duplicates };
    };
    /** Audits at least the records before `end`, and at least so many batches. */
    const auditUpTo = async (end: Key, batches: number): Promise<void> => {
      for await (const batch of inBatches(this.client, range, this.options, audit, [index])) {
        counts.added += batch.added;
        found.named.push(...batch.duplicates.slice(0, MAX_NAMED_DUPLICATES - found.named.length));
        found.count += batch.duplicates.length;
        await advance(batch.records);
        if (--batches <= 0 && range.start >= end) return;
      }
      range.start = range.end;
    };
    await this.#resume(stored, range);
    if (!isSorted) await auditUpTo(range.end, 0);
    const prepare: Prepare = async (t, end) => {
      await this.requireId(t, id);
      if (end !== undefined) await save(t, end.next, counts.records + end.records);
    };
    const runs = new SortedRuns(this.client, index, this.options);
    for (let failures = 0; range.start < range.end;) {
      const run = await runs.write(range, prepare).catch((error: unknown) => {
        throw afterEffects(error);
      });
      counts.added += run.added;
      if (run.isComplete) {
        failures = 0;
        range.start = run.next;
        await advance(counts.records + run.records);
      } else await auditUpTo(run.next, 2 ** Math.min(failures++, MAX_DOUBLINGS));
    }
    return found;
  }

  /** Skips what an earlier build with the same function has done. */
  async #resume(stored: StoredIndex, range: { start: Key }): Promise<void> {
    const progress = await this.#progressOf(stored);
    const next = (this.layout.records.start + (progress?.next ?? "")) as Key;
    if (progress?.function !== this.#function || next <= range.start) return;
    range.start = next;
    this.#counts.records = progress.records;
    this.#report();
  }

  /** A repair always begins anew, because the damage may lie anywhere. */
  async #progressOf({ id, state }: StoredIndex): Promise<Progress | undefined> {
    const bytes = await this.client.get(this.progressKey, this.options);
    const progress = bytes && (parseJson(bytes) as Progress);
    return state !== "ready" && progress?.id === id ? progress : undefined;
  }

  /** Deletes the keys of `range` that `select` returns, and returns their number. */
  async #remove(
    range: KeyRange,
    id: string | undefined,
    select: (t: Transaction, entries: readonly Pair[]) => Key[] | Promise<Key[]>,
  ): Promise<number> {
    const remove = async (t: Transaction, entries: readonly Pair[]): Promise<number> => {
      await this.requireId(t, id);
      const keys = await select(t, entries);
      for (const key of keys) await t.delete(keyToBytes(key));
      return keys.length;
    };
    let removed = 0;
    for await (const count of inBatches(this.client, { ...range }, this.options, remove))
      removed += count;
    return removed;
  }

  #count(range: KeyRange): Promise<number> {
    return countRecords(this.client, this.layout, range, this.options);
  }

  #report(): void {
    this.#onProgress?.({ ...this.#counts, total: Math.max(this.#total, this.#counts.records) });
  }
}
