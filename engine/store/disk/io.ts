/** A step's access to storage: completions, log batches, memtable freezes and snapshot files. */
import { keyAfter } from "../../base/bytes.ts";
import { afterChange } from "../../mvcc/read/empty-ranges.ts";
import { RegionId, type Ticket } from "../../base/ids.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { takeRecords } from "../../region/records.ts";
import type { Persisting, TreePort } from "../../region/turn.ts";
import type { DiskOperation } from "../../storage/disk.ts";
import { isDividing } from "../../storage/lsm/compaction/excise.ts";
import { dataBytes } from "../../storage/lsm/version.ts";
import { isSameIngestion, waitingTables } from "../../storage/lsm/staged.ts";
import type { ApplyState, IngestionId, StagedTables } from "../../storage/lsm/types.ts";
import { reserve, stackOf, withMemtable } from "../../storage/state.ts";
import { step as stepStorage } from "../../storage/storage.ts";
import { type TableMeta, type TableDamage } from "../../storage/table/types.ts";
import type { LogRecord, StorageInput } from "../../storage/types.ts";
import { takeApplyStates } from "./apply-states.ts";
import { takeTicket } from "../context.ts";
import type { StoreInput } from "../types.ts";
import type { DiskTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";
import { encodeSwap, ingestOverSwaps } from "../../region/deferred-swaps.ts";
import { latentDamage, latentDamageIn, withLatentDamage } from "./latent-damage.ts";

/** The result of a disk write or a background job. */
export type Completion = Extract<
  StoreInput,
  { readonly type: "written" | "write_failed" | "job_done" | "job_failed" }
>;

export function isCompletion(input: StoreInput): input is Completion {
  // Inputs have many shapes: their type is looked up once.
  const { type } = input;
  return (
    type === "written" || type === "write_failed" || type === "job_done" || type === "job_failed"
  );
}

/** Steps the storage. I/O effects go to the driver; other events are queued in `disk.events`. */
export function stepDisk(turn: DiskTurn, input: StorageInput): void {
  const { state, effects } = stepStorage(turn.storage, input);
  turn.storage = state;
  for (const effect of effects) {
    switch (effect.type) {
      case "write":
      case "job":
        turn.effects.push(effect);
        break;
      case "removed":
        turn.evictions.tables.push(effect.number);
        break;
      default:
        turn.disk.events = [...turn.disk.events, effect];
    }
  }
}

/** Replaces the workspace after the set of memtables or tables has changed. */
export function reopenData(turn: DiskTurn): void {
  turn.data = turn.data.withStack(stackOf(turn.storage));
}

/**
 * Writes the staged records as one log batch. Returns its ticket, or undefined if there are none.
 */
export function logRecords(turn: DiskTurn): Ticket | undefined {
  if (turn.records.length === 0) return undefined;
  const ticket = takeTicket(turn);
  const records = takeRecords(turn);
  const persisting: readonly Persisting[] = turn.persisting.splice(0);
  assert((turn.disk.unsynced.at(-1)?.ticket ?? 0) < ticket, "log batches are in ticket order");
  turn.disk.loggedBytes += recordBytes(records);
  turn.disk.unsynced = [...turn.disk.unsynced, { ticket, persisting }];
  stepDisk(turn, { type: "log", ticket, records });
  return ticket;
}

/** The approximate size of the records in the log. */
function recordBytes(records: readonly LogRecord[]): number {
  let bytes = 0;
  for (const record of records) {
    bytes += 32;
    if (record.type === "append") {
      for (const entry of record.entries) bytes += 16 + entry.data.length;
    } else if (record.type === "restore") {
      for (const chunk of record.chunks) bytes += chunk.length;
    }
  }
  return bytes;
}

/** Stores the workspace's memtable in the storage state. */
export function storeMemtable(turn: DiskTurn): void {
  turn.storage = withMemtable(turn.storage, turn.data.done());
}

/** Freezes the memtable. Call `logRecords` and `storeMemtable` first. */
export function freeze(turn: DiskTurn): void {
  assert(turn.records.length === 0, "a flush covers only what has been logged");
  turn.disk.loggedBytes = 0;
  stepDisk(turn, {
    type: "freeze",
    ...takeApplyStates(turn),
    boundaries: turn.replicas.boundaries(),
    deferred: turn.deferredSwaps.map((swap) => encodeSwap(swap, turn.wire)),
  });
}

/** A snapshot below this fraction of a table is not worth dividing tables, and enters level 0. */
const EXCISED_FRACTION = 1 / 4;

/** The storage operations that replicas use during a step. */
export class TurnTree implements TreePort {
  private turn: DiskTurn | undefined;

  /** Must be called before the other methods. */
  serve(turn: DiskTurn): void {
    this.turn = turn;
  }

  expect(tables: readonly TableMeta[], { startKey: start, endKey: end }: Region): void {
    const turn = this.turn!;
    if (dataBytes(tables) < EXCISED_FRACTION * turn.storage.config.lsm.tableBytes) return;
    stepDisk(turn, { type: "expect", number: tables[0]!.number, range: { start, end } });
  }

  isDividing([first]: readonly TableMeta[]): boolean {
    return first !== undefined && isDividing(this.turn!.storage.tree, first.number);
  }

  reserve(): number {
    const { turn } = this;
    const { state, number } = reserve(turn!.storage);
    turn!.storage = state;
    return number;
  }

  files(region: RegionId, operations: readonly DiskOperation[]): Ticket {
    const turn = this.turn!;
    const ticket = takeTicket(turn);
    turn.disk.fileWrites = [...turn.disk.fileWrites, { ticket, region }];
    stepDisk(turn, { type: "files", ticket, operations });
    return ticket;
  }

  discard(numbers: readonly number[]): void {
    if (numbers.length > 0) stepDisk(this.turn!, { type: "discard", numbers });
  }

  ingest(tables: readonly TableMeta[], applyState: ApplyState, staged?: StagedTables): void {
    const turn = this.turn!;
    if (staged !== undefined) ingestOverSwaps(turn, tables);
    logRecords(turn);
    storeMemtable(turn);
    freeze(turn);
    stepDisk(turn, { type: "ingest", tables, applyState, staged });
    for (const { cf, smallest: start, largest, largestExclusive } of tables) {
      const end = largestExclusive ? largest : keyAfter(largest);
      if (cf === "write") turn.emptyRanges = afterChange(turn.emptyRanges, { start, end });
    }
    reopenData(turn);
  }

  staged(ingestion: IngestionId): StagedTables | undefined {
    return waitingTables(this.turn!.storage.tree).find((one) => isSameIngestion(one, ingestion));
  }

  quarantine({ id }: Region): void {
    stepDisk(this.turn!, { type: "quarantine_with_flush", region: RegionId(id) });
  }

  hasLatentDamage(region: Region): boolean {
    return latentDamageIn(this.turn!.storage, region) !== undefined;
  }

  noteLatentDamage(damage: TableDamage): void {
    const turn = this.turn!;
    const all = withLatentDamage(turn, damage);
    if (all !== latentDamage(turn.storage))
      stepDisk(turn, { type: "verified", change: { damage: all } });
  }

  release(ticket: Ticket): void {
    stepDisk(this.turn!, { type: "release", ticket });
  }
}

export function measureFreeSpace(turn: DiskTurn): void {
  turn.disk.freeBytes = turn.tables.disk.free();
}
