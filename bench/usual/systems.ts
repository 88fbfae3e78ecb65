/** The clusters that `usual` compares, behind one interface. */
import { EMPTY_KEY, Key } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import * as etcd from "../../engine/protocol/gen/etcdserverpb.ts";
import { connectTxn } from "../../client/index.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { startEtcd } from "../cluster/etcd.ts";
import { startCluster } from "../cluster/rutile.ts";
import { splitBatch } from "../cluster/split.ts";
import { pidsOf } from "../size/usage.ts";

export interface System {
  readonly pids: readonly number[];
  get(row: number): Promise<unknown>;
  update(row: number): Promise<unknown>;
  stop(): Promise<void>;
}

const REGIONS = 12;
const VALUE = Buffer.alloc(128, 7);
/** Values of the enums in etcd's `Compare`. */
const [EQUAL, MOD_REVISION] = [0, 2];
const CALL = { timeoutMs: 20_000 };

const prefixOf = (region: number): string => `k${String(region).padStart(6, "0")}`;
const keyOf = (row: number): Key => Key(`${prefixOf(row % REGIONS)}/${row}`);

export async function rutileSystem(firstCli: string, directory: string): Promise<System> {
  const storeConfig = 'memory-usage-limit = "3GiB"\n';
  const cluster = await startCluster({ directory, pds: 1, stores: 3, firstCli, storeConfig });
  const borders = Array.from({ length: REGIONS - 1 }, (_, i) => encodeKey(Key(prefixOf(i + 1))));
  await splitBatch(cluster, borders);
  const { client, close } = connectTxn(cluster.endpoints);
  return {
    pids: [...cluster.pds, ...cluster.stores].flatMap(pidsOf),
    get: (row) => client.get(keyOf(row)),
    update: (row) =>
      client.transaction(async (t) => {
        await t.get(keyOf(row));
        await t.put(keyOf(row), VALUE);
      }),
    stop() {
      close();
      return cluster.stop();
    },
  };
}

export async function etcdSystem(binary: string, directory: string): Promise<System> {
  const members = await startEtcd(binary, directory);
  const client = createGrpcClient(await members.leader());
  const { Range, Txn } = etcd.KV_SERVICE.methods;
  const get = async (row: number): Promise<etcd.RangeResponse> => {
    const answer = await client.unary(Range, Range.request.make({ key: keyOf(row) }), CALL);
    if (!answer.ok) throw new Error(`etcd refused a get: ${answer.message}`);
    return answer.response;
  };
  const update = async (row: number): Promise<void> => {
    const [key, { kvs }] = [keyOf(row), await get(row)];
    const targetUnion = { case: "modRevision", value: kvs[0]?.modRevision ?? 0 } as const;
    const compare = [
      { key, rangeEnd: EMPTY_KEY, result: EQUAL, target: MOD_REVISION, targetUnion },
    ];
    const value = etcd.PutRequest.make({ key, value: VALUE });
    const success: etcd.RequestOp[] = [{ request: { case: "requestPut", value } }];
    const answer = await client.unary(Txn, Txn.request.make({ compare, success }), CALL);
    if (!answer.ok) throw new Error(`etcd refused an update: ${answer.message}`);
    if (!answer.response.succeeded) await update(row);
  };
  const stop = (): Promise<void> => {
    client.close();
    return members.stop();
  };
  return { pids: members.pids, get, update, stop };
}
