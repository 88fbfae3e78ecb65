/**
 * A client that backs up keys while others change them, and restores them under a new prefix. It
 * resumes what is interrupted. `checkers/backups.ts` compares the results with the version archive.
 */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf } from "../../../engine/base/timestamp.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import { type Chain, openChain } from "../../../backup/core/chain.ts";
import { DATA_FILE } from "../../../backup/core/data-file.ts";
import { keysLeftOut } from "../../../backup/core/coverage.ts";
import { MANIFEST, PLAN } from "../../../backup/core/manifest.ts";
import { timestampAbove } from "../../../backup/core/pd-calls.ts";
import { BackupError, type Directory, type Run } from "../../../backup/core/ports.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { RESTORED_PREFIX } from "../../checkers/backups.ts";
import { serviceOf } from "../../kernel/request-path.ts";
import { asynchronous } from "../async-client.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { PATIENCE, TIMEOUT } from "../library.ts";
import { crcDigest, valuesIn, Volume } from "./directory.ts";
import { foreignBase, replaceOneFile } from "./other-history.ts";
import { type Interruption, markOf, rethrowUnlessExplained, simulatedRun } from "./host.ts";
import { keyspaceBackupClient } from "./keyspace-client.ts";
import { backupBesideImport } from "./late-import.ts";
import {
  type BackupContext,
  type BackupParams,
  hasClockFaults,
  LONG_TTL_SECONDS,
  Operator,
  SHORT_TTL_SECONDS,
  transactionalPrefixes,
} from "./operator.ts";
import { SHARED_LOCATION, withStoreWrites } from "./store-files.ts";

const THINK_US = 400_000;
const KINDS = [
  [2, "full"],
  [6, "incremental"],
  [4, "restore"],
  [1, "raw"],
  [1, "advance oracle"],
  [1, "beside an import"],
] as const;
type Kind = (typeof KINDS)[number][1];

const MAX_BASES = 6;
/** One in so many bases, and one in so many interrupted backups, is from another history. */
const FOREIGN_EVERY = 3;

/** Called again after each interruption. */
type Task = (random: Random, resume: boolean) => Promise<void>;

export const BACKUPS: WorkloadDefinition<Counts<"backups"> & BackupParams> = {
  count: ({ backups = 0 }) => backups,
  client: (context) =>
    context.workload.keyspaces === true
      ? keyspaceBackupClient(context, "backup: full")
      : backupClient(context),
  features: {
    backup: { chance: 400_000, enable: { backups: 1 }, happened: /^backup: (full|incremental)/ },
  },
};

const backupClient = asynchronous<BackupParams>(async (scenario, ports, operate) => {
  const operator = new BackupOperator(scenario, ports);
  let pending: { readonly kind: Kind; readonly task: Task } | undefined;
  operator.afterFaults("a backup or restore", (random) => operator.finish(random, pending?.task));
  await operate(THINK_US, async (random, number) => {
    const resume = pending !== undefined;
    pending ??= operator.begin(pickNamed<Kind>(random, "kind", KINDS), number, random);
    const kind = `backup: ${pending.kind}${resume ? ", resumed" : ""}`;
    if ((await operator.count(kind, pending.task(random, resume))) !== "unknown")
      pending = undefined;
  });
});

class BackupOperator extends Operator {
  readonly #volume = new Volume();
  readonly #context: BackupContext;
  #resumed = 0;
  #latest: Chain | undefined;
  #interruption: Interruption | undefined;

  constructor(context: BackupContext, ports: Ports) {
    super(context, ports);
    this.#context = context;
  }

