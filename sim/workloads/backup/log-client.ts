/**
 * A client that follows a backup with interruptions, and reads or restores it at times in its log.
 * `checkers/backups.ts` compares the results with the version archive. It makes imports and range
 * deletions on keys of its own, and reads those at times in between.
 */
import { Key, prefixEnd } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { type Chain, openChain } from "../../../backup/core/chain.ts";
import { followBackup } from "../../../backup/core/follow.ts";
import { MANIFEST } from "../../../backup/core/manifest.ts";
import { chainAt, checkLog, logExtent } from "../../../backup/core/point-in-time.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { below, between, pick, type Random } from "../../base/random.ts";
import { transactionAuthors } from "../../checkers/authors.ts";
import { RESTORED_PREFIX } from "../../checkers/backups.ts";
import { LogBackupSteps } from "../../checkers/client/log-backup-steps.ts";
import { countOutcome } from "../../checkers/history.ts";
import { clientState } from "../../cluster/client-state.ts";
import { unavailableOf } from "../../cluster/unavailable.ts";
import { asynchronous } from "../async-client.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { crcDigest, valuesIn, Volume } from "./directory.ts";
import { type Interruption, markOf, rethrowUnlessExplained, simulatedRun } from "./host.ts";
import { keyspaceBackupClient } from "./keyspace-client.ts";
import {
  type BackupContext,
  type BackupParams,
  hasClockFaults,
  LONG_TTL_SECONDS,
  Operator,
  SHORT_TTL_SECONDS,
  transactionalPrefixes,
} from "./operator.ts";
import { addUndoneCommit } from "./other-history.ts";
import { OwnKeys } from "./own-keys.ts";

const THINK_US = 300_000;

const POINTS_PER_RUN = 4;
/** After one in so many runs, the end of the log is from another history. */
const UNDONE_EVERY = 3;

export const LOG_BACKUPS: WorkloadDefinition<Counts<"logBackups"> & BackupParams> = {
  count: ({ logBackups = 0 }) => logBackups,
  client: (context) =>
    context.workload.keyspaces === true
      ? keyspaceBackupClient(context, "log backup: point")
      : logBackupClient(context),
  features: { "log backup": { enable: { logBackups: 1 }, happened: /^log backup: point/ } },
};

const logBackupClient = asynchronous<BackupParams>(async (scenario, ports, operate) => {
  let backup: FollowedBackup | undefined;
  new Operator(scenario, ports).afterFaults("the log backup", async (random) => {
    await backup?.catchUp(random).catch(rethrowUnlessExplained);
    if (backup?.hasOwnKeys === true) return;
    const fresh = new FollowedBackup(scenario, ports, "final", random);
    await fresh.catchUp(random).catch(rethrowUnlessExplained);
  });
  await operate(THINK_US, async (random, number) => {
    backup ??= new FollowedBackup(scenario, ports, number, random);
    if (!(await backup.followAndCheck(random, number))) backup = undefined;
  });
});

class FollowedBackup extends Operator {
  readonly #observed: Ports;
  readonly #volume = new Volume();
  readonly #prefix: Key;
  readonly #ttlSeconds: number;
  readonly #hasClockFaults: boolean;
  /** Undefined if the backup is of the keys of other clients. */
  readonly #own: OwnKeys | undefined;
  /** The times of commits that only the log has. A restore to one gives the other history. */
  readonly #undone = new Set<bigint | undefined>();
  #protectedUntilUs = 0;

