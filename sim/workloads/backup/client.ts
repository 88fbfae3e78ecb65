/**
 * A client that backs up keys while others change them, and restores them under a new prefix. It
 * resumes what is interrupted. `checkers/backups.ts` compares the results with the history.
 */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf } from "../../../engine/base/timestamp.ts";
import { takeBackup } from "../../../engine/client/backup/backup.ts";
import { type Chain, openChain, readChain } from "../../../engine/client/backup/chain.ts";
import { DATA_FILE } from "../../../engine/client/backup/data-file.ts";
import { MANIFEST, PLAN } from "../../../engine/client/backup/manifest.ts";
import { timestampAbove } from "../../../engine/client/backup/pd-calls.ts";
import { BackupError, type Run } from "../../../engine/client/backup/ports.ts";
import { restoreBackup } from "../../../engine/client/backup/restore.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import { RESTORED_PREFIX, recordedBackups } from "../../checkers/backups.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { finalTasks } from "../../liveness/final-tasks.ts";
import type { Client, World } from "../../kernel/world.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { countOutcome } from "../../checkers/history.ts";
import { type Library, libraryOf, PATIENCE } from "../library.ts";
import { crcDigest, Volume } from "./directory.ts";
import { type Interruption, judgeFailure, rethrowUnlessExplained, simulatedRun } from "./host.ts";
import { rawRoundTrip } from "./raw.ts";
import { serviceOf } from "../../kernel/request-path.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "../definition.ts";
import { keyspaceBackupClient } from "./keyspace-client.ts";

const THINK_US = 400_000;
const KINDS = [
  [2, "full"],
  [6, "incremental"],
  [4, "restore"],
  [1, "raw"],
  [1, "advance oracle"],
] as const;
type Kind = (typeof KINDS)[number][1];
const [SHORT_TTL_SECONDS, LONG_TTL_SECONDS] = [2, 30];
const MAX_BASES = 6;

/** Called again after each interruption. */
type Task = (random: Random, resume: boolean) => Promise<void>;

/** The workloads whose keys are backed up. */
export type BackupParams = Counts<"bank" | "deleters"> & { readonly keyspaces?: boolean };
export type BackupContext = ClientContext<BackupParams>;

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

function backupClient(scenario: BackupContext): Client {
  const { world, node, name } = scenario;
  return asyncClient(world, node, name, async (ports, operate) => {
    const operator = new BackupOperator(world, name, ports, scenario);
    let pending: { readonly kind: Kind; readonly task: Task } | undefined;
    const run = (): Promise<void> => operator.finish(pending?.task);
    finalTasks(world).push({ client: name, check: "backups", what: "a backup or restore", run });
    await operate(THINK_US, async (random, number) => {
      const resume = pending !== undefined;
      pending ??= operator.begin(pickNamed<Kind>(random, "kind", KINDS), number, random);
      const outcome = await pending.task(random, resume).then(
        () => "ok" as const,
        (error: unknown) => operator.judge(error),
      );
      countOutcome(world, name, `backup: ${pending.kind}${resume ? ", resumed" : ""}`, outcome);
      if (outcome !== "unknown") pending = undefined;
    });
  });
}

/** Of the keys that only ordinary transactions write. */
export const transactionalPrefixes = ({ workload }: BackupContext): readonly string[] => [
  ...(workload.bank ? ["bank/"] : ["list/", "register/", "set/", "unique/"]),
  ...(workload.deleters ? ["grave/"] : []),
];

export const hasClockFaults = ({ faults, faultRules }: BackupContext): boolean =>
  faultRules !== undefined || faults.some(({ type }) => type.startsWith("clock"));

class BackupOperator {
  readonly #world: World;
  readonly #name: string;
  readonly #ports: Ports;
  readonly #library: Library;
  readonly #volume = new Volume();
  readonly #prefixes: readonly string[];
  readonly #hasClockFaults: boolean;
  #latest: Chain | undefined;
  #interruption: Interruption | undefined;

  constructor(world: World, name: string, ports: Ports, scenario: BackupContext) {
    this.#world = world;
    this.#name = name;
    this.#ports = ports;
    this.#library = libraryOf(world, ports);
    this.#prefixes = transactionalPrefixes(scenario);
    this.#hasClockFaults = hasClockFaults(scenario);
  }

