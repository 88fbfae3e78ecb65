/** PD members find each other at new addresses. The network is a map from URLs to members. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { PeerId } from "../../../engine/base/ids.ts";
import { addressOf, type MemberPeer } from "../../../engine/placement/catalog/peers.ts";
import type { Member, PlacementState } from "../../../engine/placement/index.ts";
import { ADDRESSES_PATH, MemberLocator } from "../../../server/node/member-locator.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/member-locator");

const IDS = [1, 2, 3];
const [OLD, NEW] = [1000, 2000];
const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
const memberAt = (id: number, port: number): Member => ({
  id: PeerId(id),
  name: `pd${id}`,
  peerUrls: [urlOf(port)],
  clientUrls: [],
});
const recorded = (id: number): Member => memberAt(id, OLD + id);

class Network {
  fetches = 0;
  /** The first member has founded the cluster alone, and the others have joined. */
  readonly peers: MemberPeer[] = IDS.map((id) => ({
    id: PeerId(id),
    directory: id - 1,
    role: "voter",
    address: addressOf(recorded(id), id > 1),
  }));
  readonly #nodes = new Map<string, { self: Member; locator: MemberLocator }>();

  start(
    self: Member,
    initial: readonly Member[],
    join: readonly string[],
    other = {},
  ): MemberLocator {
    const state = {
      config: { id: self.id, members: [self, ...initial.filter(({ id }) => id !== self.id)] },
      catalog: { peers: this.peers, clusterId: 7n },
      discovery: { peers: [], removed: false },
      directory: self.id - 1,
      ...other,
    } as unknown as PlacementState;
    const locator: MemberLocator = new MemberLocator({
      state: () => state,
      join,
      answers: (name) =>
        this.#nodes.get(locator.peerUrls(recorded(Number(name[2])))[0]!)?.self.name === name,
      fetch: async (url, path) => this.#page(url, path),
      onMoved: () => undefined,
    });
    this.#nodes.set(self.peerUrls[0]!, { self, locator });
    return locator;
  }

  async search(): Promise<void> {
    for (let round = 0; round < 6; round++)
      for (const { locator } of this.#nodes.values()) await locator.search();
  }

  #page(url: string, path: string): string {
    this.fetches += 1;
    const locator = this.#nodes.get(url)?.locator;
    if (locator === undefined) throw new Error("connection refused");
    const { pathname, searchParams } = new URL(path, url);
    if (pathname === ADDRESSES_PATH) return locator.page(searchParams.get("from")).body;
    const members = IDS.map((id) => ({ peer_urls: locator.peerUrls(recorded(id)) }));
    return JSON.stringify({ members });
  }
}

test("members that move or swap their addresses find each other with either flag", async () => {
  const all = IDS.flatMap((id) => [OLD + id, NEW + id]);
  const anyPorts = fc.shuffledSubarray(all, { minLength: 3, maxLength: 3 });
  const holds = async (ports: readonly number[], joins: boolean): Promise<void> => {
    const network = new Network();
    const members = IDS.map((id) => memberAt(id, ports[id - 1]!));
    const locators = members.map((self) =>
      network.start(self, joins ? [] : members, joins && self.id > 1 ? members[0]!.peerUrls : []),
    );
    await network.search();
    for (const locator of locators) {
      for (const { id, peerUrls } of members) {
        // The engine itself takes a founder's URL from --initial-cluster.
        const known = !joins && id === 1 ? members[0]! : recorded(id);
        assert.equal(locator.peerUrls(known), peerUrls);
      }
    }
  };
  await fc.assert(fc.property(anyPorts, fc.boolean(), holds));
});

test("members at their recorded addresses search for nothing, despite an outdated flag", async () => {
  const network = new Network();
  const [first] = IDS.map((id) => network.start(recorded(id), [memberAt(2, NEW)], []));
  await network.search();
  assert.equal([network.fetches, first!.peerUrls(recorded(2))], [0, recorded(2).peerUrls]);
});

test("a namesake with another directory or cluster is not taken for a missing member", async () => {
  const namesakes = [
    [2, { directory: 99 }],
    [1, { catalog: { peers: [], clusterId: 8n } }],
    [1, { catalog: { peers: [] } }],
  ] as const;
  for (const [id, other] of namesakes) {
    const network = new Network();
    const locator = network.start(recorded(3), [], []);
    network.start(memberAt(id, NEW), [], [], other);
    locator.page(urlOf(NEW));
    await network.search();
    assert.equal(locator.peerUrls(recorded(id)), recorded(id).peerUrls);
  }
});

test("the address at which a member was found does not apply to its replacement", async () => {
  const network = new Network();
  const locator = network.start(recorded(1), [], []);
  network.start(memberAt(2, NEW), [], []);
  await network.search();
  assert.equal(locator.peerUrls(recorded(2)), [urlOf(NEW)]);
  network.peers[1] = { ...network.peers[1]!, directory: 99 };
  assert.equal(locator.peerUrls(recorded(2)), recorded(2).peerUrls);
});

test.run();
