/** The client's store cache: addresses, labels, and which stores have recently failed. */
import {
  allows,
  BASE_LEVEL,
  type Feature,
  type FeatureLevel,
  levelOfTag,
} from "../../base/features.ts";
import type { Peer, Store } from "../../protocol/gen/metapb.ts";
import { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { Placement } from "../pd/placement.ts";
import type { Ports } from "../ports.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";

/** Otherwise every read would wait for a nearby store that is down. */
const AVOID_MS = 10_000;
/** Operators change labels while a store runs. */
const LABELS_TTL_MS = 60_000;
const REFRESH_TIMEOUT_MS = 3000;
/** Calls that fail together count as one sign that a store is unreachable. */
const UNREACHABLE_INTERVAL_MS = 1000;
/** While many calls fail, the address of their store is looked up only this often. */
const RECHECK_MS = 1000;

/** The state of a store whose last call was lost. */
interface Silence {
  /** The region of the first lost call. */
  readonly region: number;
  reportedMs: number;
}

interface Labelled {
  readonly labels: Store["labels"];
  expiresMs: number;
}

export class StoreCache {
  readonly #ports: Ports;
  readonly #placement: Placement;
  readonly #addresses = new Map<number, string>();
  readonly #labels = new Map<number, Labelled>();
  readonly #levels = new Map<number, FeatureLevel>();
  readonly #avoidedUntilMs = new Map<number, number>();
  readonly #silences = new Map<number, Silence>();
  readonly #lookups = new SharedLookups<number, string | undefined>();
  readonly #lookedUpMs = new Map<number, number>();

  constructor(ports: Ports, placement: Placement) {
    this.#ports = ports;
    this.#placement = placement;
  }

  /** Undefined if the store was removed. */
  async addressOf(backoff: Backoff, id: number): Promise<string | undefined> {
    return this.#addresses.get(id) ?? this.#lookUp(backoff, id);
  }

  forgetAddress(id: number): void {
    this.#addresses.delete(id);
  }

  /** Forgets the address unless PD has just confirmed it. */
  forgetOldAddress(id: number): void {
    const ageMs = this.#ports.clock.nowMs() - (this.#lookedUpMs.get(id) ?? -Infinity);
    if (ageMs >= RECHECK_MS) this.forgetAddress(id);
  }

  /** The answer dates from the last lookup of the store's address. */
  supports(id: number, feature: Feature): boolean {
    return allows(this.#levels.get(id) ?? BASE_LEVEL, feature);
  }

  /** True once a store has named a feature level, which TiKV's do not. */
  get areRutile(): boolean {
    for (const level of this.#levels.values()) if (level > BASE_LEVEL) return true;
    return false;
  }

  /** As of now, because the store may have been upgraded. False if it was removed. */
  async lacks(backoff: Backoff, id: number, feature: Feature): Promise<boolean> {
    if (this.supports(id, feature)) return false;
    this.forgetAddress(id);
    return (await this.addressOf(backoff, id)) !== undefined && !this.supports(id, feature);
  }

  noteReply(id: number): void {
    this.#silences.delete(id);
  }

  /** Whether a call to the store was lost since its last reply. */
  isSilent(id: number): boolean {
    return this.#silences.has(id);
  }

  /** True if the store seems unreachable: calls for two regions are lost with no reply between. */
  noteLoss(id: number, region: number): boolean {
    const silence = this.#silences.get(id) ?? { region, reportedMs: -Infinity };
    this.#silences.set(id, silence);
    const nowMs = this.#ports.clock.nowMs();
    if (silence.region === region || nowMs - silence.reportedMs < UNREACHABLE_INTERVAL_MS)
      return false;
    silence.reportedMs = nowMs;
    return true;
  }

  /** Leaves the store out of `matching` for a while. */
  avoid(id: number): void {
    this.forgetAddress(id);
    this.#avoidedUntilMs.set(id, this.#ports.clock.nowMs() + AVOID_MS);
  }

  /** The peers with data whose stores have all of `labels`. As in PD, keys ignore case. */
  async matching(
    backoff: Backoff,
    peers: readonly Peer[],
    labels: Readonly<Record<string, string>>,
  ): Promise<readonly Peer[]> {
    const found: Peer[] = [];
    for (const peer of peers) {
      const untilMs = this.#avoidedUntilMs.get(peer.storeId) ?? -Infinity;
      if (peer.isWitness || this.#ports.clock.nowMs() < untilMs) continue;
      const own = await this.#labelsOf(backoff, peer.storeId);
      const matches = Object.entries(labels).every(([key, value]) =>
        own.some((label) => label.value === value && label.key.toLowerCase() === key.toLowerCase()),
      );
      if (matches) found.push(peer);
    }
    return found;
  }

  async #labelsOf(backoff: Backoff, id: number): Promise<Store["labels"]> {
    const known = this.#labels.get(id);
    const nowMs = this.#ports.clock.nowMs();
    if (known === undefined) await this.#lookUp(backoff, id);
    else if (nowMs >= known.expiresMs) {
      known.expiresMs = nowMs + LABELS_TTL_MS;
      void this.#refresh(id);
    }
    return this.#labels.get(id)?.labels ?? [];
  }

  /** Runs in the background, as PD may be far away. After a failure the old labels stay. */
  async #refresh(id: number): Promise<void> {
    try {
      const backoff = new Backoff(this.#ports, REFRESH_TIMEOUT_MS, undefined);
      await this.#lookUp(backoff, id);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
  }

  #lookUp(backoff: Backoff, id: number): Promise<string | undefined> {
    return this.#lookups.run(backoff, id, async (own) =>
      this.#remember(id, await this.#placement.store(own, id)),
    );
  }

  /** Returns the address. */
  #remember(id: number, store: Store | undefined): string | undefined {
    const expiresMs = this.#ports.clock.nowMs() + LABELS_TTL_MS;
    this.#labels.set(id, { labels: store?.labels ?? [], expiresMs });
    if (store === undefined || store.address === "") return undefined;
    this.#levels.set(id, levelOfTag(store.gitHash));
    this.#lookedUpMs.set(id, this.#ports.clock.nowMs());
    this.#addresses.set(id, store.address);
    return store.address;
  }
}
