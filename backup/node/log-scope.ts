/**
 * A log holds the transactional keys of one keyspace, and goes on when other data appears. Its
 * backup must then no longer pass for a complete one, so the cluster file records that lack.
 *
 * A search precedes each segment, so that the record is there before the log reaches a time that it
 * concerns. The log waits only briefly for a search, and a slow search is repeated less often.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { openBackup, type Stored } from "../core/chain.ts";
import { describeScope, type OtherScope, otherScopes } from "../core/coverage.ts";
import { quoted } from "../core/entries.ts";
import { clusterInfo } from "../core/pd-calls.ts";
import { backoffOf, type Directory, type Run } from "../core/ports.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { problemOf } from "../../runtime/problem.ts";
import {
  type ClusterFile,
  type EtcdKey,
  type Lack,
  readClusterFile,
  writeClusterFile,
} from "./cluster-file.ts";
import { isSameRestore, lacksOfParts, openDimensions, recordedLacks, withLacks } from "./lacks.ts";
import { upToFirstKey } from "../../runtime/redaction.ts";
import { notInBackup } from "./warnings.ts";

/** Well below the 10 s after which stores end the subscriptions of a feed that is not read. */
const MAX_WAIT_MS = 2000;
/** A search asks every region. One that outlasts the wait takes at most 5 % of the time. */
const PAUSE_FACTOR = 20;
const MAX_PAUSE_MS = 3_600_000;

export interface ScopeSources {
  /** Reads the cluster's etcd keys as a backup does. */
  readonly etcdKeys: (run: Run) => Promise<readonly EtcdKey[]>;
  /** The restores of the backup's keys that are unfinished now. */
  readonly restores: (run: Run, backup: Stored) => Promise<readonly Lack[]>;
  readonly warn: (text: string) => void;
}

interface Opened {
  readonly backup: Stored;
  readonly file: ClusterFile | undefined;
  readonly parts: readonly Stored[];
}

export class ScopeWatch {
  /**
   * A run with its own `stop`, because the last segment is written after the log's run has stopped.
   */
  readonly #run: Run;
  readonly #directory: Directory;
  readonly #sources: ScopeSources;
  #opened: Opened | undefined;
  /** The timestamp at which the last finished search began. */
  #searchedAt: Timestamp | undefined;
  #running: Promise<void> = Promise.resolve();
  /** Resolves when the search has ended, or the log has waited long enough for it. */
  #awaited: Promise<void> = Promise.resolve();
  #dueAtMs = 0;
  #problem = "";

  constructor(run: Run, directory: Directory, sources: ScopeSources) {
    // The searches share their caches of regions.
    const clusters = new Map<string, Cluster>();
    const connect: Run["connect"] = (mode, keyspace) => {
      const name = `${mode} ${keyspace ?? ""}`;
      return clusters.getOrInsertComputed(name, () => run.connect(mode, keyspace));
    };
    this.#run = { ...run, connect, stop: new Ending() };
    this.#directory = directory;
    this.#sources = sources;
  }

