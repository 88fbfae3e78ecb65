/** Queries on a store's state, for the status page, checkers and tests. */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import * as idMap from "../base/id-map.ts";
import type { RegionId, StoreId } from "../base/ids.ts";
import * as tree from "../base/tree.ts";
import type { KeyKinds } from "../protocol/gen/pdpb.ts";
import { members } from "../raft/configuration.ts";
import { configuration, isLeader } from "../raft/query.ts";
import { type Damaged, type Replica, regionId } from "../region/replica.ts";
import type { TableReader } from "../storage/lsm/memtable/stack.ts";
import { stackView } from "../storage/lsm/reading/view.ts";
import { mayHaveAny } from "../storage/lsm/size-estimates.ts";
import { stackOf } from "../storage/state.ts";
import type { Identity } from "../storage/types.ts";
import type { KvView } from "../storage/view.ts";
import type { StoreState } from "./state.ts";
import type { StoreDiskFailure } from "./types.ts";
import type { PeerLevels } from "../base/features.ts";
import { supportedLevel } from "./disk/feature-level.ts";
import { isDiskHung } from "./load/hung-disk.ts";
import { hasRawKeys } from "./reads/raw-key-search.ts";
import { isSynced } from "./timestamps/max-ts.ts";
import { latentDamage, latentDamageIn } from "./disk/latent-damage.ts";
import { isInitialized } from "../region/descriptor.ts";

/** All replicas, in ascending order of region. */
export const replicas = (state: StoreState): readonly Replica[] =>
  idMap.values(state.replicas.byId);

/** The replica with the greatest start key below `key`. It may end below `key`. */
export function replicaBefore({ replicas: all }: StoreState, key: Key): Replica | undefined {
  const cursor = tree.seekBefore(all.byStart, key);
  return cursor.valid ? idMap.get(all.byId, cursor.value) : undefined;
}

/** The applied data of all regions. Corrupt blocks read as empty. */
export const view = (state: StoreState, tables: TableReader): KvView =>
  stackView(stackOf(state.storage), tables);

/** The quarantined replicas, with the corruption found in each. */
export const damage = (state: StoreState): readonly (Damaged & { readonly region: RegionId })[] =>
  replicas(state).flatMap((replica) =>
    replica.damaged === undefined ? [] : [{ region: regionId(replica), ...replica.damaged }],
  );

/** The regions whose replicas serve although a table of theirs is damaged. */
export const regionsToRepair = (state: StoreState): readonly RegionId[] =>
  (latentDamage(state.storage).length === 0 ? [] : replicas(state))
    .filter(
      ({ damaged, region }) =>
        damaged === undefined &&
        isInitialized(region) &&
        latentDamageIn(state.storage, region) !== undefined,
    )
    .map(regionId);

/** An estimate that reads no table. With API version 2, raw keys are stored like the others. */
export function keyKinds({ storage }: StoreState): KeyKinds {
  const stack = stackOf(storage);
  const transactional = mayHaveAny(stack, "write", { start: EMPTY_KEY, end: EMPTY_KEY });
  return { raw: hasRawKeys(stack), transactional };
}

export const identity = (state: StoreState): Identity | undefined => state.identity;
export const storeId = (state: StoreState): StoreId | undefined => state.identity?.store;

/** Whether the placement driver knows this store. */
export const isJoined = (state: StoreState): boolean => state.pd.registration.type === "joined";

/** Whether the store serves all of its regions, or has so many that they start on demand. */
export const leadsAll = (state: StoreState): boolean =>
  isJoined(state) &&
  (state.replicas.activity.queued.size > 0 ||
    replicas(state).every((replica) => isLeader(replica.raft) && isSynced(state, replica)));

/** Whether any region has a peer on another store, in its descriptor or in its log. */
export const hasOtherPeers = (state: StoreState): boolean =>
  replicas(state).some(
    ({ region, raft }) => region.peers.length > 1 || members(configuration(raft)).length > 1,
  );

/** Whether work is in progress that advances by a batch in each tick. */
export const hasBackgroundWork = ({
  gc,
  space,
  feeds,
  replicas: { activity },
}: StoreState): boolean =>
  (gc.round ?? space.pass ?? feeds.round.next) !== undefined ||
  feeds.scans + feeds.bytes + activity.queued.size > 0;

/** The write error that has stopped the store, if any. */
export const diskFailure = (state: StoreState): StoreDiskFailure | undefined => state.disk.failure;

/** Whether a read or a log write has been in flight for several election timeouts. */
export const hasHungDisk = (state: StoreState): boolean => isDiskHung(state.load.health);

/** True once the store has handed over all that it can. */
export const isDrained = ({ drain, disk }: StoreState): boolean =>
  drain?.isDone === true || !disk.opened || disk.failure !== undefined;

/** What this store announces to the others. */
export const levelsOf = ({ storage, config }: StoreState): PeerLevels => ({
  active: storage.log.level,
  supported: supportedLevel(config),
});
