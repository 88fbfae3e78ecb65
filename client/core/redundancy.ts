/**
 * Gathers the evidence for `checkRedundancy` from the nodes themselves, because heartbeats are up
 * to a minute old and say nothing of the links between followers.
 */
import {
  absentMembers,
  concernsMembers,
  placesVoters,
  storesToConnect,
} from "../../engine/placement/admin/redundancy/check.ts";
import { counts } from "../../engine/placement/admin/redundancy/quorum.ts";
import {
  absentStores,
  regionObjection,
  regionsToCheck,
  voterSetsOf,
} from "../../engine/placement/admin/redundancy/regions.ts";
import type {
  Change,
  Decision,
  Evidence,
  Findings,
  Layout,
  RegionFinding,
  StoreFinding,
} from "../../engine/placement/admin/redundancy/types.ts";
import { APIVersion, Context, RawBatchGetRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { RawBatchGetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, type Region, StoreState } from "../../engine/protocol/gen/metapb.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";

export interface Probes {
  readonly clusterId: () => Promise<bigint>;
  readonly store: (id: number) => Promise<StoreFinding>;
  /** The response of the store `to`, or why there is none. The store `via` forwards the call. */
  readonly read: (
    to: number,
    request: RawBatchGetRequest,
    via?: number,
  ) => Promise<RawBatchGetResponse | string>;
  /** A member counts once it has applied an entry that was committed after this call. */
  readonly members: (names: readonly string[]) => Promise<Findings<string>>;
  /** Which of the members `to` the member `from` reaches on their peer ports. */
  readonly memberLinks: (from: string, to: readonly string[]) => Promise<Findings<string>>;
}

const REGIONS_AT_ONCE = 64;
/** How often a region is checked whose replicas change meanwhile. */
const REGION_ATTEMPTS = 3;

export async function gatherEvidence(
  change: Change,
  layout: Layout,
  probes: Probes,
): Promise<Evidence> {
  const [ofMembers, ofStores] = await Promise.all([
    memberEvidence(change, layout, probes),
    new StoreSurvey(change, layout, probes).run(),
  ]);
  return { ...ofMembers, ...ofStores };
}

/** Whether the change is refused only for reasons that a later check may no longer find. */
export const mayPass = ({ objections }: Decision): boolean =>
  objections.length > 0 &&
  objections.every(({ cause }) => cause === "changing" || cause === "lagging");

async function memberEvidence(
  change: Change,
  layout: Layout,
  probes: Probes,
): Promise<Pick<Evidence, "members" | "memberLinks">> {
  if (!concernsMembers(change)) return { members: new Map(), memberLinks: new Map() };
  const all = layout.members.map(({ name }) => name);
  const staying = all.filter((name) => !absentMembers(change).includes(name));
  const members = await probes.members(change.type === "stop" ? staying : all);
  const counted = staying.filter((name) => counts(members, name));
  const links = counted.map(async (from) => {
    const others = counted.filter((name) => name !== from);
    return [
      from,
      others.length === 0 ? new Map() : await probes.memberLinks(from, others),
    ] as const;
  });
  return { members, memberLinks: new Map(await Promise.all(links)) };
}

/** Asks about each store and each link once. */
class StoreSurvey {
  readonly stores = new Map<number, StoreFinding>();
  readonly storeLinks = new Map<number, Map<number, string | undefined>>();
  readonly #change: Change;
  readonly #layout: Layout;
  readonly #probes: Probes;
  readonly #asked = new Map<string, Promise<void>>();

  constructor(change: Change, layout: Layout, probes: Probes) {
    this.#change = change;
    this.#layout = layout;
    this.#probes = probes;
  }

  /** Each part ends after its first batch with a problem, so that a hang costs one timeout. */
  async run(): Promise<Pick<Evidence, "stores" | "storeLinks" | "regions">> {
    const [change, layout] = [this.#change, this.#layout];
    if (change.type === "remove_stores" || placesVoters(change, layout)) {
      const present = layout.stores.filter(({ state }) => state !== StoreState.Tombstone);
      await Promise.all(present.map(({ id }) => this.#store(id)));
    }
    const regions = new Map<number, RegionFinding>();
    const concerned = regionsToCheck(change, layout);
    for (let at = 0; at < concerned.length; at += REGIONS_AT_ONCE) {
      const batch = concerned.slice(at, at + REGIONS_AT_ONCE);
      const found = await Promise.all(batch.map((region) => this.#region(region)));
      for (const one of found) regions.set(one.region.id, one);
      if (found.some((one) => regionObjection(change, layout, this, one) !== undefined)) break;
    }
    const connected = storesToConnect(change, layout, this);
    for (const from of connected) {
      await this.#connect([from], connected);
      if (connected.some((to) => this.storeLinks.get(from)?.get(to) !== undefined)) break;
    }
    return { stores: this.stores, storeLinks: this.storeLinks, regions };
  }

  async #region(region: Region, attempt: number = 1): Promise<RegionFinding> {
    const absent = absentStores(this.#change);
    const voters = [...new Set(voterSetsOf(this.#change, this.#layout, region).flat())].filter(
      (id) => !absent.includes(id),
    );
    const problems = await Promise.all(voters.map((id) => this.#replica(region, id)));
    // Whether a voter that leaves still works decides whether the move is a loss.
    if (this.#change.type === "move_replicas")
      await Promise.all(region.peers.map(({ storeId }) => this.#store(storeId)));
    const replicas = new Map(voters.map((id, i) => [id, problems[i]]));
    const counted = voters.filter((id) => counts(replicas, id));
    await this.#connect(counted, counted);
    const witness = region.peers.find(({ storeId }) => counted.includes(storeId));
    const peer = witness ?? region.peers.find(({ storeId }) => this.stores.get(storeId)?.isServing);
    // A read does not check `confVer`. A store answers a wrong version with its own descriptor.
    const regionEpoch = { confVer: 0, version: Number.MAX_SAFE_INTEGER };
    const reply = peer && (await this.#read({ regionId: region.id, regionEpoch, peer }));
    const actual =
      typeof reply === "object" ? reply.regionError?.epochNotMatch?.currentRegions[0] : undefined;
    const [known, found] = [region.regionEpoch, actual?.regionEpoch];
    // After a split or a merge, the list of regions is outdated too.
    if (found === undefined || found.version !== known?.version)
      return { region, isConfirmed: false, replicas };
    if (found.confVer > known.confVer && attempt < REGION_ATTEMPTS)
      return this.#region(actual!, attempt + 1);
    return { region, isConfirmed: found.confVer === known.confVer, replicas };
  }

  /** A follower read of no keys succeeds once the replica has applied what was committed. */
  async #replica({ id, regionEpoch, peers }: Region, store: number): Promise<string | undefined> {
    await this.#store(store);
    const { problem } = this.stores.get(store)!;
    const peer = peers.find(({ storeId }) => storeId === store);
    // A store that is to get a replica gets its data before its vote.
    if (problem !== undefined || peer === undefined) return problem;
    const reply = await this.#read({ regionId: id, regionEpoch, peer });
    if (typeof reply === "string") return `has not caught up or has no leader (${reply})`;
    const { regionError, pairs } = reply;
    if (regionError === undefined && pairs.length === 0) return undefined;
    return `cannot serve it (${regionError?.message ?? pairs[0]?.error?.abort})`;
  }

  #store(id: number): Promise<void> {
    return this.#once(`${id}`, async () => void this.stores.set(id, await this.#probes.store(id)));
  }

  /** A forwarded call goes to the same port as Raft messages, with the same certificate. */
  async #connect(senders: readonly number[], receivers: readonly number[]): Promise<void> {
    const link = async (from: number, to: number): Promise<void> => {
      const reply = await this.#read({ peer: Peer.make({ storeId: to }) }, from);
      const problem =
        typeof reply === "string"
          ? reply
          : reply.regionError?.storeNotMatch && "another store answers";
      this.storeLinks.set(from, (this.storeLinks.get(from) ?? new Map()).set(to, problem));
    };
    await Promise.all(
      senders.flatMap((from) =>
        receivers
          .filter((to) => to !== from)
          .map((to) => this.#once(`${from} ${to}`, () => link(from, to))),
      ),
    );
  }

  async #read(
    fields: Partial<Context> & { readonly peer: Peer },
    via?: number,
  ): Promise<RawBatchGetResponse | string> {
    const context = Context.make({
      ...fields,
      clusterId: await this.#probes.clusterId(),
      apiVersion: isApiV2(this.#layout.stores) ? APIVersion.V2 : APIVersion.V1,
      replicaRead: true,
    });
    return this.#probes.read(fields.peer.storeId, RawBatchGetRequest.make({ context }), via);
  }

  #once(name: string, ask: () => Promise<void>): Promise<void> {
    return this.#asked.getOrInsertComputed(name, () => ask());
  }
}
