/**
 * Finds PD members whose peer URLs have changed. After a `--join` the catalog records the members'
 * URLs, but only a quorum can correct them, and a quorum needs them. So a member that misses
 * another tries the URLs from its flags and from the other members, and tells them its own.
 *
 * Such a URL is only a hint. It is used once the member's own data directory answers there.
 */
import { findPeer, hasAddresses } from "../../engine/placement/catalog/peers.ts";
import { findMember, otherMembers } from "../../engine/placement/discovery.ts";
import type { Member, PlacementState } from "../../engine/placement/index.ts";
import { json, type Page } from "../../runtime/http/server.ts";
import { parseAddress } from "../../runtime/network/address.ts";
import { list, object, string } from "../pd-api/input.ts";

/** The route of `MemberLocator.page`, on the peer port. */
export const ADDRESSES_PATH = "/rutile/addresses";
export const SEARCH_MS = 1000;
const MAX_HINTS = 64;

export interface LocatorPorts {
  readonly state: () => PlacementState;
  /** The client URLs of `--join`. */
  readonly join: readonly string[];
  /**
   * Whether the member answers at the URL that is used for it, and no problem is reported of it.
   */
  readonly answers: (name: string) => boolean;
  readonly fetch: (url: string, path: string) => Promise<string>;
  readonly onMoved: (name: string, url: string) => void;
}

type Reply = Readonly<Record<string, unknown>>;

export class MemberLocator {
  readonly #ports: LocatorPorts;
  /** Where members were found, by name, and the number of the directory that answered. */
  readonly #found = new Map<string, { readonly url: string; readonly directory: number }>();
  #hints = new Set<string>();
  #isSearching = false;

  constructor(ports: LocatorPorts) {
    this.#ports = ports;
  }

  /** Returns the member's current peer URLs. Those of `member` are the engine's. */
  peerUrls({ name, peerUrls }: Pick<Member, "name" | "peerUrls">): readonly string[] {
    const self = this.#self();
    if (name === self.name) return self.peerUrls;
    const found = this.#found.get(name);
    // A member that was replaced since then has another directory.
    const isCurrent = found !== undefined && found.directory === this.#directoryOf(name);
    return isCurrent && !peerUrls.includes(found.url) ? [found.url] : peerUrls;
  }

  /** Says who this member is and where it finds the others. `from` is the caller's peer URL. */
  page(from: string | null): Page {
    const { catalog, directory } = this.#ports.state();
    if (from !== null) this.#addHint(from);
    const members = this.#others().map((member) => ({ peer_urls: this.peerUrls(member) }));
    const cluster = catalog.clusterId?.toString();
    return json({ name: this.#self().name, cluster, directory, members });
  }

  /** Call it regularly. It sends nothing while all members are at their recorded URLs. */
  async search(): Promise<void> {
    if (this.#isSearching || !this.#isNeeded()) return;
    this.#isSearching = true;
    const { state, join, onMoved } = this.#ports;
    const own = this.#self().peerUrls;
    const known = [...state().config.members, ...this.#others()];
    const urls = new Set([
      ...known.flatMap((member) => [...member.peerUrls, ...this.peerUrls(member)]),
      ...state().catalog.peers.flatMap(({ role, address }) =>
        role === "removed" ? [] : (address?.peerUrls ?? []),
      ),
      ...this.#hints,
    ]);
    for (const url of own) urls.delete(url);
    this.#hints = new Set();
    const path = `${ADDRESSES_PATH}?from=${encodeURIComponent(own[0] ?? "")}`;
    const [replies] = await Promise.all([
      Promise.all([...urls].map((url) => this.#ask(url, path))),
      Promise.all(join.map((url) => this.#ask(url, "/pd/api/v1/members"))),
    ]);
    for (const member of this.#others()) {
      const answering = [...urls].filter((_, i) => this.#isFrom(member, replies[i]));
      const [url] = answering;
      if (url === undefined || this.peerUrls(member).some((one) => answering.includes(one)))
        continue;
      this.#found.set(member.name, { url, directory: this.#directoryOf(member.name)! });
      onMoved(member.name, url);
    }
    this.#isSearching = false;
  }

  #isNeeded(): boolean {
    const { catalog, config, discovery } = this.#ports.state();
    if (discovery.removed || !hasAddresses([...catalog.peers, ...discovery.peers])) return false;
    // Until a move is recorded, the others forget it when they restart.
    const recorded = findPeer(catalog.peers, config.id)?.address?.peerUrls[0];
    const hasMoved = recorded !== this.#self().peerUrls[0];
    // A member that was down during a move must be told too.
    return (
      hasMoved || [this.#self(), ...this.#others()].some(({ name }) => !this.#ports.answers(name))
    );
  }

  /** Fetches a page that lists members, and keeps their URLs for the next search. */
  async #ask(url: string, path: string): Promise<Reply | undefined> {
    try {
      const reply = object(JSON.parse(await this.#ports.fetch(url, path)), "the reply");
      if (!this.#mayBeOfCluster(reply)) return undefined;
      for (const member of list(reply["members"], "members", object))
        for (const hint of list(member["peer_urls"], "peer_urls", string)) this.#addHint(hint);
      return reply;
    } catch {
      // No member listens there.
      return undefined;
    }
  }

  /** A member learns the cluster's id from its log, so it may not know it yet. */
  #mayBeOfCluster({ cluster }: Reply): boolean {
    const own = this.#ports.state().catalog.clusterId?.toString();
    return cluster === undefined || own === undefined || cluster === own;
  }

  #isFrom({ name }: Member, reply: Reply | undefined): boolean {
    const directory = this.#directoryOf(name);
    if (reply?.["name"] !== name || reply["directory"] !== directory) return false;
    // The directory of a sole founder has no number, just as an empty one.
    return directory !== 0 || reply["cluster"] !== undefined;
  }

  #addHint(url: string): void {
    if (this.#hints.size < MAX_HINTS && parseAddress(url) !== undefined) this.#hints.add(url);
  }

  /** Returns the number of the member's directory, or undefined if it was removed. */
  #directoryOf(name: string): number | undefined {
    const { catalog, discovery } = this.#ports.state();
    const [latest] = [...catalog.peers, ...discovery.peers]
      .filter(({ address }) => address?.name === name)
      .sort((a, b) => b.id - a.id);
    return latest?.role === "removed" ? undefined : latest?.directory;
  }

  #self(): Member {
    const { members, id } = this.#ports.state().config;
    return members.find((member) => member.id === id)!;
  }

  #others(): readonly Member[] {
    const state = this.#ports.state();
    return otherMembers(state)
      .flatMap((id) => findMember(state, id) ?? [])
      .filter(({ name }) => this.#directoryOf(name) !== undefined);
  }
}
