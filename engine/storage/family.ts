/** The numbers of the column families in files and log entries. */
import type { ColumnFamily } from "./types.ts";

/** A family's number is its index. DO NOT CHANGE: it is part of several formats. */
const NUMBERED: readonly ColumnFamily[] = ["default", "lock", "write"];

export const familyNumber = (cf: ColumnFamily): number => NUMBERED.indexOf(cf);

/** Undefined if no family has the number. */
export const familyOf = (number: number): ColumnFamily | undefined => NUMBERED[number];
