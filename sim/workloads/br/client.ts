/**
 * A client that does what BR does: full and incremental backups of keys that others change, and
 * their restore under a new prefix. `checkers/backups.ts` compares the results with the version
 * archive.
 */
import { concatBytes, Key, prefixEnd } from "../../../engine/base/bytes.ts";
import { IV_BYTES } from "../../../backup/core/br/cipher.ts";
import { BrError, DEFAULT_BR } from "../../../backup/core/br/ports.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import {
  BackupMeta,
  BackupRequest,
  EncryptionMethod,
  type File,
} from "../../../engine/protocol/gen/brpb.ts";
import { DATA_LOSS, INVALID_ARGUMENT, NOT_FOUND } from "../../../engine/protocol/status.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, MEDIAN, pick, type Random } from "../../base/random.ts";
import { COPY_PREFIX, COPY_PREFIX_BYTES } from "../../checkers/backups.ts";
import { countOutcome } from "../../checkers/history.ts";
import { clientState } from "../../cluster/client-state.ts";
import { asynchronous } from "../async-client.ts";
import { Operator } from "../backup/operator.ts";
import { holdGc } from "../calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "../definition.ts";
import { PATIENCE, type ReadParams } from "../library.ts";
import { applyFiles, backUp } from "./backup.ts";
import { type Restore, Restorer, storageAt } from "./restore.ts";
import { StoreServices, withKeyStream } from "./services.ts";

const THINK_US = 300_000;
const KINDS = [
  [1, "full"],
  [6, "incremental"],
  [3, "restore"],
] as const;
const MAX_CHAIN = 5;
const CHUNK_BYTES = 1024;
const CIPHER = { cipherType: EncryptionMethod.AES128_CTR, cipherKey: new Uint8Array(16) };

/** A full backup and the incremental ones after it. */
interface Chain {
  readonly prefix: Key;
  readonly cipherInfo: Restore["cipherInfo"];
  readonly timestamp: bigint;
  /** The files of each range of each backup. */
  readonly backups: readonly (readonly (readonly File[])[])[];
  readonly values: ReadonlyMap<Key, Uint8Array>;
}

type Params = Counts<"brUsers" | "bank" | "deleters" | "collectors"> & ReadParams;

export const BR: WorkloadDefinition<Params> = {
  count: ({ brUsers = 0 }) => brUsers,
  client: asynchronous(async (context, ports, operate) => {
    const { world, name } = context;
    const operator = new BrOperator(context, ports);
    operator.afterFaults("a restore of BR", (random) => operator.finish(random));
    await operate(THINK_US, async (random, number) => {
      const kind = operator.choose(pickNamed<(typeof KINDS)[number][1]>(random, "kind", KINDS));
      operator.services.random = random;
      const work =
        kind === "restore" ? operator.restore(random, number) : operator.backUp(random, kind);
      const isDone = await work.catch((error: unknown) => operator.judge(error));
      countOutcome(world, name, `BR: ${kind}`, isDone ? "ok" : "unknown");
    });
  }),
  features: { BR: { enable: { brUsers: 1 }, happened: /^BR: (full|incremental)/ } },
};

class BrOperator extends Operator {
  readonly services: StoreServices;
  readonly #restorer: Restorer;
  readonly #workload: Params;
  #chain: Chain | undefined;
  /** What is left of the restore in progress. */
  #steps: { readonly restore: Restore; readonly files: readonly File[] }[] | undefined;
  #target = Key("");
  #isFinal = false;

  constructor({ world, node, name, workload }: ClientContext<Params>, ports: Ports) {
    super({ world, name }, ports);
    const random = seededDraws(world.decisions, `client/${name}/br`);
    const sizes = { fileBytes: pick(random, [300, 3000]), pageBytes: pick(random, [200, 4000]) };
    const config = below(random, 4) === 0 ? DEFAULT_BR : { ...DEFAULT_BR, ...sizes };
    const chunks =
      config !== DEFAULT_BR &&
      below(seededDraws(world.decisions, `client/${name}/br parts`), 2) === 0;
    const drawn = chunks ? { ...config, chunkBytes: CHUNK_BYTES } : config;
    this.services = new StoreServices(world, node, ports, drawn);
    this.#restorer = new Restorer(this.cluster, this.services);
    this.#workload = workload;
  }

