/** The systems whose watches `delay.ts` compares. */
import { Key, prefixEnd } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import * as etcd from "../../engine/protocol/gen/etcdserverpb.ts";
import { connectTxn, type TxnClient } from "../../client/index.ts";
import { open } from "../../embedded/index.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { etcdVersion, startEtcd } from "../cluster/etcd.ts";
import { startCluster } from "../cluster/rutile.ts";
import { spreadRegions } from "../cluster/spread.ts";

export interface WatchedSystem {
  put(key: string, value: string): Promise<unknown>;
  /** Resolves once the watch runs, with the function that ends it. */
  watch(onValue: (value: Uint8Array) => void): Promise<() => unknown>;
  stop(): Promise<void>;
}

type Entry = readonly [name: string, start: (directory: string) => Promise<WatchedSystem>];

const PREFIX = Key("k");
const REGIONS = 8;

/** Successive keys lie in different regions, if there are several. */
export const keyOf = (i: number): Key => Key(`${PREFIX}${i % REGIONS}`);

export async function systemsOf(etcdBinary: string): Promise<readonly Entry[]> {
  const version = await etcdVersion(etcdBinary);
  const systems: Entry[] = [
    ["1 region", (directory) => rutileCluster(directory, 1)],
    [`${REGIONS} regions`, (directory) => rutileCluster(directory, REGIONS)],
    ["embedded", embedded],
  ];
  if (version === undefined) console.log("etcd is left out: name its binary with --etcd");
  else systems.push([`etcd ${version}`, (directory) => etcdCluster(etcdBinary, directory)]);
  return systems;
}

async function rutileCluster(directory: string, regions: number): Promise<WatchedSystem> {
  const cluster = await startCluster({ directory, pds: 1, stores: 3 });
  const borders = Array.from({ length: regions - 1 }, (_, i) => encodeKey(keyOf(i + 1)));
  await spreadRegions(cluster, borders);
  const [writer, reader] = [connectTxn(cluster.endpoints), connectTxn(cluster.endpoints)];
  return systemOf(writer.client, reader.client, () => {
    writer.close();
    reader.close();
    return cluster.stop();
  });
}

async function embedded(directory: string): Promise<WatchedSystem> {
  const { client, close } = await open(directory);
  return systemOf(client, client, close);
}

const systemOf = (
  writer: TxnClient,
  reader: TxnClient,
  stop: () => Promise<void>,
): WatchedSystem => ({
  put: (key, value) => writer.put(key, value),
  async watch(onValue) {
    const events = reader.watch({ prefix: PREFIX, from: await reader.timestamp(), progress: true });
    await events.next();
    const read = async (): Promise<void> => {
      for await (const { changes } of events) for (const { value } of changes) onValue(value!);
    };
    const reading = read();
    return () => Promise.all([events.return(), reading]);
  },
  stop,
});

async function etcdCluster(binary: string, directory: string): Promise<WatchedSystem> {
  const cluster = await startEtcd(binary, directory);
  const leader = await cluster.leader();
  const [writer, reader] = [createGrpcClient(leader), createGrpcClient(leader)];
  return {
    async put(key, value) {
      const request = etcd.PutRequest.make({ key: Key(key), value: Buffer.from(value) });
      const result = await writer.unary(etcd.KV_SERVICE.methods.Put, request);
      if (!result.ok) throw new Error(`etcd refuses a put: ${JSON.stringify(result)}`);
    },
    watch: (onValue) =>
      new Promise((resolve, reject) => {
        const stream = reader.stream(etcd.WATCH_SERVICE.methods.Watch, {
          message({ created, events }) {
            if (created) resolve(() => stream.cancel());
            for (const { kv } of events) onValue(kv!.value);
          },
          ended: ({ message }) => reject(new Error(`etcd ends the watch: ${message}`)),
        });
        const range = { key: PREFIX, rangeEnd: prefixEnd(PREFIX) };
        const value = etcd.WatchCreateRequest.make({ ...range, prevKv: true });
        stream.send(etcd.WatchRequest.make({ requestUnion: { case: "createRequest", value } }));
      }),
    stop() {
      writer.close();
      reader.close();
      return cluster.stop();
    },
  };
}
