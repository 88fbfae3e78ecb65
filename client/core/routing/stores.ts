/** The client's store cache: addresses, labels and feature levels. */
import {
  allows,
  BASE_LEVEL,
  type Feature,
  type FeatureLevel,
  isTikvBuild,
  levelOfTag,
} from "../../../engine/base/features.ts";
import type { Peer, Store } from "../../../engine/protocol/gen/metapb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Placement } from "../pd/placement.ts";
import type { Ports } from "../ports.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";
import { Background, LOOKUP_MS } from "../calls/background.ts";

/** Operators change labels while a store runs. */
const LABELS_TTL_MS = 60_000;
/** While many calls fail, the address of their store is looked up only this often. */
const RECHECK_MS = 1000;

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
  #areTikv = false;
  readonly #refreshes: Background<number>;
  readonly #lookups = new SharedLookups<number, string | undefined>();
  readonly #lookedUpMs = new Map<number, number>();

  constructor(ports: Ports, placement: Placement) {
    this.#ports = ports;
    this.#placement = placement;
    this.#refreshes = new Background(ports, LOOKUP_MS);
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

  /** True once a store has named a build of TiKV. Before the first lookup, neither is known. */
  get areTikv(): boolean {
    return this.#areTikv;
  }

  /** As of now, because the store may have been upgraded. False if it was removed. */
  async lacks(backoff: Backoff, id: number, feature: Feature): Promise<boolean> {
    if (this.supports(id, feature)) return false;
    this.forgetAddress(id);
    return (await this.addressOf(backoff, id)) !== undefined && !this.supports(id, feature);
  }

  /** Looks the store up in the background. After a failure its old address and labels stay. */
  refresh(id: number): void {
    this.#refreshes.start(id, (backoff) => this.#lookUp(backoff, id));
  }

  /** The peers with data whose stores have all of `labels`. As in PD, keys ignore case. */
  async matching(
    backoff: Backoff,
    peers: readonly Peer[],
    labels: Readonly<Record<string, string>>,
  ): Promise<readonly Peer[]> {
    const found: Peer[] = [];
    for (const peer of peers) {
      if (peer.isWitness) continue;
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
      this.refresh(id);
    }
    return this.#labels.get(id)?.labels ?? [];
  }

  async #lookUp(backoff: Backoff, id: number): Promise<string | undefined> {
    try {
      return await this.#lookups.run(backoff, id, async (own) =>
        this.#remember(id, await this.#placement.store(own, id)),
      );
    } catch (error) {
      if (backoff.isAbandoned && this.#placement.hasLeader) this.refresh(id);
      throw error;
    }
  }

  /** Returns the address. */
  #remember(id: number, store: Store | undefined): string | undefined {
    const expiresMs = this.#ports.clock.nowMs() + LABELS_TTL_MS;
    this.#labels.set(id, { labels: store?.labels ?? [], expiresMs });
    if (store === undefined || store.address === "") return undefined;
    this.#levels.set(id, levelOfTag(store.gitHash));
    this.#areTikv ||= isTikvBuild(store.gitHash);
    this.#lookedUpMs.set(id, this.#ports.clock.nowMs());
    this.#addresses.set(id, store.address);
    return store.address;
  }
}