  /** The backup and all that it is known to lack. Undefined before the first search. */
  get found(): { readonly backup: Stored; readonly lacks: readonly Lack[] } | undefined {
    if (this.#opened === undefined) return undefined;
    const { backup, file, parts } = this.#opened;
    return { backup, lacks: [...recordedLacks(backup, file), ...lacksOfParts(backup, parts)] };
  }

  /** Searches for what the log would lack at `timestamp`. The snapshot must be complete. */
  cover(timestamp: Timestamp): Promise<void> {
    if (this.#searchedAt !== undefined && timestamp <= this.#searchedAt) return Promise.resolve();
    if (performance.now() < this.#dueAtMs) return this.#awaited;
    this.#running = this.#timedSearch();
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, MAX_WAIT_MS);
    void this.#running.then(() => (clearTimeout(timer), resolve()));
    return (this.#awaited = promise);
  }

  /** Resolves when the watch no longer writes to the directory. */
  close(): Promise<void> {
    this.#run.stop.abort();
    return this.#running;
  }

  async #timedSearch(): Promise<void> {
    const startedAtMs = performance.now();
    this.#dueAtMs = Infinity;
    try {
      await this.#search();
    } catch (error) {
      const problem = `cannot search for data that the log lacks: ${upToFirstKey(problemOf(error))}`;
      if (!this.#run.stop.aborted && problem !== this.#problem) this.#sources.warn(problem);
      this.#problem = problem;
      // The duration of an outage says nothing about the cost of a search.
      this.#dueAtMs = 0;
      return;
    }
    const tookMs = performance.now() - startedAtMs;
    const pauseMs = tookMs <= MAX_WAIT_MS ? 0 : Math.min(PAUSE_FACTOR * tookMs, MAX_PAUSE_MS);
    [this.#dueAtMs, this.#problem] = [performance.now() + pauseMs, ""];
  }

  async #search(): Promise<void> {
    const run = this.#run;
    const { backup, file, parts } = (this.#opened ??= await this.#open());
    if (file === undefined) return;
    const cluster = run.connect("transactional", undefined);
    const now = await cluster.placement.timestamp(backoffOf(run, cluster));
    const after = String(this.#searchedAt ?? backup.timestamp);
    const known = recordedLacks(backup, file);
    const isKnown = ({ folder, mode, keyspace }: OtherScope): boolean =>
      backup.parts?.some((part) => part.folder === folder) === true ||
      known.some((lack) => lack.keyspace === keyspace && [mode, "keyspace"].includes(lack.kind));
    const info = await clusterInfo(run, cluster);
    const coverage = { scope: backup, spans: openDimensions(backup), info };
    const added = (await otherScopes(run, coverage, isKnown)).map((other): Lack => {
      const { mode, keyspace, example } = other;
      const kind = example === undefined ? "keyspace" : mode;
      return { kind, keyspace, after, text: describeScope(other) };
    });
    if (!known.some(({ kind }) => kind === "etcd")) {
      const key = firstChanged(file.etcdKeys ?? [], await this.#sources.etcdKeys(run));
      const text = `the changes of etcd keys after the snapshot, such as ${key}`;
      if (key !== undefined) added.push({ kind: "etcd", after, text });
    }
    const restores = await this.#sources.restores(run, backup);
    const open = known.filter(({ kind, until }) => kind === "restore" && until === undefined);
    // The state just before a restore is what undoes it, so the lack begins only now.
    for (const restore of restores)
      if (!open.some((one) => isSameRestore(one, restore)))
        added.push({ ...restore, after: String(now) });
    const ended = open.filter((one) => !restores.some((other) => isSameRestore(one, other)));
    if (added.length + ended.length > 0) {
      const until = String(await cluster.placement.timestamp(backoffOf(run, cluster)));
      const lacks = (file.lacks ?? []).map((one) =>
        ended.includes(one) ? { ...one, until } : one,
      );
      const leftOut = file.leftOut.filter((text) => !ended.some((one) => one.text === text));
      const next = withLacks({ ...file, leftOut, lacks }, added);
      await writeClusterFile(backup, next);
      this.#opened = { backup, file: next, parts };
      for (const text of new Set(added.map((one) => one.text)))
        this.#sources.warn(notInBackup(text));
    }
    this.#searchedAt = now;
  }

  async #open(): Promise<Opened> {
    const [directory, { digest }] = [this.#directory, this.#run];
    const backup = await openBackup(directory, digest);
    const parts: Stored[] = [];
    for (const { folder } of backup.parts ?? [])
      parts.push(await openBackup(directory.folder(folder), digest));
    return { backup, file: await readClusterFile(backup), parts };
  }
}

/** The quoted key of a pair that only one of the lists has. */
function firstChanged(saved: readonly EtcdKey[], found: readonly EtcdKey[]): string | undefined {
  const [before, now] = [saved, found].map(
    (pairs) => new Set(pairs.map(({ key, value }) => `${key} ${value}`)),
  ) as [Set<string>, Set<string>];
  const [pair] = before.symmetricDifference(now);
  return pair && quoted(keyFromBytes(Buffer.from(pair.split(" ")[0]!, "hex")));
}
