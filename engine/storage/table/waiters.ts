/**
 * The readers that wait for the disk, and the extents that they hold (`disk-reads.ts`). `Waiters`
 * is a value in the store's state. A `WaitersEdit` copies each record before its first change.
 */
import { assert } from "../../base/assert.ts";
import { concatBytes } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import type { DiskRead, FileName } from "../disk.ts";
import type { Cause } from "../io-counts.ts";

/** A range of an immutable file that is being read, or was read and is still held. */
export interface Extent {
  readonly ticket: Ticket;
  readonly file: FileName;
  readonly start: number;
  /** May lie beyond the end of the file. */
  readonly end: number;
  /** How many extents of a sequential read came before it; negative if that read descends. */
  readonly sequence: number;
  /** The cause of the reader that has requested the extent. */
  readonly cause: Cause;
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
  readonly holders: WaiterName[];
  readonly edit: object;
}

interface FileExtents {
  readonly extents: Extent[];
  readonly edit: object;
}

export interface Waiters {
  readonly byKind: ReadonlyMap<string, idMap.IdMap<Waiter>>;
  /** Waiters that found no memory, oldest first. */
  readonly queued: ReadonlySet<WaiterName>;
  readonly reserveOwner: WaiterName | undefined;
  /** Each file's extents, oldest first. */
  readonly byFile: ReadonlyMap<FileName, FileExtents>;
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
  byFile: new Map(),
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
  byFile.get(file)?.extents ?? [];

export const resultOf = ({ byTicket }: Waiters, { ticket }: Extent): DiskRead | undefined =>
  idMap.get(byTicket, ticket)?.result;

/** A small chunk is copied, so that it does not keep its whole extent in memory. */
export function joinChunks(chunks: readonly Uint8Array[]): Uint8Array {
  const only = chunks.length === 1 ? chunks[0] : undefined;
  return only !== undefined && only.length === only.buffer.byteLength ? only : concatBytes(chunks);
}

/** The oldest read in flight. */
export function oldestRead({ byTicket, inFlight }: Waiters): Ticket | undefined {
  if (inFlight === 0) return undefined;
  for (const [, { extent, result }] of idMap.entries(byTicket))
    if (result === undefined) return extent.ticket;
  return undefined;
}

/** The changes of one step. The value that it starts from stays as it is. */
export class WaitersEdit implements Waiters {
  readonly byKind: Map<string, idMap.IdMap<Waiter>>;
  readonly queued: Set<WaiterName>;
  reserveOwner: WaiterName | undefined;
  readonly byFile: Map<FileName, FileExtents>;
  byTicket: Waiters["byTicket"];
  bytes: number;
  inFlight: number;
  lastTicket: number;
  /** Not `this`, or a record would keep the bytes of the step that created it. */
  readonly #token: object = {};

  constructor(from: Waiters) {
    this.byKind = copyOf(from.byKind);
    this.queued = new Set(from.queued);
    this.reserveOwner = from.reserveOwner;
    this.byFile = copyOf(from.byFile);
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
      held: known === undefined ? new Map<Extent, boolean>() : copyOf(known.held),
      awaited: known?.awaited.slice() ?? [],
      idleSince: known?.idleSince,
      edit: this.#token,
    };
    this.byKind.set(
      kind,
      idMap.setAs(this.byKind.get(kind) ?? idMap.empty(), id, waiter, this.#token),
    );
    return waiter;
  }

  remove({ name, held }: Waiter): void {
    for (const extent of held.keys()) this.release(extent, name);
    this.queued.delete(name);
    if (name === this.reserveOwner) this.reserveOwner = undefined;
    const rest = idMap.removeAs(this.byKind.get(name.kind)!, name.id, this.#token);
    if (rest.size === 0) this.byKind.delete(name.kind);
    else this.byKind.set(name.kind, rest);
  }

  /** The extent lives until it is complete and has no holder. */
  addExtent(file: FileName, start: number, end: number, sequence: number, cause: Cause): Extent {
    assert(start >= 0 && start < end, "an extent has bytes");
    const extent: Extent = {
      ticket: ++this.lastTicket as Ticket,
      file,
      start,
      end,
      sequence,
      cause,
    };
    this.#file(file).push(extent);
    this.#put(extent, undefined, []);
    this.bytes += end - start;
    this.inFlight += 1;
    return extent;
  }

  hold(extent: Extent, { name, held }: MutableWaiter): void {
    if (held.has(extent)) return;
    held.set(extent, extent.sequence !== 0);
    this.#extent(extent.ticket).holders.push(name);
  }

  release({ ticket }: Extent, holder: WaiterName): void {
    const state = this.#extent(ticket);
    assert(removeFrom(state.holders, holder), "only a holder releases an extent");
    this.#dropIfUnused(state);
  }

  /** Appends to `woken` the waiters that lacked only this read. */
  complete(ticket: Ticket, result: DiskRead, woken: WaiterName[]): Extent {
    const state = this.#extent(ticket);
    assert(state.result === undefined, "a read completes once");
    state.result = result;
    this.inFlight -= 1;
    for (const name of state.holders) {
      const { awaited } = this.waiter(name.kind, name.id);
      if (removeFrom(awaited, state.extent) && awaited.length === 0) woken.push(name);
    }
    this.#dropIfUnused(state);
    return state.extent;
  }

  #file(file: FileName): Extent[] {
    const known = this.byFile.get(file);
    if (known?.edit === this.#token) return known.extents;
    const extents = known?.extents.slice() ?? [];
    this.byFile.set(file, { extents, edit: this.#token });
    return extents;
  }

  #extent(ticket: Ticket): ExtentState {
    const known = idMap.get(this.byTicket, ticket);
    assert(known !== undefined, "an extent lives while it is in flight or held");
    if (known.edit === this.#token) return known;
    return this.#put(known.extent, known.result, known.holders.slice());
  }

  #put(extent: Extent, result: DiskRead | undefined, holders: WaiterName[]): ExtentState {
    const state: ExtentState = { extent, result, holders, edit: this.#token };
    this.byTicket = idMap.setAs(this.byTicket, extent.ticket, state, this.#token);
    return state;
  }

  #dropIfUnused({ extent, result, holders }: ExtentState): void {
    if (holders.length > 0 || result === undefined) return;
    const all = this.#file(extent.file);
    removeFrom(all, extent);
    if (all.length === 0) this.byFile.delete(extent.file);
    this.byTicket = idMap.removeAs(this.byTicket, extent.ticket, this.#token);
    this.bytes -= extent.end - extent.start;
  }
}

/** For small maps this is faster than the constructor. */
function copyOf<K, V>(map: ReadonlyMap<K, V>): Map<K, V> {
  const copy = new Map<K, V>();
  for (const key of map.keys()) copy.set(key, map.get(key)!);
  return copy;
}

function removeFrom<T>(items: T[], item: T): boolean {
  const at = items.indexOf(item);
  if (at === 0) items.shift();
  else if (at > 0) items.splice(at, 1);
  return at >= 0;
}
