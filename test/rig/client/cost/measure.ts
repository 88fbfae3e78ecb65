/** Runs a public call on a new client, again on the warm client, and then across two failovers. */
import type { Cluster, KeySpace } from "../../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import { RawClient } from "../../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../../client/core/txn/txn-client.ts";
import { RAW_USES, type Rows, TXN_USES, type Use } from "./calls.ts";
import { MockCluster, rowKey, ROWS } from "./mock-cluster.ts";
import { COMMIT_AFTER_MS } from "./mock-feed.ts";

export interface Load {
  readonly name: string;
  /** The number of concurrent calls, and of the rows of each. */
  readonly calls: number;
  readonly size: number;
  readonly regions: number;
}

export interface Cost {
  /** The requests to PD and to stores. */
  readonly pd: number;
  readonly stores: number;
  /** The streams of the change feed that were opened. Their requests count in `stores`. */
  readonly streams: number;
  readonly work: number;
}

export type Costs = Readonly<Record<"cold" | "warm" | "failover", Cost>>;

interface Subject {
  readonly space: KeySpace;
  readonly bind: (cluster: Cluster) => (rows: Rows) => Promise<unknown>;
}

const subject = <Client>(
  space: KeySpace,
  Class: new (cluster: Cluster) => Client,
  use: Use<Client>,
): Subject => ({ space, bind: (cluster) => use.bind(undefined, new Class(cluster)) });

const SUBJECTS = new Map<string, Subject>([
  ...Object.entries(RAW_USES).map(
    ([name, use]) => [`raw.${name}`, subject("raw", RawClient, use)] as const,
  ),
  ...TXN_USES.map(([name, use]) => [name, subject("transactional", TxnClient, use)] as const),
]);

export const CALL_NAMES: readonly string[] = [...SUBJECTS.keys()];

/** `takeWork` returns the work that was done since its last call. */
export async function measure(
  { name, calls, size, regions }: Load,
  takeWork: () => Promise<number> = () => Promise.resolve(0),
): Promise<Costs> {
  const { space, bind } = SUBJECTS.get(name)!;
  const mock = new MockCluster(space, regions);
  const call = bind(mock.connect());
  const all = Array.from({ length: calls }, (_, i): Rows => {
    const first = Math.floor((i * ROWS) / calls);
    const keys = Array.from({ length: size }, (_key, row) => rowKey(first + row));
    return { start: rowKey(first), end: rowKey(first + size), keys, value: "v".repeat(size) };
  });
  const burst = async (mayBeUndetermined: boolean): Promise<Cost> => {
    mock.counts.clear();
    const onError = (error: unknown): void => {
      if (!(mayBeUndetermined && error instanceof ClientError && error.reason === "undetermined"))
        throw error;
    };
    await mock.run(Promise.all(all.map((rows) => call(rows).catch(onError))));
    const stores = mock.count(/^(kv|raw|FeedRequest)/i);
    const streams = mock.count(/^FeedStream/);
    return { pd: mock.count(/./) - stores - streams, stores, streams, work: await takeWork() };
  };
  const [cold, warm] = [await burst(false), await burst(false)];
  const failOver = (): void => {
    mock.kill("pd", 1000);
    mock.kill("store", 4000);
  };
  if (name.endsWith("before the failover")) void mock.sleep(COMMIT_AFTER_MS / 2).then(failOver);
  else failOver();
  return { cold, warm, failover: await burst(name === "raw.compareAndSwap") };
}
