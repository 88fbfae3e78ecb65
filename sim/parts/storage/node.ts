/**
 * A store without Raft: it logs and applies the committed entries of the model's regions, at its
 * own pace, and recovers as a store does.
 */
import { equalBytes } from "../../../engine/base/bytes.ts";
import { LogIndex, type PeerId, Term, type Ticket } from "../../../engine/base/ids.ts";
import type { Pin } from "../../../engine/storage/lsm/pin.ts";
import { isSameIngestion, waitingTables } from "../../../engine/storage/lsm/staged.ts";
import type { ApplyState, StagedTables } from "../../../engine/storage/lsm/types.ts";
import { Workspace } from "../../../engine/storage/lsm/workspace.ts";
import { stackOf, withMemtable } from "../../../engine/storage/state.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import { COLUMN_FAMILIES } from "../../../engine/storage/types.ts";
import type {
  KvOperation,
  LogRecord,
  RecoveredGroup,
  StorageEffect,
} from "../../../engine/storage/types.ts";
import type { Crash } from "../../disk/disk.ts";
import { Host } from "./host.ts";
import type { Region } from "./model.ts";

interface Replica {
  readonly region: Region;
  /** The applied index, which is also the last index of the replica's log. */
  applied: number;
  truncated: number;
  flushed: number;
  /** The last index that was acknowledged, and those that wait for that. */
  durable: number;
  unsynced: (readonly [ticket: number, index: number])[];
  isDestroyed: boolean;
  /** The applied index when the replica was last destroyed. A snapshot must be newer. */
  floor: number;
}