  begin(kind: Kind, number: number, random: Random): { kind: Kind; task: Task } {
    const latest = this.#latest;
    const path = `${this.name}/${number}`;
    if (kind === "raw") return { kind, task: this.#copyRaw(path) };
    if (kind === "beside an import") return { kind, task: this.#backUpBesideImport(path) };
    if (kind === "advance oracle") return { kind, task: (next) => this.#advanceOracle(next) };
    if (latest !== undefined && kind === "restore")
      return { kind, task: this.#restore(path, latest) };
    const own = kind === "full" || (latest?.length ?? 0) > MAX_BASES ? undefined : latest;
    const isForeign = own !== undefined && number % FOREIGN_EVERY === 0;
    const base = isForeign ? foreignBase(this.#volume, `${path}-foreign`, own) : own;
    return { kind: base === undefined ? "full" : kind, task: this.#backUp(path, base, random) };
  }

  /** Resumes the interrupted task, or takes a new backup. */
  finish(random: Random, interrupted: Task | undefined): Promise<void> {
    this.#interruption = "final";
    const task = interrupted ?? this.#backUp(`${this.name}/final`, undefined, random);
    return task(random, interrupted !== undefined).catch(rethrowUnlessExplained);
  }

  #backUp(path: string, base: Chain | undefined, first: Random): Task {
    const prefix = base?.[0].start ?? Key(pick(first, transactionalPrefixes(this.#context)));
    const ttlSeconds = pick(first, [SHORT_TTL_SECONDS, LONG_TTL_SECONDS, LONG_TTL_SECONDS]);
    const isTimed = ttlSeconds === LONG_TTL_SECONDS && !hasClockFaults(this.#context);
    const protectedUntilUs = isTimed ? this.world.timeUs + (ttlSeconds / 2) * 1e6 : 0;
    const range = { start: prefix, end: prefixEnd(prefix) };
    const directory = this.#volume.directory(path);
    const files = this.#volume.files(path);
    const request = { directory, range, bases: base === undefined ? [] : [base[0].directory] };
    return async (random, resume) => {
      if (!files.has(MANIFEST) && below(random, 4) === 0) truncateOne(files, random);
      if (resume && !files.has(MANIFEST) && this.#resumed++ % FOREIGN_EVERY === 0)
        replaceOneFile(files);
      const verify = below(random, 4) === 0;
      try {
        const run = this.#run(
          random,
          ttlSeconds,
          withStoreWrites(this.world, this.ports, files, random),
        );
        const mark = markOf(this.world);
        await takeBackup(run, { ...request, mark, resume, verify, location: SHARED_LOCATION });
      } catch (error) {
        const isProtected =
          files.has(PLAN) && !files.has(MANIFEST) && this.world.timeUs < protectedUntilUs;
        if (isProtected && error instanceof BackupError && error.reason === "expired") {
          this.fail(`GC has passed the barrier of backup ${path}`);
        }
        throw error;
      }
      const chain = (this.#latest = await openChain(directory, [], crcDigest));
      this.record(`backup ${path}`, chain[0], await valuesIn(chain, range));
    };
  }

  #restore(path: string, chain: Chain): Task {
    const prefix = Key(`${RESTORED_PREFIX}${path}/`);
    return async (random, resume) => {
      const request = { chain, addPrefix: prefix, resume, verify: below(random, 4) === 0 };
      await restoreBackup(this.#run(random, SHORT_TTL_SECONDS), request);
      this.record(
        `the restore of backup ${chain[0].directory.path}`,
        chain[0],
        await this.read(prefix),
      );
    };
  }

  #copyRaw(path: string): Task {
    const proceed = rawRoundTrip(
      this.#volume.directory(path),
      serviceOf(this.world).path !== undefined,
    );
    return async (random) => {
      const problem = await proceed(this.#run(random, SHORT_TTL_SECONDS));
      this.expect(problem === undefined, problem ?? "");
    };
  }

  #backUpBesideImport(path: string): Task {
    const proceed = backupBesideImport(this.#volume.directory(path));
    return async (random) => {
      const problem = await proceed(() => this.#run(random, SHORT_TTL_SECONDS), markOf(this.world));
      this.expect(problem === undefined, problem ?? "");
    };
  }

  /** As for a backup from a cluster whose clock was ahead. */
  async #advanceOracle(random: Random): Promise<void> {
    const { cluster, txn } = this;
    const nowMs = physicalOf(await txn.timestamp(PATIENCE));
    const leadMs = pick(random, [50, 200]);
    const floor = composeTimestamp(nowMs + leadMs, 1000);
    const move = { allowFarAhead: leadMs === 200 };
    const next = await timestampAbove(this.#run(random, SHORT_TTL_SECONDS), cluster, floor, move);
    this.expect(next > floor, `the oracle gives ${next} after it was moved past ${floor}`);
  }

  #run(random: Random, gcTtlSeconds: number, ports: Ports = this.ports): Run {
    return simulatedRun(this.world, ports, this.#volume, random, gcTtlSeconds, this.#interruption);
  }
}

function truncateOne(files: Map<string, Uint8Array>, random: Random): void {
  const candidates = [...files].filter(([name]) => DATA_FILE.test(name));
  if (candidates.length === 0) return;
  const [name, bytes] = pick(random, candidates);
  files.set(name, bytes.subarray(0, below(random, bytes.length + 1)));
}

const KEYS = 12;
const COPY = Key("raw-restored/");

/**
 * Writes raw keys once, backs them up and restores them. Each call of the returned function
 * continues the last one, and gives the difference between the copy and the original, if any.
 */
function rawRoundTrip(
  directory: Directory,
  checksLeftOut: boolean,
): (run: Run) => Promise<string | undefined> {
  const start = Key(`raw-backup/${directory.path}/`);
  const range = { start, end: prefixEnd(start) };
  const pairs = Array.from(
    { length: KEYS },
    (_, i) => [start + (10 + i), "v".repeat(20 * i)] as const,
  );
  let chain: Chain | undefined;
  return async (run) => {
    const client = new RawClient(run.connect("raw", undefined));

    const flags = { resume: true, verify: false };
    if (chain === undefined) await client.batchPut(pairs, TIMEOUT);
    chain ??= await takeBackup(run, { directory, mode: "raw", range, bases: [], ...flags });
    if (checksLeftOut) {
      const leftOut = await keysLeftOut(run, { ...chain[0], mode: "transactional" });
      if (!leftOut.some((text) => text.startsWith("raw keys")))
        return `a transactional backup of ${start} would not mention its raw keys`;
    }
    await restoreBackup(run, { chain, addPrefix: COPY, ...flags });
    const found: string[] = [];
    for await (const { key, value } of client.scan({ prefix: COPY + start, ...TIMEOUT })) {
      found.push(keyFromBytes(key.subarray(COPY.length)), keyFromBytes(value));
    }
    const isEqual = found.join() === pairs.flat().join();
    return isEqual
      ? undefined
      : `the restore of raw backup ${directory.path} holds ${found.join()}`;
  };
}
