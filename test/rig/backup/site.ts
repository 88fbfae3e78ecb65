/** A cluster in this process, with backups in memory and very small files. */
import { EMPTY_KEY, Key, prefixEnd } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import type { Chain } from "../../../backup/core/chain.ts";
import type { BackupRequest } from "../../../backup/core/plan.ts";
import { BackupError, backoffOf, type Run } from "../../../backup/core/ports.ts";
import {
  restoreBackup,
  type RestoreRequest,
  type RestoreResult,
} from "../../../backup/core/restore.ts";
import { REPEATABLE, type ResponseOf } from "../../../client/core/routing/cluster.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import { withRun } from "../../../cli/backup/host.ts";
import { newMark } from "../../../backup/node/save.ts";
import { Volume } from "../../../sim/workloads/backup/directory.ts";
import { afterRun } from "../../harness.ts";
import { type SmallCluster, type SmallPlan, startSmallCluster } from "../server/small-cluster.ts";
import { messageOf, pairsOf } from "./fixtures.ts";

const SIZES = {
  fileBytes: 20,
  pageKeys: 3,
  batchBytes: 256 << 10,
  uploadBytes: 100,
  regionBytes: 300,
  feedBytes: 2000,
};

export const prefixed = (prefix: string): KeyRange => ({
  start: Key(prefix),
  end: prefixEnd(Key(prefix)),
});

export class Site {
  readonly volume: Volume = new Volume();
  gcTtlSeconds = 600;
  readonly #plan: SmallPlan;
  #cluster: Promise<SmallCluster> | undefined;

  constructor(plan: SmallPlan) {
    this.#plan = plan;
    afterRun(async () => (await this.#cluster)?.stop());
  }

  async run<T>(work: (run: Run) => Promise<T>): Promise<T> {
    const { pd } = await (this.#cluster ??= startSmallCluster(this.#plan));
    const options = { concurrency: 2, gcTtlSeconds: this.gcTtlSeconds, quiet: true };
    return withRun({ endpoints: [pd], options: {}, timeoutMs: 60_000 }, options, (run) =>
      work({ ...run, sizes: SIZES }),
    );
  }

  backup(path: string, request: Partial<BackupRequest>): Promise<Chain> {
    const defaults = {
      directory: this.volume.directory(path),
      bases: [],
      mark: newMark(),
      resume: false,
      verify: true,
    };
    return this.run((run) => takeBackup(run, { ...defaults, ...request }));
  }

  /** A backup whose disk is full after the plan and two files. */
  interruptedBackup(path: string, request: Partial<BackupRequest>): Promise<string> {
    const { volume } = this;
    const { beforeChange } = volume;
    volume.beforeChange = () =>
      volume.files(path).size < 3 ? beforeChange() : Promise.reject(new BackupError("io", "full"));
    return messageOf(this.backup(path, request)).finally(
      () => (volume.beforeChange = beforeChange),
    );
  }

  restore(chain: Chain, request: Partial<RestoreRequest> = {}): Promise<RestoreResult> {
    const defaults = { chain, addPrefix: EMPTY_KEY, resume: false, verify: true };
    return this.run((run) => restoreBackup(run, { ...defaults, ...request }));
  }

  txn<T>(work: (client: TxnClient) => Promise<T>, keyspace?: string): Promise<T> {
    return this.run((run) => work(new TxnClient(run.connect("transactional", keyspace))));
  }

  raw<T>(work: (client: RawClient) => Promise<T>, keyspace?: string): Promise<T> {
    return this.run((run) => work(new RawClient(run.connect("raw", keyspace))));
  }

  /** Each is `key=value`, or a key to delete. */
  write(changes: readonly string[], keyspace?: string): Promise<void> {
    return this.txn(async (client) => {
      const transaction = await client.begin();
      for (const [key = "", value] of changes.map((change) => change.split("="))) {
        await (value === undefined ? transaction.delete(key) : transaction.put(key, value));
      }
      await transaction.commit();
      await transaction.settled();
    }, keyspace);
  }

  /** The result omits the prefix. */
  async read(prefix: string, keyspace?: string): Promise<string[]> {
    const pairs = await this.txn(
      async (client) => pairsOf((await client.snapshot()).scan({ prefix })),
      keyspace,
    );
    return pairs.map((pair) => pair.slice(prefix.length));
  }

  call<M extends TikvCall["method"]>(
    method: M,
    key: string,
    fields: Partial<Extract<TikvCall, { method: M }>["request"]>,
  ): Promise<ResponseOf<M>> {
    return this.run((run) => {
      const cluster = run.connect("transactional", undefined);
      return cluster.send<M>(backoffOf(run, cluster), Key(key), REPEATABLE, (context) => {
        const request = { ...TIKV_SERVICE.methods[method].request.make(), ...fields, context };
        return { method, request } as never;
      });
    });
  }

  /** Moves the safe points as far as barriers allow. True if none held them. */
  collect(keyspace?: string): Promise<boolean> {
    return this.run(async (run) => {
      const cluster = run.connect("transactional", keyspace);
      const [{ placement }, backoff] = [cluster, backoffOf(run, cluster)];
      const now = await placement.timestamp(backoff);
      const reached = await placement.advanceTransactions(backoff, now);
      return (await placement.advanceGarbage(backoff, reached)) === now;
    });
  }
}
