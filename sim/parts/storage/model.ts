/**
 * What all replicas must agree with: each region's committed log, and its keys in the models of the
 * protocol. The model drops garbage at once, and replicas at any later time.
 */
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { RegionId } from "../../../engine/base/ids.ts";
import { keyspaceRange } from "../../../engine/base/keyspace.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import { rangeOf } from "../../../engine/mvcc/keys.ts";
import {
  Assertion,
  type MvccInfo,
  type PrewriteResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { StagedTables } from "../../../engine/storage/lsm/types.ts";
import type { KvOperation } from "../../../engine/storage/types.ts";
import { below, MEDIAN, pick, type Random } from "../../base/random.ts";
import { matches, show } from "../../checkers/protocol/match.ts";
import { rawModel, type RawState } from "../../checkers/protocol/raw-model.ts";
import { coveredKeys, type StoreAttempt } from "../../checkers/protocol/store-attempt.ts";
import { withoutGarbage as collected } from "../../checkers/protocol/txn/maintenance.ts";
import { execute } from "../../checkers/protocol/txn/model.ts";
import { EMPTY_ROW, greatest, type Rows, Table } from "../../checkers/protocol/txn/records.ts";
import { type CheckName, passed, violated } from "../../checkers/verdict.ts";
import type { World } from "../../kernel/world.ts";
import { partSetting } from "../part.ts";

/** An entry's data only stands for its operations, and is about as long. */
interface Entry {
  readonly data: Uint8Array;
  readonly operations: readonly KvOperation[];
  readonly ingestion: StagedTables | undefined;
}

/** A keyspace. Its state is replaced, never changed, so a shallow copy is a snapshot. */
export interface Region {
  readonly id: RegionId;
  readonly isRaw: boolean;
  readonly keys: readonly Key[];
  readonly range: { readonly startKey: Key; readonly endKey: Key };
  /** The bounds are stored keys. */
  readonly bounds: KeyRange;
  readonly log: Entry[];
  rows: Rows;
  raw: RawState;
  safePoint: bigint;
  leader: number;
  /** Set in a copy for a replica that must have no garbage, or that has a damaged record. */
  readonly isSwept?: true;
  readonly isDamaged?: true;
}

export class Model {
  readonly world: World;
  readonly regions: readonly Region[];
  /** The random generator of the current step. */
  random: Random = MEDIAN;
  /** The last timestamp that was issued. */
  now: bigint = 1_000_000n << 18n;
  /** The highest feature level that a node has had. */
  level: number = 0;
  /** Bytes that are added to some keys. A hundred times as many are added to a few values. */
  readonly padding: number;
  /** The usual size of a node's cache. One that is full cuts blocks into parts. */
  readonly cacheBytes: number;

  constructor(world: World, keyCount: number) {
    this.world = world;
    this.padding = partSetting(world, "padding", 0, [0, 0, 170]);
    this.cacheBytes = partSetting(world, "partCacheBytes", 1 << 20, [12_000, 30_000]);
    // Some keys are prefixes of others, and some end near the end of a memcomparable group.
    const suffixes = ["", "\0", `long key${"-".repeat(this.padding)}`, "\xff"];
    this.regions = [1, 2, 3].map((number): Region => {
      const [id, isRaw] = [RegionId(number), number === 1];
      const { start, end } = keyspaceRange(isRaw ? "raw" : "transactional", id);
      const keys = Array.from({ length: keyCount }, (_, i) =>
        Key(`${start}k${10 + (i >> 1)}${suffixes[i % 4]}`),
      );
      const range = { startKey: start, endKey: end };
      const state = { rows: new Map(keys.map((key) => [key, EMPTY_ROW])), raw: new Map() };
      const bounds = isRaw ? { start, end } : rangeOf(range);
      return { id, isRaw, keys, range, bounds, log: [], ...state, safePoint: 0n, leader: 0 };
    });
  }

  get nowMs(): number {
    return Number(this.now >> 18n);
  }

  timestamp(): bigint {
    return ++this.now;
  }

  /** One that no async commit has calculated. */
  unusedTimestamp(): bigint {
    return (this.now += 2n);
  }

  oneIn(count: number): boolean {
    return below(this.random, count) === 0;
  }

  oneOf<T>(...list: readonly T[]): T {
    return pick(this.random, list);
  }

  commit({ id, log }: Region, operations: readonly KvOperation[], ingestion?: StagedTables): void {
    const data = keyToBytes(Key(`${id}/${log.length};`.repeat(1 + 12 * operations.length)));
    log.push({ data, operations, ingestion });
  }

  /** Applies a call to `region`, and compares the response. `now` is also the store's `max_ts`. */
  judge(
    who: string,
    region: Region,
    call: TikvCall,
    response: object,
    now: bigint = this.now,
  ): void {
    const ms = Number(now >> 18n);
    const attempt = {
      call,
      response,
      bounds: EVERYWHERE,
      sentMs: ms,
      answeredMs: ms,
    } as StoreAttempt;
    let [expected, actual]: unknown[] = [undefined, response];
    if (region.isRaw) {
      const [transition] = rawModel(region.keys, true).transitions(region.raw, attempt);
      ({ state: region.raw, expected } = transition!);
    } else {
      const table = new Table(region.rows, now);
      const keys = coveredKeys(attempt, region.keys);
      const { startKey: start, endKey: end } = region.range;
      const bounds = call.method === "KvScan" ? { start, end } : EVERYWHERE;
      expected = execute(table, { ...attempt, keys, bounds }, now);
      // A deletion makes garbage of the value that was kept for the safe point.
      if (call.method === "KvDeleteRange") {
        for (const [key, row] of table.rows) table.update(key, collected(row, region.safePoint));
      }
      region.rows = table.rows;
      actual = withoutGarbage(response, expected, region);
    }
    const text = (): string =>
      `${who} answers ${call.method} ${show(call.request)} with ${show(response)}, not ${show(expected)}`;
    const namesDamage = region.isDamaged === true && show(response).includes("damaged record");
    this.check("protocol", namesDamage || matches(expected, actual), text);
  }

  check(name: CheckName, holds: boolean, text: () => string): void {
    if (holds) passed(this.world, name);
    else this.fail(name, text());
  }

  fail(name: CheckName, text: string): never {
    violated(this.world, name, text, { nodes: [] });
    throw new Error(text);
  }
}

/** Takes from a response what shows garbage, and what only garbage could have changed. */
export function withoutGarbage(
  response: object,
  expected: unknown,
  { safePoint, isSwept }: Pick<Region, "safePoint" | "isSwept">,
): object {
  const { errors, info } = response as Partial<PrewriteResponse & { info: MvccInfo }>;
  const failed = errors?.[0]?.assertionFailed;
  const shown = (expected as Partial<PrewriteResponse>).errors?.[0]?.assertionFailed;
  // A missing value is reported with the key's newest record, unless that is a lock or rollback.
  const { existingStartTs = 0n, existingCommitTs = 0n } = shown ?? {};
  const isOld = failed && greatest(failed.existingCommitTs, existingCommitTs) <= safePoint;
  if (isOld && failed.assertion === Assertion.Exist)
    return { errors: [{ assertionFailed: { ...failed, existingStartTs, existingCommitTs } }] };
  if (info === undefined) return response;
  const model = (expected as { info: Partial<MvccInfo> }).info;
  const inModel = (ts: bigint): MvccInfo["writes"][number] | undefined =>
    model.writes?.find(({ commitTs }) => commitTs === ts);
  const garbage = info.writes.filter(
    ({ commitTs }) => !isSwept && commitTs <= safePoint && !inModel(commitTs),
  );
  const hinted = <T extends Hinted>(own: T, other: Hinted | undefined): T =>
    other === undefined || own.lastChangeTs > safePoint || other.lastChangeTs > safePoint
      ? own
      : {
          ...own,
          lastChangeTs: other.lastChangeTs,
          versionsToLastChange: other.versionsToLastChange,
        };
  const writes = info.writes.flatMap((write) =>
    garbage.includes(write) ? [] : hinted(write, inModel(write.commitTs)),
  );
  // A value without a record stays in the list: it has leaked.
  const values = info.values.filter(
    (value) => !garbage.some(({ startTs }) => startTs === value.startTs),
  );
  return {
    ...response,
    info: { lock: info.lock && hinted(info.lock, model.lock), writes, values },
  };
}

type Hinted = Pick<MvccInfo["writes"][number], "lastChangeTs" | "versionsToLastChange">;
