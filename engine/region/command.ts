/**
 * What log entries of a region say.
 *
 *   a leader's no-op      no bytes
 *   raw writes            1 (one byte), version, seconds (varints), commands: see raw/codec.ts
 *   the same, recorded    10 (one byte), version, seconds, count, calls (varints), commands
 *     a call              first command, commands, slot, time, count, (slot, time) of lost attempts
 *   transactional writes  3 (one byte), version (varint), puts and deletes in the same form
 *   the same, with gaps   8 (one byte), then as above: some operations ingest or delete a range
 *   gap timestamp         [9, index, timestamp]
 *   forget raw writes     [11, time]                up to this time: see record-limit.ts
 *   mark of a backup      [12, version, id, timestamp, id of the base]
 *   split                 [2, version, confVer, [[key, region, [peer, …]], …]]
 *   flashback             [4, version, start]       begins, or is over where `start` is 0
 *   merge                 [5, step, version, confVer, other region (metapb.Region bytes), writes?]
 *   ingest                [6, version, id, start, end]
 *
 * and the context of a configuration entry:
 *
 *   change of members     [confVer, [[peer, store], …]]           stores of all peers concerned
 *
 * A list is a msgpack tuple, whose first byte is not 1, 3, 8 or 10. `version` is the region's when
 * the entry was proposed: where a split came between, the entry is void on every replica alike.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { Timestamp } from "../base/timestamp.ts";
import { varintSize, writeVarint } from "../base/varint.ts";
import {
  type Decoded,
  expectBytes,
  expectCount,
  expectKeyText,
  expectList,
  expectTimestamp,
  expectTuple,
  malformed,
  readChecked,
  type Wire,
} from "../base/wire.ts";
import { Peer, Region } from "../protocol/gen/metapb.ts";
import { createReader, safeUint64 } from "../protocol/reader.ts";
import { commandsSize, measureCommands, readCommands, writeCommands } from "../raw/codec.ts";
import type { RawCommand } from "../raw/command.ts";
import type { KvOperation } from "../storage/types.ts";
import { isWellFormed } from "./descriptor.ts";
import { type AppliedWrites, readAppliedWrites, withWritesField } from "./applied-writes.ts";
import type { WriteAttempt } from "../protocol/gen/errorpb.ts";

export interface RawEntry {
  readonly type: "raw";
  readonly version: number;
  /** The proposer's time, in seconds of the Unix epoch: what all replicas judge expiry by. */
  readonly nowSeconds: number;
  readonly commands: readonly RawCommand[];
  /** In the order of their commands. Absent if there are none. */
  readonly recorded?: readonly RecordedWrite[];
}

/** The commands of one call that must take effect only once (`applied-writes.ts`). */
export interface RecordedWrite {
  readonly first: number;
  readonly count: number;
  readonly attempt: WriteAttempt;
  readonly lost: readonly WriteAttempt[];
}

/** What commands evaluated by the leader have come to. */
export interface WriteEntry {
  readonly type: "write";
  readonly version: number;
  readonly operations: readonly KvOperation[];
  /** True if some of them may be gaps of the change feed (`feed-gaps.ts`). */
  readonly hasGaps?: boolean;
}

/** `ts` was drawn after the entries up to `index` were applied. */
export interface GapTimestampEntry {
  readonly type: "gap_timestamp";
  readonly index: number;
  readonly ts: Timestamp;
}

/** See `backup-marks.ts`. */
export interface BackupMarkEntry {
  readonly type: "backup_mark";
  readonly version: number;
  readonly id: bigint;
  readonly ts: bigint;
  /** 0 if the backup has no base with a mark. */
  readonly baseId: bigint;
  /** Set for the mark of a log: the least timestamp that the mark `baseId` must have. */
  readonly logFrom: bigint | undefined;
}

export interface SplitEntry {
  readonly type: "split";
  readonly version: number;
  readonly confVer: number;
  readonly children: readonly SplitChild[];
}

