/**
 * Builds and drops an index under traffic. `definition.ts` explains the states and the leases.
 *
 * **A build**
 * 1. registers the index as `building`, and waits for the leases, so that all writers maintain it;
 * 2. deletes stale entries;
 * 3. writes the missing entries in batches, each of which also stores its position;
 * 4. makes the index `ready`, unless it has found duplicates in a unique index.
 *
 * A batch locks no record. Whoever changes the entries of a record also writes the keys of its old
 * entries, and so conflicts with the batch that writes them.
 *
 * **A drop**
 * 1. makes the index `dropping`, and waits for the leases, so that nobody reads it;
 * 2. removes it from the definition, and waits again, so that nobody writes it;
 * 3. deletes the entries.
 */
import { type Key, keyToBytes } from "../../base/bytes.ts";
import { physicalOf, type Timestamp } from "../../base/timestamp.ts";
import type { Pair } from "../bytes.ts";
import { TIMEOUT_MS } from "../calls/backoff.ts";
import { relayOf } from "../calls/signals.ts";
import { connectionOf } from "../connection.ts";
import { ClientError } from "../errors.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { auditRecords, changesEntries, staleEntries } from "./audit.ts";
import { inBatches } from "./batches.ts";
import { changeIndex, type IndexChange, LEASE_MS } from "./definition.ts";
import { type Duplicate, duplicateError } from "./errors.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { mismatchOf, newIndex, parseJson, type StoredIndex, storedOf } from "./stored-index.ts";
import { internalsOf } from "./targets.ts";
import type { BuildOptions, BuildProgress, MaintenanceOptions } from "./types.ts";
import { writerOf } from "./writer.ts";

/** A build that follows another one of the same index takes over once that stands still so long. */
const FOLLOW_MS = 250;
/** The oracle advances in steps, so a shorter lag does not show that its clock stands still. */
const MIN_LAG_MS = 200;
const MIN_SLEEP_MS = 20;

/** All records before the key `next`, which lacks the prefix, have their entries in index `id`. */
type Progress = { readonly id: string; readonly next: string; readonly records: number };

export const buildIndex = (
  client: TxnClient,
  index: IndexLayout,
  options: BuildOptions = {},
): Promise<BuildProgress> =>
  new Maintenance(client, index.collection, index.name, options).build(index);

/** The program need not declare the index `name`. */
export const dropIndex = (
  client: TxnClient,
  layout: Layout,
  name: string,
  options: MaintenanceOptions = {},
): Promise<void> => new Maintenance(client, layout, name, options).drop();

/** One call of `build` or `drop`. */
class Maintenance {
  readonly #client: TxnClient;
  readonly #layout: Layout;
  readonly #name: string;
  /** The isolation of the transactions is not the caller's choice. */
  readonly #options: Omit<BuildOptions, "onProgress">;
  readonly #onProgress: BuildOptions["onProgress"];
  readonly #counts = { records: 0, added: 0, removed: 0 };

  constructor(client: TxnClient, layout: Layout, name: string, options: BuildOptions) {
    internalsOf(client);
    const { timeoutMs, signal, priority } = options;
    this.#client = client;
    this.#layout = layout;
    this.#name = name;
    this.#options = { timeoutMs, signal, priority };
    this.#onProgress = options.onProgress;
  }

