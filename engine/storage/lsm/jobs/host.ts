/** The code that a job gets from its host. The tree itself knows nothing of the values. */
import type { Summarizer } from "../../table/writer.ts";
import type { ColumnFamily } from "../../types.ts";
import type { GarbageFilter } from "../compaction/filter.ts";

export interface JobHost {
  /** Without this filter, compactions keep all versions. */
  readonly garbage?: GarbageFilter;
  /** Called for each table. Without it, tables get no summary. */
  readonly summarizer?: (cf: ColumnFamily) => Summarizer;
}