/** From here on the region serves a flashback only, or everybody again. */
export interface FlashbackEntry {
  readonly type: "flashback";
  readonly version: number;
  /** The start timestamp of the flashback's transaction, or 0 if the flashback has ended. */
  readonly startTs: Timestamp;
}

/** A region split off: it ends at `key`, and takes over from where the one before ends. */
export interface SplitChild {
  readonly key: Key;
  readonly region: number;
  /** The ids of the new region's peers, in the order of the parent's peers. */
  readonly peers: readonly number[];
}

/** Stored by position. The source's log has the first three, the target's the others. */
const MERGE_STEPS = ["prepare", "seal", "rollback", "reserve", "commit", "release"] as const;

export interface MergeEntry {
  readonly type: "merge";
  readonly step: (typeof MERGE_STEPS)[number];
  readonly version: number;
  readonly confVer: number;
  /** The target in the source's log, the prepared source in the target's. */
  readonly other: Region;
  /**
   * In a commit, the source's record of applied writes. The entry carries the record because the
   * source's replica may be gone when the entry is replayed.
   */
  readonly appliedWrites?: AppliedWrites | undefined;
}

/**
 * Adds the tables that the leader of the entry's term has staged under `id`. They lie in the range.
 */
export interface IngestEntry extends KeyRange {
  readonly type: "ingest";
  readonly version: number;
  readonly id: number;
}

export type RegionEntry =
  | BackupMarkEntry
  | IngestEntry
  | MergeEntry
  | RawEntry
  | WriteEntry
  | SplitEntry
  | FlashbackEntry
  | GapTimestampEntry
  | { readonly type: "forget_writes"; readonly untilUs: number };

const RAW = 1;
const SPLIT = 2;
const WRITE = 3;
const FLASHBACK = 4;
const MERGE = 5;
const INGEST = 6;
const WRITE_WITH_GAPS = 8;
const GAP_TIMESTAMP = 9;
const BACKUP_MARK = 12;
const RECORDED_RAW = 10;
const FORGET_WRITES = 11;

const isRaw = (data: Uint8Array): boolean => data[0] === RAW || data[0] === RECORDED_RAW;
const isWrite = (data: Uint8Array): boolean => data[0] === WRITE || data[0] === WRITE_WITH_GAPS;

/** Undefined for an empty entry, a malformed one, and writes, which are not decoded. */
export function tupleEntryIn(data: Uint8Array, wire: Wire): RegionEntry | undefined {
  if (data.length === 0 || isRaw(data) || isWrite(data)) return undefined;
  const read = wire.decodeWith(data, readTupleEntry);
  return read.ok ? read.value : undefined;
}

export function encodeEntry(entry: RegionEntry, wire: Wire): Uint8Array {
  if (entry.type === "raw") return encodeRaw(entry);
  if (entry.type === "write") return encodeWrite(entry);
  if (entry.type === "flashback") return wire.encode([FLASHBACK, entry.version, entry.startTs]);
  if (entry.type === "gap_timestamp") return wire.encode([GAP_TIMESTAMP, entry.index, entry.ts]);
  if (entry.type === "forget_writes") return wire.encode([FORGET_WRITES, entry.untilUs]);
  if (entry.type === "backup_mark") {
    const { version, id, ts, baseId, logFrom = null } = entry;
    return wire.encode([BACKUP_MARK, version, id, ts, baseId, logFrom]);
  }
  if (entry.type === "ingest") {
    return wire.encode([INGEST, entry.version, entry.id, entry.start, entry.end]);
  }
  if (entry.type === "merge") {
    const { step, version, confVer, other } = entry;
    const last = withWritesField([Region.encode(other)], entry.appliedWrites);
    return wire.encode([MERGE, MERGE_STEPS.indexOf(step), version, confVer, ...last]);
  }
  const children = entry.children.map((child) => [child.key, child.region, child.peers]);
  return wire.encode([SPLIT, entry.version, entry.confVer, children]);
}

