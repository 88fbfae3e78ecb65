/**
 * The readers that wait for the disk, and the extents that they hold (`disk-reads.ts`). `Waiters`
 * is a value in the store's state. A `WaitersEdit` copies each record before its first change.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { DiskRead, FileName } from "../disk.ts";

/** A range of an immutable file that is being read, or was read and is still held. */
export interface Extent {
  readonly ticket: Ticket;
  readonly file: FileName;
  readonly start: number;
  /** May lie beyond the end of the file. */
  readonly end: number;
  /** How many extents of a sequential read came before it; negative if that read descends. */
  readonly sequence: number;
}

/** Chosen by the caller. A waiter keeps one such object for its lifetime. */
export interface WaiterName {
  readonly kind: string;
  readonly id: number;
}

export interface Waiter {
  readonly name: WaiterName;
  /** Each extent, and whether a sequential read has yet to reach its end. */
  readonly held: ReadonlyMap<Extent, boolean>;
  /** The reads in flight that its last attempt has lacked. */
  readonly awaited: readonly Extent[];
  /** Monotonic time since which it has not waited; undefined until a tick sees that. */
  readonly idleSince: number | undefined;
  /** The edit that created this copy, and may change it. */
  readonly edit: object;
}

export interface MutableWaiter extends Waiter {
  readonly held: Map<Extent, boolean>;
  awaited: Extent[];
  idleSince: number | undefined;
}

interface ExtentState {
  readonly extent: Extent;
  /** Undefined while the read is in flight. */
  result: DiskRead | undefined;
  readonly holders: Set<WaiterName>;
  readonly edit: object;
}

export interface Waiters {
  readonly byKind: ReadonlyMap<string, idMap.IdMap<Waiter>>;
  /** Waiters that found no memory, oldest first. */
  readonly queued: ReadonlySet<WaiterName>;
  readonly reserveOwner: WaiterName | undefined;
  /** Each file's extents, oldest first. */
  readonly byFile: tree.Tree<readonly Extent[]>;
  readonly byTicket: idMap.IdMap<Readonly<ExtentState>>;
  /** The size of all extents. */
  readonly bytes: number;
  readonly inFlight: number;
  readonly lastTicket: number;
}

export const noWaiters = (): Waiters => ({
  byKind: new Map(),
  queued: new Set(),
  reserveOwner: undefined,
  byFile: tree.empty(),
  byTicket: idMap.empty(),
  bytes: 0,
  inFlight: 0,
  lastTicket: 0,
});

export const findWaiter = ({ byKind }: Waiters, kind: string, id: number): Waiter | undefined => {
  const waiters = byKind.size === 0 ? undefined : byKind.get(kind);
  return waiters && idMap.get(waiters, id);
};

export const extentsOf = ({ byFile }: Waiters, file: FileName): readonly Extent[] =>
  tree.get(byFile, file as Key) ?? [];

export const resultOf = ({ byTicket }: Waiters, { ticket }: Extent): DiskRead | undefined =>
  idMap.get(byTicket, ticket)?.result;

/** The changes of one step. The value that it starts from stays as it is. */
export class WaitersEdit implements Waiters {
  readonly byKind: Map<string, idMap.IdMap<Waiter>>;
  readonly queued: Set<WaiterName>;
  reserveOwner: WaiterName | undefined;
  byFile: Waiters["byFile"];
  byTicket: Waiters["byTicket"];
  bytes: number;
  inFlight: number;
  lastTicket: number;
  /** Not `this`, or a record would keep the bytes of the step that created it. */
  readonly #token: object = {};

  constructor(from: Waiters) {
    this.byKind = new Map(from.byKind);
    this.queued = new Set(from.queued);
    this.reserveOwner = from.reserveOwner;
    this.byFile = from.byFile;
    this.byTicket = from.byTicket;
    this.bytes = from.bytes;
    this.inFlight = from.inFlight;
    this.lastTicket = from.lastTicket;
  }

  /** This edit's copy of the waiter, which is created if there is none. */
  waiter(kind: string, id: number): MutableWaiter {
    const known = findWaiter(this, kind, id);
    if (known?.edit === this.#token) return known as MutableWaiter;
    const waiter: MutableWaiter = {
      name: known?.name ?? { kind, id },
      held: new Map(known?.held),
      awaited: known?.awaited.slice() ?? [],
      idleSince: known?.idleSince,
      edit: this.#token,
    };
    this.byKind.set(kind, idMap.set(this.byKind.get(kind) ?? idMap.empty(), id, waiter));
    return waiter;
  }

  remove({ name, held }: Waiter): void {
    for (const extent of held.keys()) this.release(extent, name);
    this.queued.delete(name);
    if (name === this.reserveOwner) this.reserveOwner = undefined;
    const rest = idMap.remove(this.byKind.get(name.kind)!, name.id);
    if (rest.size === 0) this.byKind.delete(name.kind);
    else this.byKind.set(name.kind, rest);
  }

  /** The extent lives until it is complete and has no holder. */
  addExtent(file: FileName, start: number, end: number, sequence: number): Extent {
    assert(start >= 0 && start < end, "an extent has bytes");
    const extent: Extent = { ticket: ++this.lastTicket as Ticket, file, start, end, sequence };
    this.byFile = tree.set(this.byFile, file as Key, [...extentsOf(this, file), extent]);
    this.#put(extent, undefined, new Set());
    this.bytes += end - start;
    this.inFlight += 1;
    return extent;
  }

  hold(extent: Extent, { name, held }: MutableWaiter): void {
    if (held.has(extent)) return;
    held.set(extent, extent.sequence !== 0);
    this.#extent(extent.ticket).holders.add(name);
  }

  release({ ticket }: Extent, holder: WaiterName): void {
    const state = this.#extent(ticket);
    assert(state.holders.delete(holder), "only a holder releases an extent");
    this.#dropIfUnused(state);
  }

  /** Appends to `woken` the waiters that lacked only this read. */
  complete(ticket: Ticket, result: DiskRead, woken: WaiterName[]): void {
    const state = this.#extent(ticket);
    assert(state.result === undefined, "a read completes once");
    state.result = result;
    this.inFlight -= 1;
    for (const name of state.holders) {
      const { awaited } = this.waiter(name.kind, name.id);
      const at = awaited.indexOf(state.extent);
      if (at < 0) continue;
      awaited.splice(at, 1);
      if (awaited.length === 0) woken.push(name);
    }
    this.#dropIfUnused(state);
  }

  #extent(ticket: Ticket): ExtentState {
    const known = idMap.get(this.byTicket, ticket);
    assert(known !== undefined, "an extent lives while it is in flight or held");
    if (known.edit === this.#token) return known;
    return this.#put(known.extent, known.result, new Set(known.holders));
  }

  #put(extent: Extent, result: DiskRead | undefined, holders: Set<WaiterName>): ExtentState {
    const state: ExtentState = { extent, result, holders, edit: this.#token };
    this.byTicket = idMap.set(this.byTicket, extent.ticket, state);
    return state;
  }

  #dropIfUnused({ extent, result, holders }: ExtentState): void {
    if (holders.size > 0 || result === undefined) return;
    const file = extent.file as Key;
    const rest = extentsOf(this, file).filter((other) => other !== extent);
    this.byFile =
      rest.length > 0 ? tree.set(this.byFile, file, rest) : tree.remove(this.byFile, file);
    this.byTicket = idMap.remove(this.byTicket, extent.ticket);
    this.bytes -= extent.end - extent.start;
  }
}