  begin(kind: Kind, number: number, random: Random): { kind: Kind; task: Task } {
    const latest = this.#latest;
    const path = `${this.#name}/${number}`;
    if (kind === "raw") return { kind, task: this.#copyRaw(path) };
    if (kind === "advance oracle") return { kind, task: (own) => this.#advanceOracle(own) };
    if (latest !== undefined && kind === "restore")
      return { kind, task: this.#restore(path, latest) };
    const base = kind === "full" || (latest?.length ?? 0) > MAX_BASES ? undefined : latest;
    return { kind: base === undefined ? "full" : kind, task: this.#backUp(path, base, random) };
  }

  /** Resumes the interrupted task, or takes a new backup. */
  finish(interrupted: Task | undefined): Promise<void> {
    const random = seededDraws(this.#world.decisions, `client/${this.#name}/final`);
    this.#interruption = "final";
    const task = interrupted ?? this.#backUp(`${this.#name}/final`, undefined, random);
    return task(random, interrupted !== undefined).catch(rethrowUnlessExplained);
  }

  judge(error: unknown): "unknown" | "refused" {
    return judgeFailure(error, (text) => this.#fail(text));
  }

  #backUp(path: string, base: Chain | undefined, first: Random): Task {
    const prefix = base?.[0].start ?? Key(pick(first, this.#prefixes));
    const ttlSeconds = pick(first, [SHORT_TTL_SECONDS, LONG_TTL_SECONDS, LONG_TTL_SECONDS]);
    const isTimed = ttlSeconds === LONG_TTL_SECONDS && !this.#hasClockFaults;
    const protectedUntilUs = isTimed ? this.#world.timeUs + (ttlSeconds / 2) * 1e6 : 0;
    const range = { start: prefix, end: prefixEnd(prefix) };
    const directory = this.#volume.directory(path);
    const files = this.#volume.files(path);
    const request = { directory, range, bases: base === undefined ? [] : [base[0].directory] };
    return async (random, resume) => {
      if (!files.has(MANIFEST) && below(random, 4) === 0) truncateOne(files, random);
      const verify = below(random, 4) === 0;
      try {
        await takeBackup(this.#run(random, ttlSeconds), { ...request, resume, verify });
      } catch (error) {
        const isProtected =
          files.has(PLAN) && !files.has(MANIFEST) && this.#world.timeUs < protectedUntilUs;
        if (isProtected && error instanceof BackupError && error.reason === "expired") {
          this.#fail(`GC has passed the barrier of backup ${path}`);
        }
        throw error;
      }
      const chain = (this.#latest = await openChain(directory, [], crcDigest));
      const values = new Map<Key, Uint8Array>();
      for await (const chunk of readChain(chain, range, crcDigest)) {
        for (const { key, value } of chunk) values.set(key, value!);
      }
      this.#record(`backup ${path}`, chain, values);
    };
  }

  #restore(path: string, chain: Chain): Task {
    const prefix = Key(`${RESTORED_PREFIX}${path}/`);
    return async (random, resume) => {
      const request = { chain, addPrefix: prefix, resume, verify: below(random, 4) === 0 };
      await restoreBackup(this.#run(random, SHORT_TTL_SECONDS), request);
      const snapshot = await this.#library.txn.snapshot(undefined, PATIENCE);
      const values = new Map<Key, Uint8Array>();
      for await (const { key, value } of snapshot.scan({ ...PATIENCE, prefix })) {
        values.set(keyFromBytes(key.subarray(prefix.length)), value);
      }
      this.#record(`the restore of backup ${chain[0].directory.path}`, chain, values);
    };
  }

  #copyRaw(path: string): Task {
    const proceed = rawRoundTrip(
      this.#volume.directory(path),
      serviceOf(this.#world).path !== undefined,
    );
    return async (random) => {
      const problem = await proceed(this.#run(random, SHORT_TTL_SECONDS));
      if (problem === undefined) passed(this.#world, "backups");
      else this.#fail(problem);
    };
  }

  /** As for a backup from a cluster whose clock was ahead. */
  async #advanceOracle(random: Random): Promise<void> {
    const { cluster, txn } = this.#library;
    const nowMs = physicalOf(await txn.timestamp(PATIENCE));
    const floor = composeTimestamp(nowMs + pick(random, [50, 200]), 1000);
    const next = await timestampAbove(this.#run(random, SHORT_TTL_SECONDS), cluster, floor);
    if (next > floor) passed(this.#world, "backups");
    else this.#fail(`the oracle gives ${next} after it was moved past ${floor}`);
  }

  #run(random: Random, gcTtlSeconds: number): Run {
    return simulatedRun(
      this.#world,
      this.#ports,
      this.#volume,
      random,
      gcTtlSeconds,
      this.#interruption,
    );
  }

  #record(what: string, [{ start, end, timestamp }]: Chain, values: Map<Key, Uint8Array>): void {
    recordedBackups(this.#world).push({ client: this.#name, what, start, end, timestamp, values });
  }

  #fail(text: string): void {
    violated(this.#world, "backups", `${this.#name}: ${text}`, { nodes: [this.#name] });
  }
}

function truncateOne(files: Map<string, Uint8Array>, random: Random): void {
  const candidates = [...files].filter(([name]) => DATA_FILE.test(name));
  if (candidates.length === 0) return;
  const [name, bytes] = pick(random, candidates);
  files.set(name, bytes.subarray(0, below(random, bytes.length + 1)));
}