function encodeRaw({ version, nowSeconds, commands, recorded }: RawEntry): Uint8Array {
  const head = [version, nowSeconds];
  if (recorded !== undefined) {
    head.push(recorded.length);
    for (const { first, count, attempt, lost } of recorded) {
      head.push(first, count, attempt.slot, attempt.timeUs, lost.length);
      for (const { slot, timeUs } of lost) head.push(slot, timeUs);
    }
  }
  const sizes = measureCommands(commands);
  const headSize = head.reduce((sum, value) => sum + varintSize(value), 1);
  const data = new Uint8Array(headSize + commandsSize(sizes));
  data[0] = recorded === undefined ? RAW : RECORDED_RAW;
  let at = 1;
  for (const value of head) at = writeVarint(value, data, at);
  writeCommands(commands, sizes, data, at);
  return data;
}

function encodeWrite({ version, operations, hasGaps }: WriteEntry): Uint8Array {
  const commands = operations.map(commandOf);
  const sizes = measureCommands(commands);
  const data = new Uint8Array(1 + varintSize(version) + commandsSize(sizes));
  data[0] = hasGaps === true ? WRITE_WITH_GAPS : WRITE;
  writeCommands(commands, sizes, data, writeVarint(version, data, 1));
  return data;
}

/** A literal, because a spread that adds a field gives each object a hidden class of its own. */
const commandOf = (operation: KvOperation): RawCommand =>
  operation.type === "put"
    ? { type: "put", cf: operation.cf, key: operation.key, value: operation.value, expiresAt: 0 }
    : operation;

function operationOf(command: RawCommand): KvOperation {
  if (command.type === "compare_and_swap") malformed("write: has a compare-and-swap");
  if (command.type === "put" && command.expiresAt !== 0) malformed("write: has a raw expiry");
  return command;
}

/** A checksum does not show that a peer has sent well-formed data, so this checks every field. */
export function readEntry(data: Uint8Array, wire: Wire): Decoded<RegionEntry> {
  if (isRaw(data)) return readChecked(data, readRaw);
  if (isWrite(data)) return readChecked(data, readWrite);
  return wire.decodeWith(data, readTupleEntry);
}

/** For data that is known to be well formed. */
export function decodeEntry(data: Uint8Array, wire: Wire): RegionEntry {
  const read = readEntry(data, wire);
  assert(read.ok, "a region entry is well formed");
  return read.value;
}

function readTupleEntry(value: unknown): RegionEntry {
  const kind: unknown = Array.isArray(value) ? value[0] : undefined;
  if (kind === MERGE) return readMerge(value as readonly unknown[]);
  if (kind === INGEST) {
    const [, version, id, start, end] = expectTuple(value, 5, "ingest");
    return {
      type: "ingest",
      version: expectCount(version, "version"),
      id: expectCount(id, "ingestion id"),
      start: expectKeyText(start, "start"),
      end: expectKeyText(end, "end"),
    };
  }
  if (kind === FLASHBACK) {
    const [, version, startTs] = expectTuple(value, 3, "flashback");
    return {
      type: "flashback",
      version: expectCount(version, "version"),
      startTs: expectTimestamp(startTs, "start"),
    };
  }
  if (kind === GAP_TIMESTAMP) {
    const [, index, ts] = expectTuple(value, 3, "gap timestamp");
    return {
      type: "gap_timestamp",
      index: expectCount(index, "index"),
      ts: expectTimestamp(ts, "timestamp"),
    };
  }
  if (kind === FORGET_WRITES) {
    const [, untilUs] = expectTuple(value, 2, "forget writes");
    return { type: "forget_writes", untilUs: expectCount(untilUs, "time") };
  }
  if (kind === BACKUP_MARK) {
    const [, version, id, ts, baseId, logFrom] = expectTuple(value, 6, "backup mark");
    return {
      type: "backup_mark",
      version: expectCount(version, "version"),
      id: expectTimestamp(id, "mark"),
      ts: expectTimestamp(ts, "timestamp"),
      baseId: expectTimestamp(baseId, "mark of the base"),
      logFrom: logFrom === null ? undefined : expectTimestamp(logFrom, "end of the log"),
    };
  }
  if (kind !== SPLIT) return malformed("entry: unknown kind");
  const [, version, confVer, children] = expectTuple(value, 4, "split");
  return {
    type: "split",
    version: expectCount(version, "version"),
    confVer: expectCount(confVer, "conf_ver"),
    children: expectList(children, readSplitChild, "children"),
  };
}

