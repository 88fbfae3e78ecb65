/**
 * The state that a manifest records, and the version edits that change it.
 *
 * An edit is msgpack, in one frame of the manifest:
 *
 * ```
 * edit     [batch, next number, [[level, table], …], [[family, level, number], …],
 *           [apply state, …], [region, …], [region, …], [region, …], [[family, level, key], …],
 *           [staged, …]?, [table number, …]?, [bytes, …]?, verification?]
 *          batch: of the log, that must be durable. Then: tables added (of level 0 newest first)
 *          and removed; apply states set and forgotten; regions quarantined and repaired; pointers.
 *          The last four fields replace the staged tables, unreadable tables, deferred writes and
 *          `verification.ts`. One that does not change is nil, or absent at the end.
 * apply state     [region, applied, term of it, meta]
 * staged          [region, term, id, [table, …]]
 * ```
 *
 * Tables are tuples of `table-codec.ts`.
 */
import { idKey } from "../../../base/big-endian.ts";
import { keyToBytes } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { LogIndex, RegionId, Term } from "../../../base/ids.ts";
import * as tree from "../../../base/tree.ts";
import type { Tree } from "../../../base/tree.ts";
import {
  expectBytes,
  expectCount,
  expectKey,
  expectList,
  expectTuple,
  malformed,
} from "../../../base/wire.ts";
import type { Decoded, Wire } from "../../../base/wire.ts";
import { familyNumber } from "../../family.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import type { ColumnFamily } from "../../types.ts";
import { readFamily, readTable, tableToTuple } from "../../table-codec.ts";
import type { ApplyState, StagedTables, Version } from "../types.ts";
import { LEVELS, allTables, versionOf, withTables } from "../version.ts";
import type { Leaving, Placed } from "../version.ts";
import {
  NO_VERIFICATION,
  readVerification,
  type Verification,
  verificationToTuple,
} from "./verification.ts";

/** The state that results from replaying a manifest. */
export interface Facts {
  readonly version: Version;
  /** The apply states, by `idKey` of the region. */
  readonly applyStates: Tree<ApplyState>;
  /** Replicas whose data may be incomplete, even if every table can be read. */
  readonly quarantined: ReadonlySet<RegionId>;
  /** Tables of which a read has failed. A start verifies them. */
  readonly unreadable: readonly number[];
  /** See the input `freeze`. */
  readonly deferred: readonly Uint8Array[];
  readonly staged: readonly StagedTables[];
  readonly verification: Verification;
  /** For each family and level, the key at which its next compaction starts to search. */
  readonly pointers: Pointers;
  /** Greater than every table number in use. */
  readonly nextNumber: number;
  /** The sequence number of the log batch that must be durable for this state to be valid. */
  readonly batch: number;
}

export type Pointers = { readonly [F in ColumnFamily]: readonly Key[] };

/** A compaction pointer, as in LevelDB: the key at which the level's next compaction starts. */
export interface Pointer {
  readonly cf: ColumnFamily;
  readonly level: number;
  readonly key: Key;
}

/** A version edit. It becomes durable atomically. */
export interface ManifestEdit {
  readonly batch: number;
  readonly nextNumber: number;
  readonly added: readonly Placed[];
  readonly removed: readonly Leaving[];
  readonly applyStates: readonly ApplyState[];
  readonly forgotten: readonly RegionId[];
  readonly quarantined: readonly RegionId[];
  readonly repaired: readonly RegionId[];
  readonly pointers: readonly Pointer[];
  /** All staged tables, if they change. */
  readonly staged?: readonly StagedTables[];
  /**
   * Like `staged`, each of the next three fields is present only if it changes, and then replaces
   * the old value.
   */
  readonly unreadable?: readonly number[];
  readonly deferred?: readonly Uint8Array[];
  readonly verification?: Verification;
}

export const NO_NUMBERS: readonly number[] = Object.freeze([]);

export function noFacts(): Facts {
  const none: readonly Key[] = Array.from({ length: LEVELS }, () => "" as Key);
  return {
    version: versionOf({}),
    applyStates: tree.empty(),
    quarantined: new Set(),
    unreadable: NO_NUMBERS,
    deferred: [],
    verification: NO_VERIFICATION,
    staged: [],
    pointers: { default: none, lock: none, write: none },
    nextNumber: 1,
    batch: 0,
  };
}

/** The state after `edit`, or an error message if the edit does not apply. */
export function applyEdit(facts: Facts, edit: ManifestEdit): Facts | string {
  const version = withTables(facts.version, edit.removed, edit.added);
  if (typeof version === "string") return version;
  const applyStates = tree.edit(facts.applyStates);
  for (const applyState of edit.applyStates) applyStates.set(idKey(applyState.region), applyState);
  for (const region of edit.forgotten) applyStates.remove(idKey(region));
  const quarantined = new Set([...facts.quarantined, ...edit.quarantined]);
  for (const region of edit.repaired) quarantined.delete(region);
  let { pointers } = facts;
  for (const { cf, level, key } of edit.pointers) {
    pointers = { ...pointers, [cf]: pointers[cf].map((old, i) => (i === level ? key : old)) };
  }
  return {
    version,
    applyStates: applyStates.done(),
    quarantined,
    unreadable: edit.unreadable ?? facts.unreadable,
    deferred: edit.deferred ?? facts.deferred,
    verification: edit.verification ?? facts.verification,
    staged: edit.staged ?? facts.staged,
    pointers,
    nextNumber: Math.max(facts.nextNumber, edit.nextNumber),
    batch: Math.max(facts.batch, edit.batch),
  };
}

