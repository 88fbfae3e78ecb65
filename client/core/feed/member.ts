/** The part of a shared stream that belongs to one watch. */
import {
  ChangeDataEvent,
  ChangeDataRequest,
  Event,
  Event_LogType,
} from "../../../engine/protocol/gen/cdcpb.ts";
import type { ResolvedTs } from "../../../engine/protocol/gen/cdcpb.ts";
import type { Answer, CallFailure, FeedStream } from "../ports.ts";
import { type IdleRegion, type IdleSubscription, IdleSubscriptions } from "./idle-subscriptions.ts";
import { FeedInbox } from "./inbox.ts";
import { type Name, nameOf } from "./spans.ts";

/** With more unread resolved timestamps of regions, those of idle subscriptions are deferred. */
const MAX_UNREAD_REGIONS = 256;
/** An estimate of the heap that a message or a row takes besides keys and values. */
const ITEM_BYTES = 256;
const REGION_ID_BYTES = 8;
/** The lower bits of a request id are the member's own. */
const ID_BITS = 32;

export const memberIdOf = (requestId: bigint): number => Number(requestId >> BigInt(ID_BITS));
const ownIdOf = (requestId: bigint): bigint => BigInt.asUintN(ID_BITS, requestId);

/** Mutable: a watch, as its streams know it. */
export interface Owner {
  /** Watches of the same group share their streams. */
  group: number;
  /** The greatest commit timestamp that the watch has received. */
  commitTs: bigint;
  /** True until the watch has tried to subscribe all of its range. */
  isStarting: boolean;
  /** Limits the size of the unread messages on one stream. */
  readonly limitBytes: number;
  readonly members: Set<Member>;
  /** Called for each row after which a round may let the watch advance. */
  readonly onOutcome: (commitTs: bigint) => void;
}

interface Registration {
  readonly requestId: bigint;
  readonly regionId: number;
  /** The last one that was not shared with other idle subscriptions. */
  resolvedTs: bigint;
}

export interface MemberPorts {
  readonly acceptsResolve: () => boolean;
  readonly acceptsResolveAll: () => boolean;
  readonly send: (request: ChangeDataRequest) => void;
  readonly taken: () => void;
  readonly leave: () => void;
}

export class Member implements FeedStream {
  readonly id: number;
  readonly owner: Owner;
  /** All that it has used on the shared stream. */
  readonly requestIds: Set<bigint> = new Set();
  readonly #ports: MemberPorts;
  readonly #inbox = new FeedInbox();
  /** Subscriptions by `nameOf` the member's own request id. */
  readonly #registered = new Map<Name, Registration>();
  readonly #unacknowledged = new Set<Name>();
  readonly #idle = new IdleSubscriptions<Member>();
  /** The registrations in `#registered` that are not idle. */
  readonly #active = new Set<Registration>();
  /** The number of registrations of each request id. */
  readonly #counts = new Map<bigint, number>();
  /** By request id: a resolved ts that all its idle subscriptions have got. */
  readonly #sharedTs = new Map<bigint, bigint>();
  /**
   * Registrations that have become idle, which the watch learns with the next shared resolved ts.
   */
  readonly #newlyIdle = new Set<Registration>();
  /** What the next `flush` delivers. */
  #events: Event[] = [];
  #unreadBytes = 0;
  #unreadRegions = 0;

  constructor(id: number, owner: Owner, ports: MemberPorts) {
    this.id = id;
    this.owner = owner;
    this.#ports = ports;
    owner.members.add(this);
  }

  get isFull(): boolean {
    return this.#unreadBytes > this.owner.limitBytes;
  }

  /** What a requested round visits at most. The idle subscriptions may count as one. */
  get roundSize(): number {
    return this.#asksForAll ? this.#active.size + 1 : this.#registered.size;
  }

