/**
 * A client that reads its own writes by requests that other workloads seldom send. Each must show
 * the last acknowledged transaction or a later one.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { Backoff } from "../../engine/client/backoff.ts";
import { type Cluster, REPEATABLE } from "../../engine/client/cluster.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { keyFailure } from "../../engine/client/key-errors.ts";
import { GetRequest, MvccGetByKeyRequest, Op } from "../../engine/protocol/gen/kvrpcpb.ts";
import { passed, violated } from "../checkers/verdict.ts";
import type { Client } from "../kernel/world.ts";
import { pick, type Random } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { CounterKeys, numberIn } from "./counter-keys.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, libraryOf, PATIENCE, readerOf } from "./library.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

const THINK_US = 300_000;
/** TiDB's point gets outside a transaction read at this timestamp. */
const MAX_TS = 2n ** 64n - 1n;

type Read = readonly [name: string, run: (random: Random) => Promise<readonly number[]>];

export const RARE_READS: WorkloadDefinition<Counts<"rareReaders">> = {
  count: ({ rareReaders = 0 }) => rareReaders,
  client: rareReadClient,
  features: {
    "rare reads": { enable: { rareReaders: 1 }, happened: /^rare read: (latest|MVCC) get$/ },
  },
};

function rareReadClient({ world, node, name }: ClientContext): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster, txn } = libraryOf(world, ports);
    const counters = new CounterKeys(world, name, txn);
    const scan = async (random: Random): Promise<readonly number[]> =>
      counters.scan(await txn.snapshot(undefined, { ...readerOf(random), ...PATIENCE }), random);
    const reads: readonly Read[] = [
      ["latest get", async (random) => [await getLatest(cluster, pick(random, counters.keys))]],
      ["MVCC get", async (random) => [await getRecords(cluster, pick(random, counters.keys))]],
      ["paged scan", scan],
    ];
    await operate(THINK_US, async (random) => {
      const written = await failureOf(counters.write(random));
      countOutcome(world, name, "overwrite", written === undefined ? "ok" : "unknown");
      const [what, read] = pick(random, reads);
      const judge = (found: readonly number[]): void => {
        const { acknowledged, attempted } = counters;
        if (found.every((one) => one === found[0] && one >= acknowledged && one <= attempted))
          return passed(world, "committed reads");
        const text = `a ${what} of ${name} finds ${found.join()}, after ${acknowledged} was acknowledged`;
        violated(world, "committed reads", text, { nodes: [name] });
      };
      const failure = await failureOf(read(random).then(judge));
      countOutcome(world, name, `rare read: ${what}`, failure === undefined ? "ok" : "refused");
    });
  });
}

const backoffOf = ({ ports }: Cluster): Backoff =>
  new Backoff(ports, PATIENCE.timeoutMs, undefined);

async function getLatest(cluster: Cluster, key: Key): Promise<number> {
  const { error, value } = await cluster.send(backoffOf(cluster), key, REPEATABLE, (context) => ({
    method: "KvGet",
    request: GetRequest.make({ context, key, version: MAX_TS }),
  }));
  if (error !== undefined) throw keyFailure(error);
  return numberIn(value);
}

/** The highest number in the key's lock and write records. */
async function getRecords(cluster: Cluster, key: Key): Promise<number> {
  const { error, info } = await cluster.send(backoffOf(cluster), key, REPEATABLE, (context) => ({
    method: "MvccGetByKey",
    request: MvccGetByKeyRequest.make({ context, key }),
  }));
  if (error !== "") throw new ClientError("refused", error);
  const records = [...(info?.writes ?? []), ...(info?.lock === undefined ? [] : [info.lock])];
  // The value of a protected rollback is a marker.
  const puts = records.filter(({ type }) => type === Op.Put);
  return Math.max(0, ...puts.map(({ shortValue }) => numberIn(shortValue)));
}
