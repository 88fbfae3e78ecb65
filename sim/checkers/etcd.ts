/**
 * Checks the etcd services from what clients see. Writers and watches must agree on the events of
 * every revision, and a watch that passes a revision in silence claims that it has none. So a watch
 * can lose, repeat or reorder nothing. A lease must last its TTL on the monotonic clock of a
 * member: as in etcd, the leader measures it, and no member knows the true time.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { WatchResponse } from "../../engine/protocol/gen/etcdserverpb.ts";
import { type Event, Event_EventType } from "../../engine/protocol/gen/mvccpb.ts";
import { readClock } from "../clock/clock.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";

export interface Change {
  readonly key: string;
  /** Undefined for a deletion. */
  readonly value: string | undefined;
}

export const ALL_KEYS = "k/";
/** The prefixes that are watched. */
export const PREFIXES: readonly string[] = [ALL_KEYS, "k/a", "k/b"];
/** Followed by a lease's id: a key that only the end of this lease deletes. */
export const LEASE_KEYS = "k/lease/";

/** What the monotonic clock of each member shows at one moment, in milliseconds. */
type Readings = readonly number[];

interface LeaseTimes {
  readonly promised?: Readings;
  readonly ended?: Readings;
}

const VALUE_CHARACTERS = 24;

export class EtcdChecker {
  /** The greatest revision that any client has seen. */
  revision = 1;
  /** The greatest revision that a client has asked to compact. */
  compacted = 0;
  readonly #world: World;
  readonly #claims = new Map<string, { readonly client: string; readonly text: string }>();
  readonly #leases = new Map<string, LeaseTimes>();
  readonly #hasGc: boolean;
  /**
   * Until the first write, PD keeps only the last move of the safe point, and reports the earlier
   * ones as compacted. Such a revision must therefore precede every write.
   */
  #compactedByGc = 0;
  #firstWrite = Infinity;

  /** With GC, PD uses revisions of its own to publish safe points. */
  constructor(world: World, hasGc = false) {
    this.#hasGc = hasGc;
    this.#world = world;
  }

  /** A reply must have at least the revision that was known when its call began. */
  replied(client: string, revision: number, atLeast: number): void {
    this.revision = Math.max(this.revision, revision);
    if (revision >= atLeast) return passed(this.#world, "etcd revisions");
    const text = `${client} got revision ${revision}, but it must be at least ${atLeast}`;
    violated(this.#world, "etcd revisions", text, { nodes: [client] });
  }

  /** `changes` are all that `revision` did below `prefix`. */
  claim(client: string, prefix: string, revision: number, changes: readonly Change[]): void {
    if (changes.length > 0) this.#firstWrite = Math.min(this.#firstWrite, revision);
    if (this.#firstWrite <= this.#compactedByGc)
      this.fail(client, `saw a write at ${this.#firstWrite}, which PD compacted unasked`);
    if (prefix === ALL_KEYS && changes.length === 0 && !this.#hasGc)
      this.fail(client, `missed revision ${revision}`);
    for (const scope of PREFIXES.filter((each) => each.startsWith(prefix))) {
      const inScope = changes.filter(({ key }) => scope === prefix || key.startsWith(scope));
      const text = inScope.map(describe).join(", ");
      const first = this.#claims.get(`${scope} ${revision}`);
      if (first === undefined) this.#claims.set(`${scope} ${revision}`, { client, text });
      else if (first.text === text) passed(this.#world, "watches");
      else
        this.fail(
          client,
          `saw [${text}] in ${scope} at revision ${revision}, but ${first.client} saw [${first.text}]`,
        );
    }
  }

  /** Checks a response to a watch that expects revision `next`, and returns the one after it. */
  watched(client: string, prefix: string, next: number, response: WatchResponse): number {
    const { events, header, canceled, compactRevision } = response;
    if (canceled) {
      const isUnasked = compactRevision > this.compacted;
      const isByGc = isUnasked && this.#hasGc && compactRevision < this.#firstWrite;
      if (isByGc) this.#compactedByGc = Math.max(this.#compactedByGc, compactRevision);
      if (compactRevision <= next || (isUnasked && !isByGc)) {
        this.fail(client, `was cancelled at revision ${next}, compacted at ${compactRevision}`);
      }
      return compactRevision;
    }
    if (response.created) return next;
    const revisions = events.map(({ kv }) => kv?.modRevision ?? 0);
    const last = revisions.at(-1) ?? header?.revision ?? 0;
    if (last < next - 1 || revisions.some((each, i) => each < (revisions[i - 1] ?? next))) {
      this.fail(
        client,
        `expected revision ${next}, but got [${revisions.join(", ")}] up to ${last}`,
      );
    }
    for (let revision = next; revision <= last; revision++) {
      const changes = events.filter((_, i) => revisions[i] === revision).map(changeOf);
      this.claim(client, prefix, revision, changes);
      for (const { key, value } of changes) {
        if (value === undefined && key.startsWith(LEASE_KEYS)) this.leaseEnded(client, key);
      }
    }
    this.revision = Math.max(this.revision, last);
    return last + 1;
  }

  readClocks(): Readings {
    const { members, timeUs } = this.#world;
    return members.map(({ clock }) => readClock(clock, timeUs).monotonicMs);
  }

  /** `sent` is from when the grant or renewal was sent. */
  leasePromised(client: string, key: string, sent: Readings, ttlSeconds: number): void {
    const lease = this.#leases.get(key);
    const promised = sent.map((ms, i) =>
      Math.max(ms + ttlSeconds * 1000, lease?.promised?.[i] ?? -Infinity),
    );
    this.#checkLease(client, key, { ...lease, promised });
  }

  leaseEnded(client: string, key: string): void {
    this.#checkLease(client, key, { ended: this.readClocks(), ...this.#leases.get(key) });
  }

  fail(client: string, what: string): void {
    violated(this.#world, "watches", `${client} ${what}`, { nodes: [client] });
  }

  #checkLease(client: string, key: string, lease: LeaseTimes): void {
    this.#leases.set(key, lease);
    const { promised = [-Infinity], ended = [] } = lease;
    const earlyMs = Math.min(...promised.map((ms, i) => ms - (ended[i] ?? Infinity)));
    if (earlyMs <= 0) return passed(this.#world, "etcd leases");
    const text = `the lease of ${key} ended ${earlyMs} ms early`;
    violated(this.#world, "etcd leases", text, { nodes: [client] });
  }
}

const changeOf = ({ type, kv }: Event): Change => ({
  key: kv?.key ?? "",
  value:
    type === Event_EventType.PUT && kv
      ? keyFromBytes(kv.value.subarray(0, VALUE_CHARACTERS))
      : undefined,
});

const describe = ({ key, value }: Change): string =>
  value === undefined ? `delete ${key}` : `${key}=${value.slice(0, VALUE_CHARACTERS).trimEnd()}`;
