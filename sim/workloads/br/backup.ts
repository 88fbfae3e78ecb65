/** A backup as BR drives it: all stores are asked for what is not covered, round after round. */
import type { Key } from "../../../engine/base/bytes.ts";
import { isEmptyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { BrError } from "../../../backup/core/br/ports.ts";
import { versionsOf } from "../../../backup/core/br/records.ts";
import { sourceOf, SstReader } from "../../../backup/core/br/sst/reader.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { LockResolver } from "../../../client/core/locks/resolver.ts";
import type { BackupRequest, BackupResponse, File } from "../../../engine/protocol/gen/brpb.ts";
import { DownloadRequest, Pair_OP } from "../../../engine/protocol/gen/import_sstpb.ts";
import { Context, type KeyRange, type LockInfo } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Region } from "../../../engine/protocol/gen/metapb.ts";
import { clientState } from "../../cluster/client-state.ts";
import type { World } from "../../kernel/world.ts";
import { backoffOf } from "../calls.ts";
import { CODECS, type StoreServices, withKeyStream } from "./services.ts";

const ROUNDS = 8;
const ROUND_PAUSE_MS = 200;

/** The files of each range that has some; or else the errors that made BR give up, if any. */
export async function backUp(
  world: World,
  cluster: Cluster,
  services: StoreServices,
  request: BackupRequest,
  outlastsFaults: boolean,
): Promise<{ readonly ranges?: readonly (readonly File[])[]; readonly errors: readonly string[] }> {
  const ranges: (readonly File[])[] = [];
  const errors: string[] = [];
  const resolvedLocks: bigint[] = [];
  let { subRanges } = request;
  const goesOn = (): boolean => outlastsFaults || clientState(world).clientsActive;
  for (let round = 0; round < ROUNDS && goesOn() && errors.length === 0; round++) {
    const asked = { ...request, subRanges, context: Context.make({ resolvedLocks }) };
    const locks: LockInfo[] = [];
    const respond = (response: BackupResponse): Promise<void> => {
      const { error, files } = response;
      if (error?.detail?.case === "kvError") locks.push(error.detail.value.locked!);
      else if (error !== undefined && error.detail === undefined) errors.push(error.msg);
      const rest = error === undefined ? without(subRanges, response) : undefined;
      if (rest !== undefined && files.length > 0) ranges.push(files);
      subRanges = rest ?? subRanges;
      return Promise.resolve();
    };
    await Promise.all(
      world.stores.map(({ id }) =>
        services
          .call(id, ({ backups }, signal) => backups.backup(asked, respond, signal))
          .catch((error: unknown) => {
            if (!(error instanceof BrError)) throw error;
          }),
      ),
    );
    if (subRanges.length === 0) return { ranges, errors: [] };
    const backoff = backoffOf(cluster);
    const readTs = request.endVersion as Timestamp;
    resolvedLocks.push(...(await new LockResolver(cluster).pass(backoff, locks, readTs)).resolved);
    await cluster.ports.clock.sleep(ROUND_PAUSE_MS, undefined);
  }
  return { errors };
}

/** Undefined if any key of `done` was covered already, by an earlier or later leader. */
function without(ranges: readonly KeyRange[], done: KeyRange): readonly KeyRange[] | undefined {
  const around = ranges.find((one) => one.startKey <= done.startKey && done.endKey <= one.endKey);
  if (around === undefined) return undefined;
  const sides = [
    { startKey: around.startKey, endKey: done.startKey },
    { startKey: done.endKey, endKey: around.endKey },
  ].filter(({ startKey, endKey }) => !isEmptyRange({ start: startKey, end: endKey }));
  return ranges.flatMap((one) => (one === around ? sides : one));
}

/** Applies the files of one range to `values`. Returns how they differ from their description. */
export async function applyFiles(
  { files: stored }: StoreServices,
  files: readonly File[],
  values: Map<Key, Uint8Array>,
): Promise<string | undefined> {
  const open = async (cf: string): Promise<SstReader | undefined> => {
    const file = files.find((one) => one.cf === cf);
    if (file === undefined) return undefined;
    const plain = withKeyStream(file.cipherIv, stored.get(file.name)!);
    return SstReader.open(file.name, sourceOf(plain), CODECS);
  };
  const { name, startKey, endKey, startVersion, endVersion } = files[0]!;
  const [writes, longValues] = [await open("write"), await open("default")];
  const batches = versionsOf(DownloadRequest.make(), Region.make(), writes!, longValues, Infinity);
  let found = 0;
  for (const { key, value, op, commitTs } of (await Array.fromAsync(batches)).flat()) {
    found += 1;
    if (key < startKey || key >= endKey) return `${name} has a key outside its range`;
    if (commitTs <= startVersion || commitTs > endVersion) return `${name} has version ${commitTs}`;
    if (op === Pair_OP.Delete) values.delete(key);
    else values.set(key, value);
  }
  const counted = files.reduce((sum, { totalKvs }) => sum + totalKvs, 0);
  return counted === found ? undefined : `${name} has ${found} of ${counted} pairs`;
}
