/**
 * Keeps raw writes off transactional data, and the range deletions of transactions off raw data
 * (docs/design/transactions.md#raw-keys-beside-transactional-ones).
 *
 * The leader checks a write in the step that proposes it, against its data and against the entries
 * that it has not applied yet. Whatever it proposes later is applied later, and so is safe.
 */
import { inRange, type Key, keyAfter, keyToBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { nextIndex, type Ticket } from "../../base/ids.ts";
import { decodeMemcomparable } from "../../base/memcomparable.ts";
import { isEmptyRange } from "../../base/range.ts";
import { isRecordKey } from "../../mvcc/keys.ts";
import { SHORT_VALUE_BYTES } from "../../mvcc/record/fields.ts";
import { slice } from "../../raft/log.ts";
import type { RawCommand } from "../../raw/command.ts";
import { isRawOnly, sharesFamilies } from "../../raw/keys.ts";
import { holdsTransactional, isReserved, isTransactional } from "../../raw/ownership.ts";
import { readEntry } from "../../region/command.ts";
import { type RegionError, readIndexNotReady, regionErrorReply } from "../../region/errors.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import type { ReadResult, ReadView } from "../../storage/table/cache.ts";
import { COLUMN_FAMILIES, type ColumnFamily, type KvOperation } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { withRawTables } from "../reads/raw-key-search.ts";
import type { SchedulerTurn } from "./turn.ts";
import { DeleteRangeResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";

/** Why a write is refused; or an error after which its client repeats it. */
export type Objection = string | RegionError;

const RESERVED_KEY =
  "the key belongs to the stored form of transactional data, which raw calls cannot change: use another key";
/** No client sees this objection: the store deletes the raw keys of the range one by one. */
export const MIXED_RANGE = "the range holds transactional data";
const HAS_RAW_DATA =
  "the range holds raw keys, which this call cannot delete: narrow the range, or delete the raw keys first";
export const CHECKING = "checking the range for keys of the other kind";
/** After this many long values of transactions, a search judges further ones by their form. */
const MAX_LOOKUPS = 1024;

export function objectionToRaw(
  turn: SchedulerTurn,
  replica: Replica,
  commands: readonly RawCommand[],
): Objection | undefined {
  if (!commands.some(mayMeetRecords) || !sharesFamilies(turn.regionConfig.raw)) return undefined;
  const doubtful = commands.filter(mayMeetRecords);
  const read = readFor(turn, replica, doubtful, (tables) => {
    const view = stackView(turn.data.current(), tables);
    return doubtful.find((command) => meetsRecords(view, command));
  });
  if (read.type !== "value") return undecided(replica);
  if (read.value !== undefined)
    return read.value.type === "delete_range" ? MIXED_RANGE : RESERVED_KEY;
  const meets = (cf: ColumnFamily, key: Key): boolean =>
    doubtful.some((one) => one.cf === cf && covers(one, key));
  return mayBeWriting(turn, replica, "write", meets) ? undecided(replica) : undefined;
}

/**
 * For the operations of a range deletion, which share one range. If a running `write` is named, it
 * becomes the waiter for missing blocks.
 */
export function objectionToDeletion(
  turn: SchedulerTurn,
  replica: Replica,
  [range]: readonly KvOperation[],
  write?: Ticket,
): Objection | undefined {
  const { raw } = turn.regionConfig;
  if (range?.type !== "delete_range" || raw.apiV2 === true) return undefined;
  const stack = turn.data.current();
  const bounds = { lower: range.start, upper: range.end };
  const holdsRaw = (tables: ReadView): boolean => {
    const view = stackView(stack, tables);
    let lookups = 0;
    const isLongValue = (key: Key, value: Uint8Array): boolean =>
      value.length > SHORT_VALUE_BYTES &&
      (++lookups > MAX_LOOKUPS || isTransactional(view, "default", key, value));
    return COLUMN_FAMILIES.some((cf) => {
      const cursor = stackView(withRawTables(stack, cf, range), tables).cursor(cf, bounds);
      for (cursor.seek(range.start); cursor.valid; cursor.next()) {
        // A damaged record is no raw pair, and a deletion is the way to remove it.
        const { key, value } = cursor;
        const isOwn = isRecordKey(cf, key) && !isRawOnly(raw);
        if (isOwn && (cf !== "default" || isLongValue(key, value))) continue;
        // An attempt that lacks a block goes on, to request the others too.
        if (view.get(cf, key) !== undefined && !tables.reads.hasMissed) return true;
      }
      return false;
    });
  };
  const read =
    write === undefined
      ? readFor(turn, replica, [range], holdsRaw)
      : tryRead(turn, "write", write, holdsRaw, { cause: "request", isSmall: false });
  if (read.type !== "value") return undecided(replica);
  if (read.value) return HAS_RAW_DATA;
  const meets = (_: ColumnFamily, key: Key): boolean => inRange(key, range.start, range.end);
  const staged = turn.staged.writes?.get(regionId(replica)) ?? [];
  const isStaged = staged.some(({ commands }) => putsAny(commands, meets));
  return isStaged || mayBeWriting(turn, replica, "raw", meets) ? undecided(replica) : undefined;
}

/**
 * `objectionToDeletion` as the reply to a `KvDeleteRange`. It is `pending` while the write `ticket`
 * waits for the disk.
 */
export function refusalOfDeletion(
  turn: SchedulerTurn,
  replica: Replica,
  ticket: Ticket,
  operations: readonly KvOperation[],
): TikvReply | "pending" | undefined {
  const method = "KvDeleteRange";
  const error = objectionToDeletion(turn, replica, operations, ticket);
  if (isWaiting(turn, "write", ticket)) return "pending";
  if (typeof error === "string") return { method, response: DeleteRangeResponse.make({ error }) };
  return error && regionErrorReply(method, error);
}

/** All of TiKV's clients repeat a call after this error, and soon. */
export const undecided = ({ region }: Replica): RegionError =>
  readIndexNotReady(region.id, CHECKING);

/**
 * The waiter is named after the changes, so the call's repetition finds the blocks that it has
 * requested. A waiter of the whole region would lose them whenever another call's check succeeds.
 */
function readFor<T>(
  turn: SchedulerTurn,
  replica: Replica,
  changes: readonly (RawCommand | KvOperation)[],
  read: (tables: ReadView) => T,
): ReadResult<T> {
  const names = changes.map(
    (one) => `${one.cf} ${one.type === "delete_range" ? `${one.start} ${one.end}` : one.key}`,
  );
  const name = keyToBytes(`${regionId(replica)} ${names.join()}` as Key);
  return tryRead(turn, "other_kind", crc32(name), read, { cause: "request", isSmall: false });
}

function mayMeetRecords(command: RawCommand): boolean {
  if (command.type === "delete_range") return !isEmptyRange(command);
  const { cf, key } = command;
  return cf === "write" ? decodeMemcomparable(key).ok : isRecordKey(cf, key);
}

function meetsRecords(view: KvView, command: RawCommand): boolean {
  const { cf } = command;
  if (command.type === "delete_range") return holdsTransactional(view, cf, command);
  const { key } = command;
  if (command.type !== "delete" || cf === "default") return isReserved(view, cf, key);
  return holdsTransactional(view, cf, { start: key, end: keyAfter(key) });
}

const covers = (command: RawCommand, key: Key): boolean =>
  command.type === "delete_range" ? inRange(key, command.start, command.end) : command.key === key;

type Meets = (cf: ColumnFamily, key: Key) => boolean;

const putsAny = (changes: readonly (RawCommand | KvOperation)[], meets: Meets): boolean =>
  changes.some(
    (one) => (one.type === "put" || one.type === "compare_and_swap") && meets(one.cf, one.key),
  );

/** Whether an entry of `type`, or an ingestion, that is not applied yet may put such a key. */
function mayBeWriting(
  turn: SchedulerTurn,
  { raft, applied }: Replica,
  type: "raw" | "write",
  meets: Meets,
): boolean {
  return slice(raft.log, nextIndex(applied), raft.log.last).some((entry) => {
    if (entry.type !== "normal" || entry.data.length === 0) return false;
    const read = readEntry(entry.data, turn.wire);
    if (!read.ok || read.value.type === "ingest") return true;
    const { value } = read;
    if (value.type === "raw") return type === "raw" && putsAny(value.commands, meets);
    return value.type === "write" && type === "write" && putsAny(value.operations, meets);
  });
}
