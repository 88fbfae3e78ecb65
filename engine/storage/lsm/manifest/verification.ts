/**
 * What the manifest records of the background verification of tables.
 *
 * ```
 * verification  [began at, bytes, next, end, [damage, …]]
 * damage        [table, offset, family, start, end, is unreadable, detail]
 * ```
 */
import { keyToBytes } from "../../../base/bytes.ts";
import {
  expectBoolean,
  expectCount,
  expectKey,
  expectList,
  expectTuple,
  malformed,
} from "../../../base/wire.ts";
import { familyNumber } from "../../family.ts";
import { tableFile } from "../../table/file.ts";
import type { TableDamage } from "../../table/types.ts";
import { readFamily } from "../../table-codec.ts";

export interface Verification {
  /** The Unix time at which the current pass began, and the size of all tables then. */
  readonly beganAtMs: number;
  readonly bytes: number;
  /** The numbers of the tables yet to read are in [next, end). `end` is 0 before any pass. */
  readonly next: number;
  readonly end: number;
  /** Latent damage: no request has needed these blocks, so their replicas still serve. */
  readonly damage: readonly TableDamage[];
}

export const NO_VERIFICATION: Verification = {
  beganAtMs: 0,
  bytes: 0,
  next: 0,
  end: 0,
  damage: [],
};

export const verificationToTuple = ({
  beganAtMs,
  bytes,
  next,
  end,
  damage,
}: Verification): readonly unknown[] => [beganAtMs, bytes, next, end, damage.map(damageToTuple)];

const damageToTuple = (damage: TableDamage): readonly unknown[] => [
  damage.table,
  damage.offset,
  familyNumber(damage.cf),
  keyToBytes(damage.start),
  keyToBytes(damage.end),
  damage.reason === "unreadable",
  damage.detail,
];

export function readVerification(value: unknown): Verification {
  const [beganAtMs, bytes, next, end, damage] = expectTuple(value, 5, "verification");
  return {
    beganAtMs: expectCount(beganAtMs, "start of the pass"),
    bytes: expectCount(bytes, "size of the pass"),
    next: expectCount(next, "next table"),
    end: expectCount(end, "end of the pass"),
    damage: expectList(damage, readDamage, "damage"),
  };
}

function readDamage(value: unknown): TableDamage {
  const [number, offset, cf, start, end, isUnreadable, detail] = expectTuple(value, 7, "damage");
  const table = expectCount(number, "table number");
  return {
    table,
    file: tableFile(table),
    offset: expectCount(offset, "offset"),
    cf: readFamily(cf),
    start: expectKey(start, "start"),
    end: expectKey(end, "end"),
    reason: expectBoolean(isUnreadable, "reason") ? "unreadable" : "corrupt",
    detail: typeof detail === "string" ? detail : malformed("detail: not a string"),
  };
}