  constructor(scenario: BackupContext, ports: Ports, number: number | "final", random: Random) {
    super(scenario, ports);
    const { world, name } = scenario;
    const steps = new LogBackupSteps(world, name, this.#volume.directory("backup"), crcDigest);
    this.#volume.afterWrite = (file) => steps.onFileStored(file);
    this.#observed = steps.observe(ports);
    const isOwn = number === "final" || below(random, 2) === 0;
    const other = pick(random, transactionalPrefixes(scenario));
    this.#prefix = Key(isOwn ? `${RESTORED_PREFIX}${name}/source ${number}/` : other);
    this.#own = isOwn ? new OwnKeys(this.#prefix, world, ports, this) : undefined;
    this.#ttlSeconds = pick(random, [SHORT_TTL_SECONDS, LONG_TTL_SECONDS, LONG_TTL_SECONDS]);
    this.#hasClockFaults = hasClockFaults(scenario);
  }

  /** False if the backup cannot go on. */
  async followAndCheck(random: Random, number: number): Promise<boolean> {
    const run = this.#run(random);
    const writing = this.#own?.change(run.stop, random);
    void this.ports.clock.sleep(between(random, 1500, 4500), run.stop).then(() => run.stop.abort());
    const outcome = await this.count("log backup: follow", this.#follow(run, random));
    run.stop.abort();
    await writing;
    if (this.#volume.files("backup").has(MANIFEST)) {
      await this.count("log backup: check", this.#check(random, String(number), "none"));
    }
    if (number % UNDONE_EVERY === 1)
      this.#undone.add(await addUndoneCommit(this.#volume, "backup"));
    // The barrier may expire meanwhile.
    if (this.#ttlSeconds === SHORT_TTL_SECONDS && clientState(this.world).clientsActive) {
      await this.ports.clock.sleep(pick(random, [0, 3000]), undefined);
    }
    return outcome !== "refused" && this.#own?.isKnown !== false;
  }

  get hasOwnKeys(): boolean {
    return this.#own !== undefined;
  }

  /** After the faults: the log must reach the present, past a commit that exceeds its buffer. */
  async catchUp(random: Random): Promise<void> {
    const run = this.#run(random, "final");
    let target: bigint | undefined;
    let drawing: Promise<void> | undefined;
    const drawTarget = async (): Promise<void> => {
      await this.#own?.commitLarge();
      target = await this.txn.timestamp();
    };
    await this.#follow(run, random, (timestamp) => {
      drawing ??= drawTarget();
      drawing.catch(() => run.stop.abort());
      if (target !== undefined && timestamp >= target) run.stop.abort();
    }).finally(() => drawing);
    await this.#check(random, this.hasOwnKeys ? "final own" : "final", "final");
  }

  #follow(run: Run, random: Random, onStored?: (end: Timestamp) => void): Promise<void> {
    const world = this.world;
    const [beganUs, protectedUntilUs] = [world.timeUs, this.#protectedUntilUs];
    const stopsInGap = below(random, 3) === 0 && onStored === undefined;
    /** Set when the log begins. A start does not renew the barrier of a log older than its TTL. */
    let isHeld: boolean | undefined;
    const following = followBackup(run, {
      directory: this.#volume.directory("backup"),
      range: { start: this.#prefix, end: prefixEnd(this.#prefix) },
      bases: [],
      verify: false,
      mark: markOf(world),
      flushIntervalMs: pick(random, [0, 500, 1500]),
      onStatus: ({ timestamp, bytes, gaps, lagMs }) => {
        onStored?.(timestamp);
        isHeld ??= lagMs < this.#ttlSeconds * 1000;
        if (stopsInGap && bytes > 0 && gaps > 0) run.stop.abort();
        if (this.#ttlSeconds === SHORT_TTL_SECONDS || this.#hasClockFaults || !isHeld) return;
        this.#protectedUntilUs = beganUs + (this.#ttlSeconds / 2) * 1e6;
      },
      onGap: ({ cause }) => {
        countOutcome(world, this.name, `log backup: gap by ${cause}`, "ok");
        // Imports and range deletions also change earlier snapshots, which a comparison may read.
        const mayDiffer =
          this.#undone.size > 0 || this.hasOwnKeys || unavailableOf(world).lost.length > 0;
        if (cause === "history" && !mayDiffer)
          this.fail("the log takes its own history for another");
        if (cause === "expired" && world.timeUs < protectedUntilUs) {
          this.fail("GC has passed the barrier of the log");
        }
      },
      onRetry: () => undefined,
    });
    return following.catch((error: unknown) => {
      if (isHeld !== undefined && error instanceof ClientError)
        this.fail(`the log has ended by itself: ${error.message}`);
      throw error;
    });
  }

  async #check(random: Random, id: string, interruption: Interruption): Promise<void> {
    const run = this.#run(random, interruption);
    const chain = await openChain(this.#volume.directory("backup"), [], crcDigest);
    const [snapshot] = chain;
    const log = await logExtent(run, snapshot);
    const { inexact } = await checkLog(run, snapshot, log);
    const times =
      this.#own?.timesIn(snapshot.timestamp, log.to) ?? this.#commitTimes(chain, log.to);
    for (let i = 0; i < POINTS_PER_RUN && times.length > 0; i++) {
      const timestamp = times.splice(i === 1 ? -1 : below(random, times.length), 1)[0]!;
      const scratch = this.#volume.directory(`scratch ${id}.${i}`);
      const point = await chainAt(run, { chain, log, timestamp, range: snapshot, scratch });
      const isListed = inexact.some(({ after, to }) => after < timestamp && timestamp <= to);
      if (isListed !== point.gaps.length > 0) this.fail(`the gaps at ${timestamp} are misreported`);
      countOutcome(this.world, this.name, "log backup: point", isListed ? "refused" : "ok");
      if (isListed || this.#undone.has(timestamp)) continue;
      const isRestored = i === 0 && below(random, 3) === 0;
      const values = await (isRestored
        ? this.#restore(run, point.chain, id)
        : valuesIn(point.chain, point.chain[0]));
      const what = `${isRestored ? "the restore of " : ""}the log of "${this.#prefix}"`;
      this.record(what, { ...snapshot, timestamp }, values);
    }
  }

  /** Both ends of the log, and the times at and just before commits to its keys. */
  #commitTimes([{ timestamp: from }]: Chain, to: Timestamp): Timestamp[] {
    const commits = [...transactionAuthors(this.world).values()].flatMap(({ reported, writes }) =>
      reported.type === "committed" &&
      [...writes.keys()].some((key) => key.startsWith(this.#prefix))
        ? [reported.commitTs - 1n, reported.commitTs]
        : [],
    );
    return [from, to, ...commits].filter((time) => time >= from && time <= to) as Timestamp[];
  }

  async #restore(run: Run, chain: Chain, id: string): Promise<Map<Key, Uint8Array>> {
    const prefix = Key(`${RESTORED_PREFIX}${this.name}/${id}/`);
    await restoreBackup(run, { chain, addPrefix: prefix, resume: false, verify: false });
    return this.read(prefix);
  }

  #run(random: Random, interruption?: Interruption): Run {
    const [world, ttlSeconds] = [this.world, this.#ttlSeconds];
    return simulatedRun(world, this.#observed, this.#volume, random, ttlSeconds, interruption);
  }
}
