/**
 * The part of a shared stream that belongs to one watch. Its idle subscriptions get the resolved ts
 * of their regions as their own: each at once, or only the last one when the watch ends a rest.
 */
import { ChangeDataEvent, ChangeDataRequest, Event_LogType } from "../../protocol/gen/cdcpb.ts";
import type { Event, ResolvedTs } from "../../protocol/gen/cdcpb.ts";
import type { Answer, CallFailure, FeedStream } from "../ports.ts";
import { FeedInbox } from "./inbox.ts";
import { nameOf } from "./spans.ts";

/** After so many checks without a new resolved ts, the watches of a region look for the cause. */
export const SILENT_CHECKS = 3;
/** An estimate of the heap that a message or a row takes besides keys and values. */
const ITEM_BYTES = 256;
/** The lower bits of a request id are the member's own. */
const ID_BITS = 32;

export const memberIdOf = (requestId: bigint): number => Number(requestId >> BigInt(ID_BITS));
const ownIdOf = (requestId: bigint): bigint => BigInt.asUintN(ID_BITS, requestId);

/** Mutable: a watch, as its streams know it. */
export interface Owner {
  /** It shares streams with the watches of the same group. */
  group: number;
  /** The greatest that it has received. */
  commitTs: bigint;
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

/** Mutable: the idle subscriptions of one stream in one region. */
export interface IdleRegion {
  readonly id: number;
  ts: bigint;
  /** How many resolved timestamps have come. */
  round: number;
  /** Checks since `ts` last advanced. */
  silentChecks: number;
  readonly all: Set<IdleSubscription>;
  /** Those whose watches do not rest. */
  readonly awake: Set<IdleSubscription>;
}

export interface IdleSubscription {
  readonly member: Member;
  readonly requestId: bigint;
  readonly region: IdleRegion;
  /** Only the resolved ts of a later round is new to it, and valid for it. */
  round: number;
}

export interface MemberPorts {
  readonly acceptsResolve: () => boolean;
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
  /** Subscriptions by `nameOf`. */
  readonly #registered = new Map<string, Registration>();
  readonly #unacknowledged = new Set<string>();
  readonly #idle = new Map<string, IdleSubscription>();
  /** What the next `flush` delivers. */
  readonly #resolved = new Map<string, ResolvedTs & { readonly regions: number[] }>();
  #events: Event[] = [];
  #unreadBytes = 0;
  #isResting = false;

  constructor(id: number, owner: Owner, ports: MemberPorts) {
    this.id = id;
    this.owner = owner;
    this.#ports = ports;
    owner.members.add(this);
  }

  get isFull(): boolean {
    return this.#unreadBytes > this.owner.limitBytes;
  }

  get subscriptionCount(): number {
    return this.#registered.size;
  }

  get isAcknowledged(): boolean {
    return this.#unacknowledged.size === 0;
  }

