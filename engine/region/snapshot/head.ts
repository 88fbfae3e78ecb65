/**
 * What a region snapshot travels in: a head, and the bytes of its tables as they lie on the disk.
 *
 *   piece 0          [descriptor (metapb.Region bytes), snapshot metadata, [table, …],
 *                     safe point | nil, merge state?, applied writes?]
 *   safe point       a timestamp, or [timestamp, [[keyspace id, timestamp], …]]
 *   every other one  bytes of one table; the tables follow one another in the order of the head
 *
 * A table is the tuple of `storage/table-codec.ts`; its number means nothing here. The
 * head of a snapshot that lies in the log (`restore`) is the same, its tables being named by the
 * record.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import type { Wire } from "../../base/wire.ts";
import {
  expectBytes,
  expectList,
  expectOptional,
  expectTuple,
  malformed,
  expectCount,
  expectTimestamp,
} from "../../base/wire.ts";
import { Region } from "../../protocol/gen/metapb.ts";
import { MAX_REQUEST_FIELDS } from "../../protocol/reader.ts";
import { snapshotMetadataFromTuple, snapshotMetadataToTuple } from "../../raft/codec.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import { readTable, tableToTuple } from "../../storage/table-codec.ts";
import { liesWithin } from "../../storage/lsm/version.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import { mergeFields, type MergeState, readMergeState } from "../merge-state.ts";
import type { KeyspaceSafePoints } from "../../base/keyspace.ts";
import { type AppliedWrites, readAppliedWrites, withWritesField } from "../applied-writes.ts";

export interface SnapshotHead {
  readonly region: Region;
  readonly metadata: SnapshotMetadata;
  readonly tables: readonly TableMeta[];
  /**
   * Nothing at or above it is missing from the tables; undefined where their maker did not know
   * how far versions had been collected.
   */
  readonly safePoint: Timestamp | undefined;
  readonly keyspaceSafePoints?: KeyspaceSafePoints;
  readonly merge?: MergeState | undefined;
  readonly appliedWrites?: AppliedWrites | undefined;
}

export const encodeHead = (head: SnapshotHead, wire: Wire): Uint8Array =>
  wire.encode([
    Region.encode(head.region),
    snapshotMetadataToTuple(head.metadata),
    head.tables.map(tableToTuple),
    safePointsField(head),
    ...withWritesField(mergeFields(head.merge), head.appliedWrites),
  ]);

/** Undefined where the bytes are no head. */
export function decodeHead(bytes: Uint8Array, wire: Wire): SnapshotHead | undefined {
  const decoded = wire.decodeWith(bytes, headFrom);
  return decoded.ok ? decoded.value : undefined;
}

function headFrom(value: unknown): SnapshotHead {
  const length = Array.isArray(value) ? Math.min(6, Math.max(4, value.length)) : 4;
  const tuple = expectTuple(value, length, "snapshot header");
  const region = Region.decode(expectBytes(tuple[0], "descriptor"), MAX_REQUEST_FIELDS);
  if (!region.ok) return malformed("descriptor: not a region");
  const metadata = snapshotMetadataFromTuple(tuple[1]) ?? malformed("metadata: malformed");
  return {
    region: region.value,
    metadata,
    tables: expectList(tuple[2], readTable, "tables"),
    ...readSafePoints(tuple[3]),
    ...(length > 4 ? { merge: readMergeState(tuple[4] ?? undefined) } : {}),
    ...(length > 5 ? { appliedWrites: readAppliedWrites(tuple[5]) } : {}),
  };
}

const safePointsField = ({ safePoint, keyspaceSafePoints: keyspaces }: SnapshotHead): unknown =>
  safePoint === undefined || keyspaces === undefined || keyspaces.size === 0
    ? safePoint
    : [safePoint, [...keyspaces]];

function readSafePoints(value: unknown): Pick<SnapshotHead, "safePoint" | "keyspaceSafePoints"> {
  if (!Array.isArray(value))
    return { safePoint: expectOptional(value, expectTimestamp, "safe point") };
  const [unified, keyspaces] = expectTuple(value, 2, "safe points");
  return {
    safePoint: expectTimestamp(unified, "safe point"),
    keyspaceSafePoints: new Map(expectList(keyspaces, readKeyspacePoint, "keyspaces")),
  };
}

function readKeyspacePoint(value: unknown): [number, Timestamp] {
  const [id, safePoint] = expectTuple(value, 2, "keyspace");
  return [expectCount(id, "keyspace id"), expectTimestamp(safePoint, "safe point")];
}

/**
 * Whether the tables hold nothing but the region's range. They do not where it was split after they
 * had been ordered: the descriptor is of the moment in which their making began.
 */
export const holdsOwnRange = ({ region, tables }: SnapshotHead): boolean =>
  tables.every((table) => liesWithin(table, { start: region.startKey, end: region.endKey }));