  choose(drawn: (typeof KINDS)[number][1]): (typeof KINDS)[number][1] {
    if (this.#steps !== undefined) return "restore";
    if (this.#chain === undefined) return "full";
    return drawn === "incremental" && this.#chain.backups.length >= MAX_CHAIN ? "full" : drawn;
  }

  /** After the faults: repeats its steps, as BR does, until a restore is complete. */
  async finish(random: Random): Promise<void> {
    this.#isFinal = true;
    this.services.random = MEDIAN;
    for (;;) {
      const restores = this.#chain !== undefined;
      const work = restores ? this.restore(random, "final") : this.backUp(random, "full");
      if ((await work.catch((error: unknown) => this.judge(error))) && restores) return;
      await this.cluster.ports.clock.sleep(THINK_US / 1000, undefined);
    }
  }

  async backUp(random: Random, kind: "full" | "incremental"): Promise<boolean> {
    const { world, cluster, txn } = this;
    const base = kind === "full" ? this.#emptyChain(random) : this.#chain!;
    const { prefix, cipherInfo } = base;
    const timestamp = await txn.timestamp(PATIENCE);
    // Without a barrier at its base, an incremental backup must fail once GC has passed that.
    const isProtected = kind === "incremental" && below(random, 3) !== 0;
    if (this.#workload.collectors && !isProtected) {
      await holdGc(this.world, cluster, this.name, timestamp);
    }
    const request = BackupRequest.make({
      subRanges: [{ startKey: prefix, endKey: prefixEnd(prefix) }],
      startVersion: base.timestamp,
      endVersion: timestamp,
      replicaRead: below(random, 4) === 0 && this.#workload.followerReads !== false,
      storageBackend: storageAt("/backups"),
      cipherInfo,
    });
    const { ranges, errors } = await backUp(world, cluster, this.services, request, this.#isFinal);
    const unexpected = errors.find((text) => !/^(the storage failed|GC life time)/.test(text));
    if (unexpected !== undefined) this.fail(`a backup failed: ${unexpected}`);
    if (errors.some((text) => text.startsWith("GC life time"))) this.#chain = undefined;
    if (ranges === undefined) return false;
    const values = new Map(base.values);
    for (const files of ranges) {
      const problem = await applyFiles(this.services, files, values);
      if (problem !== undefined) this.fail(problem);
    }
    this.#chain = { ...base, timestamp, values, backups: [...base.backups, ranges] };
    this.#record(`the ${kind} backup of BR`, values);
    return true;
  }

  async restore(random: Random, number: number | "final"): Promise<boolean> {
    const { txn } = this;
    if (this.#steps === undefined) {
      const { backups, cipherInfo } = this.#chain!;
      const prefix = Key(`${COPY_PREFIX}${this.name}/${number}/`.padEnd(COPY_PREFIX_BYTES, "/"));
      const [isTxnStyle, keepsTimestamps] = [below(random, 3) === 0, below(random, 2) === 0];
      const hasMeta = below(random, 3) !== 0;
      const steps = [];
      for (const [i, ranges] of backups.entries()) {
        const newTimestamp = keepsTimestamps || i === 0 ? 0n : await txn.timestamp(PATIENCE);
        const restore = { path: `/${prefix}${i}`, prefix, isTxnStyle, newTimestamp, cipherInfo };
        if (hasMeta) this.services.metas.set(restore.path, metaOf(ranges.flat(), cipherInfo));
        steps.push(...ranges.map((files) => ({ restore, files })));
      }
      [this.#steps, this.#target] = [steps, prefix];
      const breaks = hasMeta && backups[0]!.length > 0 && below(random, 2) === 0;
      this.services.broken = breaks ? pick(random, backups[0]!.flat()).name : undefined;
    }
    for (; this.#steps.length > 0; this.#steps.shift()) {
      const { restore, files } = this.#steps[0]!;
      if (!this.#isFinal && !clientState(this.world).clientsActive) return false;
      const restoring = this.#restorer.restore(restore, files);
      if (!(await restoring.catch((error: unknown) => this.#repair(error)))) return false;
    }
    this.#record("the restore of BR", await this.read(this.#target));
    this.#steps = undefined;
    return true;
  }

  /** When a broken file is refused, nothing may have been ingested. Throws `error` again. */
  async #repair(error: unknown): Promise<never> {
    const { broken } = this.services;
    if (!(error instanceof BrError && error.message.startsWith(`${broken} is damaged`)))
      throw error;
    const { size } = await this.read(this.#target);
    this.expect(
      size === 0,
      `BR has restored ${size} keys of a backup with the damaged file ${broken}`,
    );
    this.services.broken = undefined;
    throw error;
  }

  /** A file may be refused only if a read of it was damaged. */
  judge(error: unknown): false {
    if (error instanceof ClientError) return false;
    if (!(error instanceof BrError)) throw error;
    const isRefusal = [DATA_LOSS, INVALID_ARGUMENT, NOT_FOUND].includes(error.code);
    const isDamaged = this.services.damaged.has(error.message.split(" ")[0]!);
    if (isRefusal && !isDamaged) this.fail(`a restore failed: ${error.message}`);
    this.services.damaged.clear();
    return false;
  }

  /** Only ordinary transactions write below these prefixes. */
  #emptyChain(random: Random): Chain {
    const { bank = 0, deleters = 0 } = this.#workload;
    const prefixes = [
      ...(bank > 0 ? ["bank/"] : ["list/", "register/", "set/", "unique/"]),
      ...(deleters > 0 ? ["grave/", "grave/"] : []),
    ];
    const cipherInfo = below(random, 3) === 0 ? CIPHER : undefined;
    const prefix = Key(pick(random, prefixes));
    return { prefix, cipherInfo, timestamp: 0n, backups: [], values: new Map() };
  }

  #record(what: string, values: ReadonlyMap<Key, Uint8Array>): void {
    const { prefix: start, timestamp } = this.#chain!;
    this.record(what, { start, end: prefixEnd(start), timestamp }, values);
  }
}

/** BR encrypts it like a file, and puts the initialization vector first. */
function metaOf(files: readonly File[], cipherInfo: Restore["cipherInfo"]): Uint8Array {
  const plain = BackupMeta.encode(BackupMeta.make({ files }));
  const iv = new Uint8Array(cipherInfo === undefined ? 0 : IV_BYTES).fill(1);
  return concatBytes([iv, withKeyStream(iv, plain)]);
}
