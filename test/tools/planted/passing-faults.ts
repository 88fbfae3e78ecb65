/** Planted bugs in the handling of unreadable data. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "Rutile 0.8.0", tier: 1, scenarios: ["bad-reads"] });

export const PASSING_FAULT_BUGS: readonly PlantedBug[] = [
  bug("PF1", "a brief read error quarantines for good", {
    file: "engine/region/quarantine.ts",
    find: '"table" in damage ? damage : damage.cause',
    replace: '"table" in damage ? undefined : damage.cause',
  }),
  bug("PF2", "a compaction leaves out what it cannot read", {
    scenarios: ["mvcc-storage"],
    file: "engine/storage/lsm/jobs/input.ts",
    find: "!coverAll(this.hidden, damage)",
    replace: "damage.offset < 0",
  }),
  bug("PF3", "a start truncates a log that it has misread", {
    file: "engine/storage/confirmation.ts",
    find: "return isSame ? undefined",
    replace: "return isSame || at >= 0 ? undefined",
  }),
  bug("PF4", "unsafe recovery destroys a damaged survivor", {
    scenarios: ["unsafe-recovery"],
    file: "engine/store/recovery/damaged-sources.ts",
    find: "  turn.emptyRanges = NO_EMPTY_RANGES;",
    replace:
      '  for (const range of own)\n    turn.data.perform({ type: "delete_range", cf: "default", ...range });\n  turn.emptyRanges = NO_EMPTY_RANGES;',
  }),
  bug("PF5", "a start takes an absent last segment for the end of the log", {
    file: "engine/storage/open.ts",
    find: "if (marker.batch <= replay.sequence)",
    replace: "if (marker.batch >= 0)",
  }),
  bug("PF6", "an export saves an older value in place of a lost one", {
    source: "the guarantee of `--skip-damaged`",
    scenarios: ["damaged-exports"],
    file: "engine/store/recovery/salvage.ts",
    find: "summary.newestTs < put.commitTs",
    replace: "summary.newestTs !== put.commitTs",
  }),
  bug("PF7", "a store blocks again on a sector that fails slowly", {
    source: "Rutile 0.9.0",
    scenarios: ["failing-devices"],
    file: "engine/storage/table/disk-reads.ts",
    find: "this.failing.has(file)",
    replace: "this.failing.size < 0",
  }),
  bug("PF8", "verification skips the last block of each slice", {
    source: "the guarantee of verification",
    scenarios: ["latent-damage"],
    file: "engine/storage/table/verify-slice.ts",
    find: "let i = block; i < end;",
    replace: "let i = block; i < end - 1;",
  }),
];