/** The edit that builds this state from an empty one. */
export function editOf(facts: Facts): ManifestEdit {
  return {
    batch: facts.batch,
    nextNumber: facts.nextNumber,
    added: [...allTables(facts.version)],
    removed: [],
    applyStates: [...tree.entries(facts.applyStates)].map(([, applyState]) => applyState),
    forgotten: [],
    quarantined: [...facts.quarantined].sort((a, b) => a - b),
    repaired: [],
    pointers: COLUMN_FAMILIES.flatMap((cf) =>
      facts.pointers[cf].flatMap((key, level) => (key === "" ? [] : [{ cf, level, key }])),
    ),
    ...(facts.staged.length > 0 && { staged: facts.staged }),
    ...(facts.unreadable.length > 0 && { unreadable: facts.unreadable }),
    ...(facts.deferred.length > 0 && { deferred: facts.deferred }),
    ...(facts.verification !== NO_VERIFICATION && { verification: facts.verification }),
  };
}

export function encodeEdit(edit: ManifestEdit, wire: Wire): Uint8Array {
  const lists = [
    edit.staged?.map(stagedToTuple),
    edit.unreadable,
    edit.deferred,
    edit.verification && verificationToTuple(edit.verification),
  ];
  return wire.encode([
    edit.batch,
    edit.nextNumber,
    edit.added.map(({ level, table }) => [level, tableToTuple(table)]),
    edit.removed.map(({ cf, level, number }) => [familyNumber(cf), level, number]),
    edit.applyStates.map((applyState) => [
      applyState.region,
      applyState.applied,
      applyState.appliedTerm,
      applyState.meta,
    ]),
    edit.forgotten,
    edit.quarantined,
    edit.repaired,
    edit.pointers.map(({ cf, level, key }) => [familyNumber(cf), level, keyToBytes(key)]),
    ...lists.slice(0, lists.findLastIndex((list) => list !== undefined) + 1),
  ]);
}

const stagedToTuple = ({ region, term, id, tables }: StagedTables): readonly unknown[] => [
  region,
  term,
  id,
  tables.map(tableToTuple),
];

/** Decodes an edit. Borrows `payload`. */
export const decodeEdit = (payload: Uint8Array, wire: Wire): Decoded<ManifestEdit> =>
  wire.decodeWith(payload, readEdit);

function readEdit(value: unknown): ManifestEdit {
  const length = Array.isArray(value) ? Math.min(Math.max(value.length, 9), 13) : 9;
  const tuple = expectTuple(value, length, "edit");
  const has = (field: number): boolean => (tuple[field] ?? undefined) !== undefined;
  return {
    batch: expectCount(tuple[0], "batch"),
    nextNumber: expectCount(tuple[1], "next number"),
    added: expectList(tuple[2], readPlaced, "added"),
    removed: expectList(tuple[3], readLeaving, "removed"),
    applyStates: expectList(tuple[4], readApplyState, "marks"),
    forgotten: expectList(tuple[5], readRegion, "forgotten"),
    quarantined: expectList(tuple[6], readRegion, "quarantined"),
    repaired: expectList(tuple[7], readRegion, "repaired"),
    pointers: expectList(tuple[8], readPointer, "pointers"),
    ...(has(9) && { staged: expectList(tuple[9], readStaged, "staged") }),
    ...(has(10) && { unreadable: expectList(tuple[10], readNumber, "unreadable") }),
    ...(has(11) && { deferred: expectList(tuple[11], readDeferred, "deferred") }),
    ...(has(12) && { verification: readVerification(tuple[12]) }),
  };
}

function readStaged(value: unknown): StagedTables {
  const [region, term, id, tables] = expectTuple(value, 4, "staged tables");
  return {
    region: readRegion(region),
    term: expectCount(term, "term") as Term,
    id: expectCount(id, "ingestion id"),
    tables: expectList(tables, readTable, "tables"),
  };
}

function readPlaced(value: unknown): Placed {
  const [level, table] = expectTuple(value, 2, "added table");
  return { level: readLevel(level), table: readTable(table) };
}

function readLeaving(value: unknown): Leaving {
  const [cf, level, number] = expectTuple(value, 3, "removed table");
  return { cf: readFamily(cf), level: readLevel(level), number: expectCount(number, "number") };
}

function readApplyState(value: unknown): ApplyState {
  const [region, applied, term, meta] = expectTuple(value, 4, "mark");
  return {
    region: readRegion(region),
    applied: expectCount(applied, "applied") as LogIndex,
    appliedTerm: expectCount(term, "applied term") as Term,
    // Copied, because a decoded view would keep the whole manifest in memory.
    meta: expectBytes(meta, "meta").slice(),
  };
}

function readPointer(value: unknown): Pointer {
  const [cf, level, key] = expectTuple(value, 3, "pointer");
  return { cf: readFamily(cf), level: readLevel(level), key: expectKey(key, "pointer") };
}

const readDeferred = (value: unknown): Uint8Array => expectBytes(value, "deferred write").slice();

const readNumber = (value: unknown): number => expectCount(value, "table number");

const readRegion = (value: unknown): RegionId => expectCount(value, "region") as RegionId;

const readLevel = (value: unknown): number => {
  const level = expectCount(value, "level");
  return level < LEVELS ? level : malformed("level: too deep");
};