const TERM = Term(1);
const CONFIGURATION = {
  voters: [1 as PeerId],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

export class Node extends Host {
  readonly replicas: readonly Replica[] = this.model.regions.map((region) => {
    const indexes = { applied: 0, truncated: 0, flushed: 0, durable: 0, floor: 0 };
    return { region, ...indexes, unsynced: [], isDestroyed: false };
  });
  pins: readonly Pin[] = [];
  /** Who waits for the event with a ticket. */
  readonly #waiting = new Map<number, (event: StorageEffect) => void>();

  of(region: Region): Replica {
    return this.replicas[region.id - 1]!;
  }

  expect(then: (event: StorageEffect) => void, ticket: Ticket = this.ticket()): Ticket {
    this.#waiting.set(ticket, then);
    return ticket;
  }

  restart(kind: Crash): void {
    this.crash(kind);
    this.#waiting.clear();
    this.pins = [];
    const { applyStates, groups } = this.open();
    for (const replica of this.replicas) {
      const applied = applyStates.find(({ region }) => region === replica.region.id)?.applied ?? 0;
      Object.assign(replica, { applied, flushed: applied, truncated: 0, isDestroyed: false });
    }
    for (const group of groups) this.#replay(this.replicas[group.region - 1]!, group);
    for (const replica of this.replicas) {
      const { region, applied, durable } = replica;
      const lost = (): string =>
        `${this.name} has entry ${applied} of ${durable} in region ${region.id}`;
      this.model.check("durability", applied >= durable, lost);
      // The recovered state is acknowledged by `opened`.
      replica.unsynced = [[0, applied]];
    }
  }

  /** False if the replica needs a snapshot. */
  catchUp(region: Region, last: number = region.log.length): boolean {
    const replica = this.of(region);
    while (replica.applied < last) {
      const index = LogIndex(replica.applied + 1);
      const { data, ingestion } = region.log[index - 1]!;
      if (replica.isDestroyed || (ingestion && !this.#staged(ingestion))) return false;
      const entries = [{ index, term: TERM, type: "normal", data } as const];
      this.#log({ type: "append", region: region.id, hardState: undefined, entries }, index);
      this.#applyNext(replica);
    }
    return true;
  }

  perform(operations: readonly KvOperation[]): void {
    const workspace = new Workspace(stackOf(this.state), this.tables);
    for (const operation of operations) workspace.perform(operation);
    this.state = withMemtable(this.state, workspace.done());
  }

  freeze(): void {
    const boundaries = this.replicas.slice(1).map(({ region }) => region.bounds.start);
    this.input({ type: "freeze", applyStates: this.replicas.map(applyStateOf), boundaries });
  }

  restore(region: Region, index: LogIndex, tables: readonly TableMeta[]): void {
    const hardState = { term: TERM, vote: 0 as PeerId, commit: index };
    const metadata = { index, term: TERM, configuration: CONFIGURATION };
    this.#log(
      { type: "restore", region: region.id, hardState, metadata, chunks: [], tables },
      index,
    );
    this.#load(this.of(region), index, tables);
  }

  destroy(region: Region): void {
    const replica = this.of(region);
    const floor = Math.max(replica.floor, replica.applied);
    Object.assign(replica, { floor, durable: 0, unsynced: [] });
    this.#log({ type: "destroy", region: region.id, meta: Uint8Array.of(1) });
    this.#clear(replica);
  }

  protected override onEvent(event: StorageEffect): void {
    if (event.type === "failed") return this.restart("process");
    if (event.type === "durable" || event.type === "opened") {
      const last = event.type === "opened" ? 0 : event.ticket;
      for (const replica of this.replicas) {
        while ((replica.unsynced[0]?.[0] ?? Infinity) <= last)
          replica.durable = replica.unsynced.shift()![1];
      }
    } else if (event.type === "flushed") {
      for (const { region, applied: index } of event.applyStates) {
        const replica = this.replicas[region - 1]!;
        if (replica.isDestroyed || index < replica.truncated || index <= replica.flushed) continue;
        replica.flushed = replica.truncated = index;
        this.#log({ type: "compact", region, index, term: TERM });
      }
    } else if (event.type === "staged") this.#waiting.get(event.staged.id)?.(event);
    else if ("ticket" in event) this.#waiting.get(event.ticket)?.(event);
  }

  #log(record: LogRecord, index?: number): void {
    const ticket = this.ticket();
    if (index !== undefined) this.replicas[record.region - 1]!.unsynced.push([ticket, index]);
    this.input({ type: "log", ticket, records: [record] });
  }

  #replay(replica: Replica, { truncated, tombstone, restored, entries }: RecoveredGroup): void {
    if (tombstone !== undefined) return this.#clear(replica);
    replica.truncated = truncated.index;
    if (restored !== undefined) this.#load(replica, restored.metadata.index, restored.tables);
    for (const { index, data } of entries) {
      const isSame = equalBytes(data, replica.region.log[index - 1]!.data);
      this.model.check("recovery", isSame, () => `${this.name} has a changed entry ${index}`);
      if (index === replica.applied + 1) this.#applyNext(replica);
    }
  }

  #applyNext(replica: Replica): void {
    const { operations, ingestion } = replica.region.log[replica.applied]!;
    if (ingestion === undefined) this.perform(operations);
    else {
      const staged =
        this.#staged(ingestion) ??
        this.model.fail("ingestion", `${this.name} has lost staged tables`);
      this.#ingest(replica, replica.applied + 1, staged.tables, staged);
    }
    replica.applied += 1;
  }

  #staged(ingestion: StagedTables): StagedTables | undefined {
    return waitingTables(this.state.tree).find((one) => isSameIngestion(one, ingestion));
  }

  /** The tables of a snapshot either delete the range of their family themselves, or none does. */
  #load(replica: Replica, index: number, tables: readonly TableMeta[]): void {
    const covered = tables.filter(({ rangeTombstones }) => rangeTombstones.length > 0);
    this.perform(deletesOf(replica).filter(({ cf }) => !covered.some((table) => table.cf === cf)));
    const expected = { number: tables[0]!.number, range: replica.region.bounds };
    if (!this.model.oneIn(4)) this.input({ type: "expect", ...expected });
    this.#ingest(replica, index, tables);
    Object.assign(replica, { applied: index, truncated: index, isDestroyed: false });
  }

  #ingest(
    replica: Replica,
    applied: number,
    tables: readonly TableMeta[],
    staged?: StagedTables,
  ): void {
    this.freeze();
    this.input({
      type: "ingest",
      tables,
      applyState: applyStateOf({ ...replica, applied }),
      staged,
    });
  }

  #clear(replica: Replica): void {
    this.perform(deletesOf(replica));
    Object.assign(replica, { applied: 0, flushed: 0, isDestroyed: true });
  }
}

const deletesOf = ({ region }: Replica): KvOperation[] =>
  COLUMN_FAMILIES.map((cf) => ({ type: "delete_range", cf, ...region.bounds }));

const applyStateOf = ({ region, applied }: Replica): ApplyState => ({
  region: region.id,
  applied: LogIndex(applied),
  appliedTerm: Term(Math.min(applied, 1)),
  meta: Uint8Array.of(region.id),
});