  get #asksForAll(): boolean {
    return this.#idle.size > 0 && this.#ports.acceptsResolveAll();
  }

  get isAcknowledged(): boolean {
    return this.#unacknowledged.size === 0;
  }

  /** Whether all its subscriptions are idle, in regions whose resolved ts advances. */
  get mayRest(): boolean {
    return this.#idle.size >= this.#registered.size && !this.#idle.hasSilentRegion();
  }

  get #isBusy(): boolean {
    return this.owner.isStarting || this.#unreadRegions > MAX_UNREAD_REGIONS;
  }

  send(given: ChangeDataRequest): void {
    if (!this.owner.members.has(this)) return;
    const requestId = (BigInt(this.id) << BigInt(ID_BITS)) | given.requestId;
    const name = nameOf(given.requestId, given.regionId);
    this.#unregister(name);
    if (given.request?.case === "deregister") {
      this.#idle.remove(name);
      this.#unacknowledged.delete(name);
    } else {
      this.requestIds.add(requestId);
      const { regionId, checkpointTs: resolvedTs } = given;
      const registration = { requestId, regionId, resolvedTs };
      this.#registered.set(name, registration);
      this.#active.add(registration);
      this.#counts.set(requestId, (this.#counts.get(requestId) ?? 0) + 1);
      this.#unacknowledged.add(name);
    }
    this.#ports.send({ ...given, requestId, allowsIdle: true, sendsResolve: true });
  }

  /** Asks the store to resolve `ts` in the subscriptions that lag. Returns the round's size. */
  requestResolvedTs(ts: bigint): number {
    if (!this.#ports.acceptsResolve()) return 0;
    if (this.#asksForAll) return this.#requestForAll(ts);
    const lagging = [...this.#registered.values()].filter(({ resolvedTs }) => resolvedTs < ts);
    for (const requestId of new Set(lagging.map((one) => one.requestId))) {
      const regions = lagging.flatMap((one) => (one.requestId === requestId ? one.regionId : []));
      const request = { case: "resolve", value: { regions, ts, all: false } } as const;
      this.#ports.send(ChangeDataRequest.make({ requestId, request }));
    }
    return lagging.length;
  }

  #requestForAll(ts: bigint): number {
    const lagging = new Set<bigint>();
    for (const { requestId, resolvedTs } of this.#active)
      if (resolvedTs < ts) lagging.add(requestId);
    for (const requestId of this.#counts.keys())
      if ((this.#sharedTs.get(requestId) ?? 0n) < ts) lagging.add(requestId);
    const request = { case: "resolve", value: { regions: [], ts, all: true } } as const;
    for (const requestId of lagging)
      this.#ports.send(ChangeDataRequest.make({ requestId, request }));
    return lagging.size === 0 ? 0 : this.roundSize;
  }

  #unregister(name: Name): void {
    const registration = this.#registered.get(name);
    if (registration === undefined) return;
    const { requestId } = registration;
    this.#registered.delete(name);
    this.#active.delete(registration);
    this.#newlyIdle.delete(registration);
    const count = this.#counts.get(requestId)! - 1;
    if (count > 0) this.#counts.set(requestId, count);
    else this.#counts.delete(requestId);
  }

  receive(): Promise<Answer<ChangeDataEvent>> {
    this.deliverDeferred();
    return this.#inbox.receive();
  }

  cancel(): void {
    this.#ports.leave();
  }

  onEvent(event: Event): void {
    const requestId = ownIdOf(event.requestId);
    const name = nameOf(requestId, event.regionId);
    this.#unacknowledged.delete(name);
    this.#idle.remove(name);
    if (event.event?.case === "error") this.#unregister(name);
    const registration = this.#registered.get(name);
    if (registration !== undefined) {
      this.#active.add(registration);
      this.#newlyIdle.delete(registration);
    }
    this.#events.push({ ...event, requestId });
  }

  onIdle(sharedId: bigint, region: IdleRegion<Member>): void {
    const requestId = ownIdOf(sharedId);
    const registration = this.#registered.get(nameOf(requestId, region.id));
    if (registration === undefined) return;
    this.#idle.add(this, requestId, region);
    this.#active.delete(registration);
    this.#newlyIdle.add(registration);
    this.#sharedTs.delete(sharedId);
  }

  onSharedTs(event: Event): void {
    for (const { requestId, regionId } of this.#newlyIdle)
      this.#events.push(Event.make({ requestId: ownIdOf(requestId), regionId, idle: {} }));
    this.#newlyIdle.clear();
    this.#sharedTs.set(event.requestId, event.sharedResolvedTs);
    this.#events.push({ ...event, requestId: ownIdOf(event.requestId) });
  }

  /** The region of `idle` has a new resolved ts. */
  onRound(idle: IdleSubscription<Member>): this {
    if (this.#isBusy) this.#idle.defer(idle);
    else this.#idle.catchUp(idle);
    return this;
  }

  deliverDeferred(): void {
    if (!this.#isBusy && this.#idle.catchUpDeferred()) this.flush();
  }

  /** The rows below the resolved ts of an idle subscription have come in earlier messages. */
  flush(resolved?: ResolvedTs): void {
    for (const resolvedTs of this.#idle.takeResolved()) this.#push({ resolvedTs });
    if (this.#events.length > 0) this.#push({ events: this.#events });
    this.#events = [];
    if (resolved === undefined) return;
    const requestId = ownIdOf(resolved.requestId);
    for (const region of resolved.regions) {
      const registration = this.#registered.get(nameOf(requestId, region));
      if (registration !== undefined) registration.resolvedTs = resolved.ts;
    }
    this.#push({ resolvedTs: { ...resolved, requestId } });
  }

  setResting(isResting: boolean): void {
    this.#idle.setResting(isResting);
    this.flush();
  }

  /** The region of `idle` does not advance. An empty message ends the watch's rest. */
  onSilence(idle: IdleSubscription<Member>): void {
    this.#idle.noteSilence(idle);
    if (this.#idle.isResting && this.#inbox.size === 0) this.#push({});
  }

  /** Delivers what has come so far, and then `failure`. */
  end(failure: Pick<CallFailure, "code" | "message">): void {
    this.#idle.removeAll();
    this.flush();
    this.#inbox.end(failure);
    this.owner.members.delete(this);
  }

  #push(fields: Partial<ChangeDataEvent>): void {
    const message = ChangeDataEvent.make(fields);
    const regions = message.resolvedTs?.regions.length ?? 0;
    let bytes = Math.max(ITEM_BYTES, regions * REGION_ID_BYTES);
    for (const { event } of message.events) {
      for (const row of event?.case === "entries" ? event.value.entries : []) {
        bytes += ITEM_BYTES + row.key.length + row.value.length + row.oldValue.length;
        if (row.commitTs > this.owner.commitTs) this.owner.commitTs = row.commitTs;
        if (row.type !== Event_LogType.PREWRITE) this.owner.onOutcome(row.commitTs);
      }
    }
    this.#unreadBytes += bytes;
    this.#unreadRegions += regions;
    this.#inbox.push(message, () => {
      this.#unreadBytes -= bytes;
      this.#unreadRegions -= regions;
      this.#ports.taken();
    });
  }
}
