/**
 * Recovery commands and the catalog section `recovery`, with messages of `recoverypb`:
 *
 *     rebuild       [0, RebuiltCatalog, seconds]
 *     set_run       [1, RecoveryRun]
 *     add_affected  [2, [AffectedRange, …]]
 *     raise         [3, CatalogFloor]
 *     record_marks  [4, [[store id, mark], …]]
 *     page          [group id | nil, RecoveryRun | nil, [AffectedRange, …]]
 */
import type { Key } from "../../base/bytes.ts";
import {
  expectBigint,
  expectBytes,
  expectChoice,
  expectCount,
  expectList,
  expectOptional,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { MessageCodec } from "../../protocol/codec.ts";
import {
  AffectedRange,
  CatalogFloor,
  RebuiltCatalog,
  RecoveryRun,
} from "../../protocol/gen/recoverypb.ts";
import type { Section } from "./sections.ts";
import { NO_RECOVERY, type RecoveryCommand } from "./recovery-state.ts";

export function recoveryTuple(command: RecoveryCommand): readonly unknown[] {
  if (command.type === "rebuild")
    return [0, RebuiltCatalog.encode(command.rebuilt), command.nowSeconds];
  if (command.type === "set_run") return [1, RecoveryRun.encode(command.run)];
  if (command.type === "raise") return [3, CatalogFloor.encode(command.floor)];
  if (command.type === "record_marks") return [4, command.marks];
  return [2, command.ranges.map((range) => AffectedRange.encode(range))];
}

export function readRecoveryCommand(value: unknown): RecoveryCommand {
  const tag = expectChoice(
    Array.isArray(value) ? value[0] : undefined,
    [0, 1, 2, 3, 4],
    "recovery command",
  );
  const [, a, b] = expectTuple(value, tag === 0 ? 3 : 2, "recovery command");
  if (tag === 0)
    return {
      type: "rebuild",
      rebuilt: read(RebuiltCatalog, a),
      nowSeconds: expectCount(b, "seconds"),
    };
  if (tag === 3) return { type: "raise", floor: read(CatalogFloor, a) };
  if (tag === 4) return { type: "record_marks", marks: expectList(a, readMark, "marks") };
  return tag === 1
    ? { type: "set_run", run: read(RecoveryRun, a) }
    : { type: "add_affected", ranges: readRanges(a) };
}

export const RECOVERY_SECTION: Section = {
  name: "recovery",
  page({ recovery }, from, maxBytes) {
    if (recovery === NO_RECOVERY) return undefined;
    const { groupId, run, affected } = recovery;
    const ranges: Uint8Array[] = [];
    const data = [groupId, run && RecoveryRun.encode(run), ranges];
    for (let i = Number(from), size = 0; i < affected.length; i++) {
      if (size >= maxBytes) return { data, next: String(i) as Key };
      const bytes = AffectedRange.encode(affected[i]!);
      ranges.push(bytes);
      size += bytes.length;
    }
    return { data };
  },
  load(catalog, data) {
    const [groupId, run, ranges] = expectTuple(data, 3, "recovery");
    const recovery = {
      groupId: expectOptional(groupId, expectBigint, "group id"),
      run: expectOptional(run, (bytes) => read(RecoveryRun, bytes), "run"),
      affected: catalog.recovery.affected.concat(readRanges(ranges)),
    };
    return { ...catalog, recovery };
  },
};

function readMark(value: unknown): readonly [number, number] {
  const [store, mark] = expectTuple(value, 2, "mark");
  return [expectCount(store, "store"), expectCount(mark, "mark")];
}

const readRanges = (value: unknown): readonly AffectedRange[] =>
  expectList(value, (bytes) => read(AffectedRange, bytes), "ranges");

function read<T>(codec: MessageCodec<T>, value: unknown): T {
  const decoded = codec.decode(expectBytes(value, codec.name));
  return decoded.ok ? decoded.value : malformed(decoded.reason);
}