  /** Whether all its subscriptions are idle, in regions whose resolved ts advances. */
  get mayRest(): boolean {
    if (this.#idle.size < this.#registered.size) return false;
    return [...this.#idle.values()].every(({ region }) => region.silentChecks < SILENT_CHECKS);
  }

  send(given: ChangeDataRequest): void {
    if (!this.owner.members.has(this)) return;
    const requestId = (BigInt(this.id) << BigInt(ID_BITS)) | given.requestId;
    const name = nameOf(requestId, given.regionId);
    if (given.request?.case === "deregister") {
      this.#endIdle(name);
      this.#registered.delete(name);
      this.#unacknowledged.delete(name);
    } else {
      this.requestIds.add(requestId);
      const { regionId, checkpointTs: resolvedTs } = given;
      this.#registered.set(name, { requestId, regionId, resolvedTs });
      this.#unacknowledged.add(name);
    }
    this.#ports.send({ ...given, requestId, allowsIdle: true, sendsResolve: true });
  }

  /** Asks the store to resolve `ts` in the subscriptions that lag. Returns their number. */
  requestResolvedTs(ts: bigint): number {
    if (!this.#ports.acceptsResolve()) return 0;
    const lagging = [...this.#registered.values()].filter(({ resolvedTs }) => resolvedTs < ts);
    for (const requestId of new Set(lagging.map((one) => one.requestId))) {
      const regions = lagging.flatMap((one) => (one.requestId === requestId ? one.regionId : []));
      const request = { case: "resolve", value: { regions, ts } } as const;
      this.#ports.send(ChangeDataRequest.make({ requestId, request }));
    }
    return lagging.length;
  }

  receive(): Promise<Answer<ChangeDataEvent>> {
    return this.#inbox.receive();
  }

  cancel(): void {
    this.#ports.leave();
  }

  onEvent(event: Event): void {
    const name = nameOf(event.requestId, event.regionId);
    this.#unacknowledged.delete(name);
    this.#endIdle(name);
    if (event.event?.case === "error") this.#registered.delete(name);
    this.#events.push({ ...event, requestId: ownIdOf(event.requestId) });
  }

  onIdle(requestId: bigint, region: IdleRegion): void {
    const name = nameOf(requestId, region.id);
    if (!this.#registered.has(name)) return;
    const idle = { member: this, requestId, region, round: region.round };
    this.#idle.set(name, idle);
    region.all.add(idle);
    if (!this.#isResting) region.awake.add(idle);
  }

  /** Notes the last resolved ts of its region for the next `flush`. */
  catchUp(idle: IdleSubscription): this {
    const { id, ts, round } = idle.region;
    if (idle.round === round) return this;
    idle.round = round;
    const requestId = ownIdOf(idle.requestId);
    const name = `${requestId}/${ts}`;
    if (this.#resolved.get(name)?.regions.push(id) === undefined)
      this.#resolved.set(name, { regions: [id], ts, requestId });
    return this;
  }

  /** The rows below the resolved ts of an idle subscription have come in earlier messages. */
  flush(resolved?: ResolvedTs): void {
    for (const resolvedTs of this.#resolved.values()) this.#push({ resolvedTs });
    this.#resolved.clear();
    if (this.#events.length > 0) this.#push({ events: this.#events });
    this.#events = [];
    if (resolved === undefined) return;
    for (const region of resolved.regions) {
      const registration = this.#registered.get(nameOf(resolved.requestId, region));
      if (registration !== undefined) registration.resolvedTs = resolved.ts;
    }
    this.#push({ resolvedTs: { ...resolved, requestId: ownIdOf(resolved.requestId) } });
  }

  setResting(isResting: boolean): void {
    this.#isResting = isResting;
    for (const idle of this.#idle.values()) {
      if (isResting) idle.region.awake.delete(idle);
      else {
        idle.region.awake.add(idle);
        this.catchUp(idle);
      }
    }
    this.flush();
  }

  /** Any message ends a rest. */
  wake(): void {
    if (this.#isResting) this.#push({});
  }

  /** Delivers what has come so far, and then `failure`. */
  end(failure: Pick<CallFailure, "code" | "message">): void {
    for (const name of this.#idle.keys()) this.#endIdle(name);
    this.flush();
    this.#inbox.end(failure);
    this.owner.members.delete(this);
  }

  #endIdle(name: string): void {
    const idle = this.#idle.get(name);
    if (idle === undefined) return;
    this.catchUp(idle);
    this.#idle.delete(name);
    idle.region.all.delete(idle);
    idle.region.awake.delete(idle);
  }

  #push(fields: Partial<ChangeDataEvent>): void {
    const message = ChangeDataEvent.make(fields);
    let bytes = ITEM_BYTES;
    for (const { event } of message.events) {
      for (const row of event?.case === "entries" ? event.value.entries : []) {
        bytes += ITEM_BYTES + row.key.length + row.value.length + row.oldValue.length;
        if (row.commitTs > this.owner.commitTs) this.owner.commitTs = row.commitTs;
        if (row.type !== Event_LogType.PREWRITE) this.owner.onOutcome(row.commitTs);
      }
    }
    this.#unreadBytes += bytes;
    this.#inbox.push(message, () => {
      this.#unreadBytes -= bytes;
      this.#ports.taken();
    });
  }
}
