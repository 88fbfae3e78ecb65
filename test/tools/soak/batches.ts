/**
 * Large transactions and imports. Each overwrites all keys of its batch, so a read shows which
 * write is the last, and whether it is whole.
 */
import { withRun } from "../../../cli/backup/host.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import type { TxnClient } from "../../../client/index.ts";
import { prefixed } from "../../rig/backup/site.ts";
import { ENDPOINTS } from "../../rig/cluster/partitions/cluster.ts";
import { type Draw, outcomeOf } from "../../rig/cluster/partitions/workload.ts";
import { checkBatch, MARKER } from "./checks.ts";
import { type Keyspace, PATIENT, type SoakCluster } from "./cluster.ts";
import { contentAt, type Recorder } from "./record.ts";

export const IMPORT_PREFIX = "import/";

type Pairs = readonly (readonly [key: string, value: Buffer])[];
type Outcome = "ok" | "fail" | "unknown";

interface BatchPlan {
  readonly name: string;
  readonly prefix: string;
  readonly keys: number;
  readonly valueBytes: number;
  /** The mean pause before a write. */
  readonly everyMs: number;
  write(pairs: Pairs, draw: Draw): Promise<Outcome>;
}

export class Batch {
  readonly plan: BatchPlan;
  acknowledged = 0;
  readonly #reader: TxnClient;
  readonly #recorder: Recorder;
  #attempts = 0;
  /** The last acknowledged write, and the later ones of unknown outcome. */
  #possible: string[] = [];

  constructor(plan: BatchPlan, reader: TxnClient, recorder: Recorder) {
    this.plan = plan;
    this.#reader = reader;
    this.#recorder = recorder;
  }

  /** Checks the last write before it is overwritten. */
  async write(draw: Draw): Promise<void> {
    const problems = this.acknowledged === 0 ? [] : await this.check();
    if (problems.length > 0) throw new Error(problems.join("\n"));
    const { name, prefix, keys, valueBytes } = this.plan;
    const write = `write${(this.#attempts += 1)}`;
    const pairs = Array.from({ length: keys }, (_, i) => {
      const value = Buffer.alloc(valueBytes, `${write} ${i} ${MARKER} `);
      return [prefix + String(i).padStart(4, "0"), value] as const;
    });
    const outcome = await this.plan.write(pairs, draw);
    this.#recorder.count(`${name}: ${outcome}`);
    if (outcome === "unknown") this.#possible.push(write);
    if (outcome !== "ok") return;
    this.#possible = [write];
    this.acknowledged += 1;
  }

  async check(): Promise<string[]> {
    const { name, prefix, keys } = this.plan;
    const problems = checkBatch(await contentAt(this.#reader, prefix), keys, this.#possible);
    this.#recorder.count(`${name}: read back`);
    return problems.map((problem) => `${name}: ${problem}`);
  }
}

/** The calls of `rutile restore`, as the administrator. */
export function withData<T>(
  cluster: SoakCluster,
  keyspace: Keyspace,
  work: (data: ClusterData) => Promise<T>,
): Promise<T> {
  const { ca, cert, key } = cluster.nodes.tls;
  const tls = { ca: Buffer.from(ca), cert: Buffer.from(cert), key: Buffer.from(key) };
  const scope = { mode: "transactional", keyspace, cf: "default", ...prefixed("") } as const;
  return withRun(
    { endpoints: ENDPOINTS.split(","), options: { tls }, ...PATIENT },
    { concurrency: 1, gcTtlSeconds: 60, quiet: true },
    (run) => work(new ClusterData(run, scope)),
  );
}

/** `onImport` gets the commit timestamp of each import, and a timestamp from after its end. */
export function batchesOf(
  cluster: SoakCluster,
  recorder: Recorder,
  onImport: (commitTs: bigint, endTs: bigint) => void,
): readonly Batch[] {
  const [bulk, admin] = [cluster.connect("shop-bulk", "shop"), cluster.connect("admin", "shop")];
  const commit = async (pairs: Pairs, draw: Draw): Promise<Outcome> => {
    const isolation = draw(2) === 0 ? "serializable" : "snapshot";
    const transaction = await bulk.begin({ isolation, ...PATIENT });
    for (const [key, value] of pairs) await transaction.put(key, value);
    return transaction.commit(PATIENT).then((): Outcome => "ok", outcomeOf);
  };
  const ingest = (pairs: Pairs): Promise<Outcome> =>
    withData(cluster, "shop", async (data): Promise<Outcome> => {
      const entries = pairs.map(([key, value]) => ({ key: Key(key), value, expiresAt: 0 }));
      const commitTs = await data.now();
      await data.ingest(entries, commitTs);
      onImport(commitTs, await data.now());
      return "ok";
    });
  const large = (name: string, prefix: string, keys: number, valueBytes: number): Batch =>
    new Batch({ name, prefix, keys, valueBytes, everyMs: 80_000, write: commit }, bulk, recorder);
  const imports = { name: "imports", prefix: IMPORT_PREFIX, keys: 200, valueBytes: 400 };
  return [
    large("transactions of 2,000 keys", "large/many/", 2000, 60),
    // More than one part of an upload to S3.
    large("transactions of 6 MiB", "large/wide/", 12, 512 << 10),
    new Batch({ ...imports, everyMs: 30_000, write: ingest }, admin, recorder),
  ];
}
