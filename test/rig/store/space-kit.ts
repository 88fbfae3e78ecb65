/** A test cluster with space reclamation, at about a thousandth of the default sizes. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { PdCall, PdReply, TikvCall } from "../../../engine/protocol/services.ts";
import { DEFAULT_LSM } from "../../../engine/storage/lsm/config.ts";
import type { StoreConfig } from "../../../engine/store/index.ts";
import { HEALTHY_DISK } from "../../../sim/disk/model.ts";
import { generator } from "../disk/random.ts";
import { contextOf } from "./calls.ts";
import { ScriptedPlacement } from "./driver.ts";
import { Cluster, type Node, testConfig } from "./harness.ts";

export const KIB = 1024;
export const RESERVE: number = 256 * KIB;
export const LOG_BYTES: number = 64 * KIB;

class LatestPlacement extends ScriptedPlacement {
  override answer(call: PdCall): PdReply {
    const reply = super.answer(call);
    if (reply.method !== "PutStore") return reply;
    return { method: "PutStore", response: { ...reply.response, featureLevel: LATEST_LEVEL } };
  }
}

export const keys = (count: number, prefix = "k"): Key[] =>
  Array.from({ length: count }, (_, i) => Key(`${prefix}${String(i).padStart(6, "0")}`));

const random = generator(1);
/** Bytes that do not compress. */
const noise = (length: number): Uint8Array => new Uint8Array(length).map(() => 256 * random());

export const fileBytes = ({ disk }: Node, prefix: "log" | "table"): number =>
  disk.list().reduce((sum, file) => sum + (file.startsWith(prefix) ? disk.size(file)! : 0), 0);

/** Counts the bytes that the node reads from tables from now on. */
export function meter({ disk }: Node): { bytes: number } {
  const counted = { bytes: 0 };
  const [read, readInto] = [disk.read.bind(disk), disk.readInto.bind(disk)];
  const count = (file: string, length: number): void => {
    if (file.startsWith("table")) counted.bytes += length;
  };
  disk.read = (file, offset, length) => (count(file, length), read(file, offset, length));
  disk.readInto = (file, offset, length, into) => (
    count(file, length),
    readInto(file, offset, length, into)
  );
  return counted;
}

export function leaveFree({ disk }: Node, bytes: number): void {
  disk.become({ ...HEALTHY_DISK, capacityBytes: disk.usedBytes + bytes });
}

export class SpaceCluster extends Cluster {
  constructor(stores: number, ttlEnabled = false, change: Partial<StoreConfig> = {}) {
    const { region, throttle } = testConfig(1);
    super(stores, {
      space: { checkMs: 1000, logBytes: LOG_BYTES, gcSpeedup: 8 },
      memtableBytes: 64 * KIB,
      freezeLogBytes: LOG_BYTES,
      throttle: {
        ...throttle,
        reserveBytes: RESERVE,
        softFrozenBytes: 1 << 24,
        hardFrozenBytes: 1 << 25,
      },
      region: {
        ...region,
        raw: { ttlEnabled },
        retainedEntries: 10_000,
        downAfterMs: 600_000,
        chunkBytes: 64 * KIB,
      },
      storage: {
        segmentBytes: 16 * KIB,
        sliceBytes: 16 * KIB,
        lsm: { ...DEFAULT_LSM, tableBytes: 32 * KIB, levelBytes: 256 * KIB },
      },
      ...change,
    });
    this.placement = new LatestPlacement();
    this.run(8000);
  }

  get followers(): Node[] {
    return this.nodes.filter((node) => node !== this.leaderAt("").node);
  }

  /** False if the write gets `DiskFull`; any other error fails the test. */
  send(key: string, callOf: (context: kv.Context) => TikvCall): boolean {
    const { node, replica } = this.leaderAt(key);
    const { response } = this.call(node, callOf(contextOf(replica)));
    const { regionError, errors = [] } = response as Partial<kv.PrewriteResponse>;
    if (regionError?.diskFull !== undefined) return false;
    assert.equal([regionError, errors], [undefined, []]);
    return true;
  }

  put(batch: readonly Key[], bytes: number, ttl: bigint = 0n): boolean {
    const pairs = batch.map((key) => kv.KvPair.make({ key, value: noise(bytes) }));
    return this.send(batch[0]!, (context) => ({
      method: "RawBatchPut",
      request: kv.RawBatchPutRequest.make({ context, pairs, ttls: [ttl] }),
    }));
  }

  delete(batch: readonly Key[]): boolean {
    return this.send(batch[0]!, (context) => ({
      method: "RawBatchDelete",
      request: kv.RawBatchDeleteRequest.make({ context, keys: [...batch] }),
    }));
  }

  /** Commits values of `bytes` at `startVersion` + 1; undefined deletes. */
  commit(batch: Key[], startVersion: bigint, bytes: number | undefined): boolean {
    const op = bytes === undefined ? kv.Op.Del : kv.Op.Put;
    const mutations = batch.map((key) => kv.Mutation.make({ op, key, value: noise(bytes ?? 0) }));
    const primaryLock = batch[0]!;
    const commitVersion = startVersion + 1n;
    return (
      this.send("", (context) => ({
        method: "KvPrewrite",
        request: kv.PrewriteRequest.make({ context, mutations, primaryLock, startVersion }),
      })) &&
      this.send("", (context) => ({
        method: "KvCommit",
        request: kv.CommitRequest.make({ context, keys: batch, startVersion, commitVersion }),
      }))
    );
  }

  /** Idles, then checks that every store's tables hold `liveBytes` and little more. */
  expectTables(liveBytes: number): void {
    this.run(15_000);
    for (const node of this.nodes) {
      const bytes = fileBytes(node, "table");
      assert.ok(bytes >= liveBytes && bytes <= 1.5 * liveBytes, `${bytes} bytes for ${liveBytes}`);
    }
  }
}
