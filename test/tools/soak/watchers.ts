/** Watchers that run through all rounds and faults. Their copies must equal the snapshots. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { ClientError, type TxnClient, type WatchEvent } from "../../../client/index.ts";
import { type Draw, textOf } from "../../rig/cluster/partitions/workload.ts";
import { IMPORT_PREFIX } from "./batches.ts";
import { checkFeed, type Commit, type Content, digestOf, replay } from "./checks.ts";
import { PATIENCE_MS, type SoakCluster, type Tenant, type User } from "./cluster.ts";
import { contentAt, type Recorder } from "./record.ts";

interface WatcherPlan {
  readonly user: User;
  readonly keyspace: Tenant;
  readonly prefix: string;
  /** It stops now and then, and resumes from its position after a pause. */
  readonly resumes?: true;
  readonly bufferBytes?: number;
}

export const WATCHERS: readonly WatcherPlan[] = [
  { user: "admin", keyspace: "blog", prefix: "" },
  { user: "admin", keyspace: "shop", prefix: IMPORT_PREFIX },
  { user: "shop-reader", keyspace: "shop", prefix: "t1/" },
  { user: "shop-app", keyspace: "shop", prefix: "t", resumes: true },
  { user: "blog-app", keyspace: "blog", prefix: "t2/", resumes: true, bufferBytes: 20_000 },
  { user: "shop-bulk", keyspace: "shop", prefix: "large/", resumes: true },
];

/** A barrier that a fault has left behind stops garbage collection for this long. */
const HOLD_MS = 600_000;
const SAMPLED_COMMITS = 3;

export class Watcher {
  readonly name: string;
  readonly #plan: WatcherPlan;
  readonly #client: TxnClient;
  readonly #auditor: TxnClient;
  readonly #recorder: Recorder;
  readonly #draw: Draw;
  #feed = { from: 0n, base: new Map() as Content, commits: [] as Commit[] };
  /** Undefined until a snapshot is complete. */
  #position: bigint | undefined;
  #failure: unknown;
  /** The counts since the last check. */
  #seen = { resumptions: 0, gaps: 0 };

  constructor(plan: WatcherPlan, cluster: SoakCluster, recorder: Recorder) {
    this.name = `the watch of ${plan.user} on "${plan.prefix}" in ${plan.keyspace}`;
    this.#plan = plan;
    this.#client = cluster.connect(plan.user, plan.keyspace);
    this.#auditor = cluster.connect("admin", plan.keyspace);
    this.#recorder = recorder;
    this.#draw = recorder.stream(this.name);
    this.#run().catch((error: unknown) => {
      this.#failure = error;
      recorder.note(`${this.name} has failed: ${String(error)}`);
    });
  }

  /** Waits until the watcher has passed `timestamp`, or has failed. */
  async reach(timestamp: bigint): Promise<void> {
    await waitFor(`${this.name} reaches ${timestamp}`, PATIENCE_MS, () =>
      Promise.resolve(this.#failure !== undefined || (this.#position ?? 0n) >= timestamp),
    );
  }

  /** Checks and forgets the events up to `end`. Nothing may be written until it returns. */
  async check(end: bigint): Promise<string[]> {
    await this.reach(end);
    if (this.#failure !== undefined) throw new Error("it has failed", { cause: this.#failure });
    const [feed, { prefix, resumes }, { resumptions, gaps }] = [this.#feed, this.#plan, this.#seen];
    const { commits } = feed;
    const last = [end, this.#position!].reduce((a, b) => (a > b ? a : b));
    const sampled = Array.from(
      { length: Math.min(SAMPLED_COMMITS, commits.length) },
      () => commits[this.#draw(commits.length)]!.commitTs,
    );
    const snapshots = new Map<bigint, Content>();
    for (const timestamp of new Set([...sampled.flatMap((at) => [at - 1n, at]), last])) {
      snapshots.set(timestamp, await contentAt(this.#auditor, prefix, timestamp));
    }
    const problems = checkFeed(feed, snapshots);
    const isImported = prefix === IMPORT_PREFIX;
    if ((isImported ? gaps : commits.length) === 0) problems.push("it has seen no change");
    if (resumes && resumptions === 0) problems.push("it has not resumed");
    this.#recorder.count("watches: copies compared with snapshots", snapshots.size);
    const later = commits.filter(({ commitTs }) => commitTs > last);
    this.#feed = { from: last, base: replay(feed, last).content, commits: later };
    this.#seen = { resumptions: 0, gaps: 0 };
    return problems;
  }

  async #run(): Promise<never> {
    for (;;) {
      try {
        await this.#watch();
        await sleep(this.#draw(8000));
        this.#seen.resumptions += 1;
        this.#recorder.count("watches: resumptions");
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (error.reason === "gap" && this.#plan.prefix === IMPORT_PREFIX) {
          this.#position = undefined;
          this.#seen.gaps += 1;
        } else if (error.reason !== "timeout") throw error;
        this.#recorder.count(`watches: ended by a ${error.reason}`);
      }
    }
  }

  /** Returns when it is time to resume. */
  async #watch(): Promise<void> {
    const { prefix, resumes, bufferBytes } = this.#plan;
    const from = this.#position;
    const events = this.#client.watch({
      prefix,
      from,
      snapshot: from === undefined,
      progress: true,
      holdMs: HOLD_MS,
      ...(bufferBytes !== undefined && { bufferBytes }),
    });
    const stopAtMs = resumes ? performance.now() + 5000 + this.#draw(20_000) : Infinity;
    const base = new Map<string, string>();
    for await (const event of events) {
      const commit = commitOf(event);
      if (this.#position === undefined) {
        for (const { key, value } of commit.changes) base.set(key, value!);
        if (event.partial) continue;
        this.#feed = { from: event.commitTs, base, commits: [] };
      } else if (commit.changes.length > 0) {
        if (commit.commitTs <= this.#position) {
          throw new Error(`changes at ${commit.commitTs} follow the event at ${this.#position}`);
        }
        this.#feed.commits.push(commit);
        this.#recorder.count("watches: changes", commit.changes.length);
      }
      this.#position = event.commitTs;
      if (performance.now() >= stopAtMs) return;
    }
    throw new Error("the watch has ended by itself");
  }
}

const commitOf = ({ commitTs, changes }: WatchEvent): Commit => ({
  commitTs,
  changes: changes.map(({ key, value, previous }) => ({
    key: textOf(key),
    value: value && digestOf(value),
    previous: previous && digestOf(previous),
  })),
});