function readSplitChild(value: unknown): SplitChild {
  const [key, region, peers] = expectTuple(value, 3, "child");
  return {
    key: expectKeyText(key, "split key"),
    region: expectCount(region, "region"),
    peers: expectList(peers, expectCount, "peers"),
  };
}

function readMerge(tuple: readonly unknown[]): MergeEntry {
  const length = tuple.length === 6 ? 6 : 5;
  const [, position, version, confVer, bytes, writes] = expectTuple(tuple, length, "merge");
  const other = Region.decode(expectBytes(bytes, "other region"));
  if (!other.ok || !isWellFormed(other.value)) return malformed("other region: not a region");
  return {
    type: "merge",
    step: MERGE_STEPS[expectCount(position, "step")] ?? malformed("step: unknown"),
    version: expectCount(version, "version"),
    confVer: expectCount(confVer, "conf_ver"),
    other: other.value,
    ...(length === 6 ? { appliedWrites: readAppliedWrites(writes) } : {}),
  };
}

function readWrite(data: Uint8Array): WriteEntry {
  const head = createReader(data);
  head.at = 1;
  const version = safeUint64(head);
  if (head.failure !== undefined) malformed("write: no version");
  const operations = readCommands(data, head.at).map(operationOf);
  if (data[0] === WRITE) return { type: "write", version, operations };
  return { type: "write", version, operations, hasGaps: true };
}

function readRaw(data: Uint8Array): RawEntry {
  const head = createReader(data);
  head.at = 1;
  const version = safeUint64(head);
  const nowSeconds = safeUint64(head);
  if (head.failure !== undefined) malformed("raw write: no version and time");
  if (data[0] === RAW)
    return { type: "raw", version, nowSeconds, commands: readCommands(data, head.at) };
  const recorded = readRecorded(() => {
    const value = safeUint64(head);
    return head.failure === undefined ? value : malformed("raw write: incomplete calls");
  });
  const commands = readCommands(data, head.at);
  let end = 0;
  for (const { first, count } of recorded) {
    if (first < end || count === 0 || first + count > commands.length)
      malformed("raw write: a call does not fit the commands");
    end = first + count;
  }
  return { type: "raw", version, nowSeconds, commands, recorded };
}

function readRecorded(next: () => number): readonly RecordedWrite[] {
  const recorded: RecordedWrite[] = [];
  for (let calls = next(); calls > 0; calls--) {
    const lost: WriteAttempt[] = [];
    recorded.push({
      first: next(),
      count: next(),
      attempt: { slot: next(), timeUs: next() },
      lost,
    });
    for (let left = next(); left > 0; left--) lost.push({ slot: next(), timeUs: next() });
  }
  return recorded;
}

export interface MemberContext {
  readonly confVer: number;
  /** Only ids and stores matter; roles follow from the configuration. */
  readonly peers: readonly Peer[];
}

export const encodeMemberContext = (context: MemberContext, wire: Wire): Uint8Array =>
  wire.encode([context.confVer, context.peers.map((peer) => [peer.id, peer.storeId])]);

/** The peers in a context. Raft's own proposals, such as leaving a joint state, have none. */
export const readContextPeers = (context: Uint8Array, wire: Wire): Decoded<readonly Peer[]> =>
  context.length === 0
    ? { ok: true, value: [] }
    : wire.decodeWith(context, (value) =>
        expectList(expectTuple(value, 2, "context")[1], readPeer, "peers"),
      );

function readPeer(value: unknown): Peer {
  const [id, storeId] = expectTuple(value, 2, "peer");
  return Peer.make({ id: expectCount(id, "peer"), storeId: expectCount(storeId, "store") });
}
