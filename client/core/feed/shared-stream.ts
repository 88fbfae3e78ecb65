/**
 * One stream to a store, shared by the watches of a client. Each member sees a stream of its own,
 * with its own request ids. A member that does not read, or that the store denies, is moved to
 * another stream, so that it neither delays nor ends the others.
 */
import {
  type ChangeDataEvent,
  ChangeDataRequest,
  type Event,
} from "../../../engine/protocol/gen/cdcpb.ts";
import { CANCELLED, PERMISSION_DENIED, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import type { CallFailure, FeedStream, Ports } from "../ports.ts";
import { Ending } from "../calls/signals.ts";
import { type IdleRegion, SILENT_CHECKS } from "./idle-subscriptions.ts";
import { Member, memberIdOf, type Owner } from "./member.ts";
import { wrongFeedSource } from "../calls/wrong-node.ts";

const CHECK_MS = 1000;
/**
 * After so many idle resolved timestamps, the stream lets other I/O run. A client that cannot keep
 * up with the rounds would otherwise read ever more of them at once, until its calls time out.
 */
const IDLE_EVENTS_PER_TURN = 4096;

export interface Sharing {
  readonly ports: Ports;
  /** A group that no watch is in yet. */
  readonly newGroup: () => number;
  readonly store: number;
  /** Later watches must get a new stream. */
  readonly stopSharing: () => void;
}

type Failure = Pick<CallFailure, "code" | "message">;

export class SharedStream {
  readonly #stream: FeedStream;
  readonly #sharing: Sharing;
  readonly #members = new Map<number, Member>();
  readonly #regions = new Map<number, IdleRegion<Member>>();
  readonly #ended = new Ending();
  #joined = 0;
  #idleEvents = 0;
  /**
   * Whether the store takes requests to resolve. Never true with TiKV, or below feature level 8.
   */
  #acceptsResolve = false;
  /** Whether such a request may also leave out the regions. Never true below feature level 9. */
  #acceptsResolveAll = false;
  /** Set while the only member has too much unread. */
  #resume: (() => void) | undefined;

  constructor(stream: FeedStream, sharing: Sharing) {
    this.#stream = stream;
    this.#sharing = sharing;
    void this.#read();
    void this.#checkRegions();
  }

  join(owner: Owner): Member {
    const member: Member = new Member((this.#joined += 1), owner, {
      acceptsResolve: () => this.#acceptsResolve,
      acceptsResolveAll: () => this.#acceptsResolveAll,
      send: (request) => this.#stream.send(request),
      taken: () => this.#resume?.(),
      leave: () => this.#remove(member, { code: CANCELLED, message: "cancelled" }),
    });
    this.#members.set(member.id, member);
    this.#resume?.();
    return member;
  }

  async #read(): Promise<void> {
    for (;;) {
      const answer = await this.#stream.receive();
      if (this.#ended.aborted) return;
      if (!answer.ok) return this.#onFailure(answer);
      this.#onMessage(answer.reply);
      if (this.#idleEvents >= IDLE_EVENTS_PER_TURN) {
        this.#idleEvents = 0;
        await this.#sharing.ports.clock.sleep(0, this.#ended);
      }
      while (this.#members.size === 1 && [...this.#members.values()][0]!.isFull)
        await new Promise<void>((resolve) => (this.#resume = resolve));
      this.#resume = undefined;
    }
  }

  #onMessage({ events, resolvedTs }: ChangeDataEvent): void {
    const touched = new Set<Member>();
    for (const event of events) this.#onEvent(event, touched);
    const resolved = resolvedTs && this.#members.get(memberIdOf(resolvedTs.requestId));
    if (resolved !== undefined) touched.add(resolved);
    for (const member of touched) {
      const hasFallenBehind = member.isFull && this.#members.size > 1;
      member.flush(member === resolved ? resolvedTs : undefined);
      if (!hasFallenBehind) continue;
      member.owner.group = this.#sharing.newGroup();
      this.#remove(member, { code: UNAVAILABLE, message: "the watch has fallen behind" });
    }
  }

  #onEvent(given: Event, touched: Set<Member>): void {
    const { regionId, requestId, idleResolvedTs, event } = given;
    // The members leave such a stream one by one. If they could join it again, they would keep it
    // open for each other.
    if (event?.case === "error" && wrongFeedSource(event.value, this.#sharing.store) !== undefined)
      this.#sharing.stopSharing();
    this.#acceptsResolve ||= given.acceptsResolve;
    this.#acceptsResolveAll ||= given.acceptsResolveAll;
    if (idleResolvedTs !== 0n) {
      const region = this.#regionOf(regionId);
      if (idleResolvedTs > region.ts) region.silentChecks = 0;
      region.ts = idleResolvedTs;
      region.round += 1;
      this.#idleEvents += 1;
      for (const idle of region.awake) touched.add(idle.member.onRound(idle));
      return;
    }
    const member = this.#members.get(memberIdOf(requestId));
    if (member === undefined) return;
    touched.add(member);
    if (given.idle !== undefined) member.onIdle(requestId, this.#regionOf(regionId));
    else if (given.sharedResolvedTs !== 0n) member.onSharedTs(given);
    else member.onEvent(given);
  }

  #regionOf(id: number): IdleRegion<Member> {
    return this.#regions.getOrInsertComputed(id, () => ({
      id,
      ts: 0n,
      round: 0,
      silentChecks: 0,
      all: new Set(),
      awake: new Set(),
    }));
  }

  /** Resting watches have no timer for stalls. A store that hangs or is cut off sends nothing. */
  async #checkRegions(): Promise<void> {
    const { ports } = this.#sharing;
    while (!this.#ended.aborted && ports.closed?.aborted !== true) {
      await ports.clock.sleep(CHECK_MS, this.#ended);
      for (const region of this.#regions.values()) {
        if (region.all.size === 0) this.#regions.delete(region.id);
        if ((region.silentChecks += 1) !== SILENT_CHECKS) continue;
        for (const idle of region.all) idle.member.onSilence(idle);
      }
    }
  }

  #remove(member: Member, failure: Failure): void {
    if (!this.#members.delete(member.id)) return;
    member.end(failure);
    this.#resume?.();
    if (this.#members.size === 0) {
      this.#end();
      return;
    }
    const request = { case: "deregister", value: {} } as const;
    for (const requestId of member.requestIds)
      this.#stream.send(ChangeDataRequest.make({ requestId, request }));
  }

  /** A denial ends the stream and names no registration, so it is final only for a sole member. */
  #onFailure(failure: Failure): void {
    const members = [...this.#members.values()];
    const isAmbiguous = failure.code === PERMISSION_DENIED && this.#joined > 1;
    if (isAmbiguous) {
      const suspects = members.filter(({ isAcknowledged }) => !isAcknowledged);
      const half = members.length >> 1;
      const isSubset = suspects.length > 0 && suspects.length < members.length;
      for (const subset of isSubset ? [suspects] : [members.slice(0, half), members.slice(half)]) {
        const group = this.#sharing.newGroup();
        for (const { owner } of subset) owner.group = group;
      }
    }
    this.#members.clear();
    this.#end();
    for (const member of members)
      member.end(isAmbiguous ? { code: UNAVAILABLE, message: failure.message } : failure);
  }

  #end(): void {
    this.#ended.abort();
    this.#stream.cancel();
    this.#sharing.stopSharing();
  }
}
