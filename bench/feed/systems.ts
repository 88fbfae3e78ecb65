/** The systems whose watches `delay.ts` compares. Each release runs with its own client library. */
import { pathToFileURL } from "node:url";
import { Key, prefixEnd } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import * as etcd from "../../engine/protocol/gen/etcdserverpb.ts";
import type * as Client from "../../runtime/client/index.ts";
import type * as Embedded from "../../runtime/embedded/index.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { etcdVersion, startEtcd } from "../cluster/etcd.ts";
import { startCluster } from "../cluster/rutile.ts";
import { spreadRegions } from "../cluster/spread.ts";
import { CURRENT_CLI, releasedCli } from "../released.ts";

export interface WatchedSystem {
  put(key: string, value: string): Promise<unknown>;
  /** Resolves once the watch runs, with the function that ends it. */
  watch(onValue: (value: Uint8Array) => void): Promise<() => unknown>;
  stop(): Promise<void>;
}

type Entry = readonly [name: string, start: (directory: string) => Promise<WatchedSystem>];

const PEER_RELEASE = "0.8.0";
const PREFIX = Key("k");
const REGIONS = 8;

/** Successive keys lie in different regions, if there are several. */
export const keyOf = (i: number): Key => Key(`${PREFIX}${i % REGIONS}`);

export async function systemsOf(etcdBinary: string): Promise<readonly Entry[]> {
  const [released, version] = [releasedCli(PEER_RELEASE), await etcdVersion(etcdBinary)];
  const systems = entriesOf("this build", CURRENT_CLI);
  if (released === undefined) console.log(`${PEER_RELEASE} is left out: the history lacks it`);
  else systems.push(...entriesOf(PEER_RELEASE, released));
  if (version === undefined) console.log("etcd is left out: name its binary with --etcd");
  else systems.push([`etcd ${version}`, (directory) => etcdCluster(etcdBinary, directory)]);
  return systems;
}

const entriesOf = (build: string, cli: string): Entry[] => [
  [`${build}, 1 region`, (directory) => rutileCluster(cli, directory, 1)],
  [`${build}, ${REGIONS} regions`, (directory) => rutileCluster(cli, directory, REGIONS)],
  [`${build}, embedded`, (directory) => embedded(cli, directory)],
];

const libraryOf = (cli: string, name: string): Promise<unknown> =>
  import(new URL(`${name}/index.js`, pathToFileURL(cli)).href);

async function rutileCluster(
  cli: string,
  directory: string,
  regions: number,
): Promise<WatchedSystem> {
  const { connectTxn } = (await libraryOf(cli, "client")) as typeof Client;
  const cluster = await startCluster({ directory, pds: 1, stores: 3, firstCli: cli });
  const borders = Array.from({ length: regions - 1 }, (_, i) => encodeKey(keyOf(i + 1)));
  await spreadRegions(cluster, borders);
  const [writer, reader] = [connectTxn(cluster.endpoints), connectTxn(cluster.endpoints)];
  return systemOf(writer.client, reader.client, () => {
    writer.close();
    reader.close();
    return cluster.stop();
  });
}

async function embedded(cli: string, directory: string): Promise<WatchedSystem> {
  const { open } = (await libraryOf(cli, "embedded")) as typeof Embedded;
  const { client, close } = await open(directory);
  return systemOf(client, client, close);
}

const systemOf = (
  writer: Client.TxnClient,
  reader: Client.TxnClient,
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