  async build(index: IndexLayout): Promise<BuildProgress> {
    const stored = await this.#register(index);
    if (stored.state !== "ready") await this.#waitForLeases();
    if ((await this.#progressOf(stored)) === undefined)
      await this.#remove(stored.id, (t, entries) => staleEntries(index, t, entries, this.#options));
    const { duplicate, count } = await this.#fill(index, stored);
    await this.#change((old, t) => {
      if (old?.id !== stored.id || old.state === "dropping") throw this.#overtaken();
      // The new id discards the progress, so the next build sees all corrections.
      if (duplicate !== undefined) return { ...old, state: "building", id: String(t.startTs) };
      return { ...old, state: "ready", version: Math.max(old.version, this.#layout.version) };
    });
    if (duplicate === undefined) return { ...this.#counts };
    if (stored.state === "ready") await this.#waitForLeases();
    const remedy = `. Duplicates in all: ${count}. Change or delete them, and build it again`;
    throw duplicateError(index, duplicate, remedy);
  }

  async drop(): Promise<void> {
    const dropping = await this.#change((old) => old && { ...old, state: "dropping" });
    if (dropping !== undefined) await this.#waitForLeases();
    await this.#change((old) => {
      if (old !== undefined && old.id !== dropping?.id) throw this.#overtaken();
      return undefined;
    });
    await this.#waitForLeases();
    await this.#remove(undefined, (_, entries) => entries.map(({ key }) => key));
    await this.#client.delete(this.#progressKey, this.#options);
  }

  /** `dropped` is the id of an index in the state `dropping` that no client reads any more. */
  async #register(index: IndexLayout, dropped?: string): Promise<StoredIndex> {
    const { version, records } = this.#layout;
    const stored = (await this.#change((old, t) => {
      if (old === undefined || old.id === dropped) return newIndex(index, t.startTs, "building");
      if (old.state === "dropping") return old;
      const mismatch = mismatchOf(this.#layout, old);
      if (mismatch !== undefined) throw new ClientError("refused", mismatch);
      // An earlier version has seen other values, so its progress does not count.
      const isOutdated = old.state === "building" && old.version < version;
      return isOutdated ? { ...old, id: String(t.startTs), version } : old;
    }))!;
    if (stored.state === "dropping") {
      await this.#waitForLeases();
      return await this.#register(index, stored.id);
    }
    if (stored.version >= version) return stored;
    const test = (t: Transaction, batch: readonly Pair[]) =>
      changesEntries(index, t, batch, this.#options);
    for await (const isChanged of inBatches(this.#client, { ...records }, this.#options, test, [
      index,
    ])) {
      if (!isChanged) continue;
      return (await this.#change((old, t) => {
        if (old?.id !== stored.id) throw this.#overtaken();
        return { ...newIndex(index, t.startTs, "building"), minVersion: version };
      }))!;
    }
    return stored;
  }

  async #fill(
    index: IndexLayout,
    stored: StoredIndex,
  ): Promise<{ duplicate: Duplicate | undefined; count: number }> {
    const { id, state } = stored;
    const counts = this.#counts;
    const range = { ...this.#layout.records };
    const found = { duplicate: undefined as Duplicate | undefined, count: 0 };
    const fill = async (t: Transaction, batch: readonly Pair[]) => {
      await this.#requireId(t, id);
      const { missing, duplicates } = await auditRecords(index, t, batch, this.#options);
      for (const [entry, record] of missing) await writerOf(t).putEntry(index, entry, record);
      const records = counts.records + batch.length;
      const last = batch.at(-1)?.key.slice(this.#layout.records.start.length);
      if (state === "building" && last !== undefined && found.count + duplicates.length === 0)
        await t.put(this.#progressKey, JSON.stringify({ id, next: `${last}\0`, records }));
      return { records, added: missing.size, duplicates };
    };
    await this.#follow(stored, range);
    for await (const batch of inBatches(this.#client, range, this.#options, fill, [index])) {
      counts.records = batch.records;
      counts.added += batch.added;
      found.duplicate ??= batch.duplicates[0];
      found.count += batch.duplicates.length;
      this.#onProgress?.({ ...counts });
      if (found.count === 0) await this.#follow(stored, range);
    }
    return found;
  }

  /** Skips what another build has done. While that one advances, batches would only conflict. */
  async #follow(stored: StoredIndex, range: { start: Key }): Promise<void> {
    for (let progress; (progress = await this.#progressOf(stored)) !== undefined;) {
      const next = (this.#layout.records.start + progress.next) as Key;
      if (next <= range.start) return;
      range.start = next;
      this.#counts.records = progress.records;
      this.#onProgress?.({ ...this.#counts });
      await this.#sleep(await this.#cluster(), FOLLOW_MS);
    }
  }

  /** A repair always begins anew, because the damage may lie anywhere. */
  async #progressOf({ id, state }: StoredIndex): Promise<Progress | undefined> {
    const bytes = await this.#client.get(this.#progressKey, this.#options);
    const progress = bytes && (parseJson(bytes) as Progress);
    return state !== "ready" && progress?.id === id ? progress : undefined;
  }

  /** Deletes the entries that `select` returns. */
  async #remove(
    id: string | undefined,
    select: (t: Transaction, entries: readonly Pair[]) => Key[] | Promise<Key[]>,
  ): Promise<void> {
    const remove = async (t: Transaction, entries: readonly Pair[]): Promise<number> => {
      await this.#requireId(t, id);
      const keys = await select(t, entries);
      for (const key of keys) await t.delete(keyToBytes(key));
      return keys.length;
    };
    const range = { ...this.#layout.entriesOf(this.#name) };
    for await (const count of inBatches(this.#client, range, this.#options, remove))
      this.#counts.removed += count;
  }

  /** Lets `t` commit only while the index has this id, or with undefined while it is absent. */
  async #requireId(t: Transaction, id: string | undefined): Promise<void> {
    await writerOf(t).definitions.forWrite(this.#layout, this.#options, (indexes) =>
      storedOf(indexes, this.#name)?.id === id ? undefined : this.#overtaken().message,
    );
  }

  /** Afterwards, no transaction can commit under a definition from before the call. */
  async #waitForLeases(): Promise<void> {
    const cluster = await this.#cluster();
    const now = (): Promise<Timestamp> => this.#client.timestamp(this.#options);
    if (cluster.ports.isOnlyClient === true) return cluster.schemaLeases.revoke(await now());
    const nowMs = async (): Promise<number> => physicalOf(await now());
    // With these shares of the timeout, a call under a stopped clock fails before its end.
    const timeoutMs = this.#options.timeoutMs ?? TIMEOUT_MS;
    const [shortLagMs, maxSleepMs] = [Math.max(MIN_LAG_MS, 0.75 * timeoutMs), timeoutMs / 8];
    // After a restart the oracle stands still for seconds, which a short timeout must allow.
    const longLagMs = Math.max(shortLagMs, 0.75 * TIMEOUT_MS);
    const { wallMs } = cluster.ports;
    const firstWallMs = wallMs?.();
    const firstMs = await nowMs();
    for (
      let passedMs = 0, sleptMs = 0;
      passedMs <= LEASE_MS;
      passedMs = (await nowMs()) - firstMs
    ) {
      const isStopped = wallMs !== undefined && wallMs() === firstWallMs;
      const maxLagMs = isStopped ? shortLagMs : longLagMs;
      if (sleptMs - passedMs >= maxLagMs) throw this.#stoppedClock(passedMs, sleptMs);
      const ms = Math.max(MIN_SLEEP_MS, Math.min(LEASE_MS + 1 - passedMs, maxSleepMs));
      await this.#sleep(cluster, ms);
      sleptMs += ms;
    }
  }

  /** A simulation gives each process its own connection, which only a snapshot reveals. */
  async #cluster(): Promise<Cluster> {
    return connectionOf(await this.#client.snapshot(undefined, this.#options)) as Cluster;
  }

  #sleep({ ports }: Cluster, ms: number): Promise<void> {
    return ports.clock.sleep(ms, relayOf(ports, this.#options.signal));
  }

  #change(change: IndexChange): Promise<StoredIndex | undefined> {
    return changeIndex(this.#client, this.#layout, this.#options, { name: this.#name, change });
  }

  get #progressKey(): Uint8Array {
    return keyToBytes(this.#layout.progressKeyOf(this.#name));
  }

  #stoppedClock(passedMs: number, sleptMs: number): ClientError {
    return new ClientError(
      "timeout",
      `the change of index ${this.#name} of ${this.#layout.title} must wait ${LEASE_MS} ms for ` +
        `other clients, but the database's clock has advanced ${passedMs} ms in ` +
        `${Math.round(sleptMs)} ms. If a test has stopped Date.now(), let it run or open the ` +
        "database without `shared`. Then repeat the call",
    );
  }

  #overtaken(): ClientError {
    const index = `index ${this.#name} of ${this.#layout.title}`;
    return new ClientError("refused", `another call has dropped ${index}, or registered it anew`);
  }
}
