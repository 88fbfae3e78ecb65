/**
 * Ingestion while older nodes exist. Level 1 has none. Level 2 lacks uploads and the entries and
 * messages for tables, so it writes every batch through the Raft log.
 */
import { allows } from "../../base/features.ts";
import type { ImportTurn } from "./turn.ts";

export const ingestionProblem = ({ level }: ImportTurn): string | undefined =>
  allows(level, "ingestion") ? undefined : "ingestion needs feature level 2: upgrade all nodes";

export const isLimitedToLog = ({ level }: ImportTurn): boolean => !allows(level, "table_ingestion");

/**
 * An older leader sends no tables after their entry, so a follower that waited for them could block
 * its region. It appends the entry, and is quarantined when it cannot apply it.
 */
export const appendsWithoutTables = ({ level }: ImportTurn): boolean =>
  !allows(level, "required_tables");
