/** Reports the mock regions to PD, and carries out its operators at once. */
import { ConfChangeType } from "../../engine/protocol/gen/eraftpb.ts";
import { type Peer, PeerRole, type Region } from "../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../engine/protocol/services.ts";
import { OK } from "../../engine/protocol/status.ts";
import type { GrpcClient } from "../../runtime/grpc/client.ts";
import { indexOf, REGION_MIB, regionAt } from "./layout.ts";

const DOWN_SECONDS = 3600;

interface Led {
  readonly region: Region;
  readonly leader: Peer;
  readonly term: number;
}

export class MockRegions {
  readonly count: number;
  lostStore: number | undefined;
  /** The indexes of the regions that have changed since their last report. */
  readonly unreported: Set<number> = new Set();
  /** The regions that differ from the layout, by index. */
  readonly #changed = new Map<number, Led>();

  constructor(count: number) {
    this.count = count;
  }

  hasPeerOn(index: number, store: number): boolean {
    return this.#at(index).region.peers.some(({ storeId }) => storeId === store);
  }

  /** Resolves to whether the member has taken all the reports. */
  report(client: GrpcClient, clusterId: bigint, indexes: readonly number[]): Promise<boolean> {
    const header = pdpb.RequestHeader.make({ clusterId });
    const sizes = { approximateSize: REGION_MIB, approximateKeys: 250_000 };
    return new Promise((resolve) => {
      const stream = client.stream(PD_SERVICE.methods.RegionHeartbeat, {
        message: (response) => this.#obey(response),
        ended: ({ code }) => resolve(code === OK),
      });
      for (const index of indexes) {
        const led = this.#at(index);
        const downPeers = led.region.peers
          .filter(({ storeId }) => storeId === this.lostStore)
          .map((peer) => ({ peer, downSeconds: DOWN_SECONDS }));
        stream.send(pdpb.RegionHeartbeatRequest.make({ header, ...led, ...sizes, downPeers }));
      }
      stream.halfClose();
    });
  }

  #at(index: number): Led {
    const changed = this.#changed.get(index);
    const region = changed?.region ?? regionAt(index, this.count);
    const { leader = region.peers[0]!, term = 6 } = changed ?? {};
    if (leader.storeId !== this.lostStore) return { region, leader, term };
    return { region, leader: region.peers.find(({ id }) => id !== leader.id)!, term: term + 1 };
  }

  #obey(response: pdpb.RegionHeartbeatResponse): void {
    const { regionId, regionEpoch, changePeer, changePeerV2, transferLeader } = response;
    if ((changePeer ?? changePeerV2 ?? transferLeader) === undefined) return;
    const index = indexOf(regionId);
    const { region, leader, term } = this.#at(index);
    let { confVer } = region.regionEpoch!;
    if (regionEpoch?.confVer !== confVer) return;
    let { peers } = region;
    for (const { peer, changeType } of changePeer ? [changePeer] : (changePeerV2?.changes ?? [])) {
      const role = changeType === ConfChangeType.AddNode ? PeerRole.Voter : PeerRole.Learner;
      peers = peers.filter(({ id }) => id !== peer!.id);
      if (changeType !== ConfChangeType.RemoveNode) peers = [...peers, { ...peer!, role }];
      confVer += 1;
    }
    this.#changed.set(index, {
      region: { ...region, peers, regionEpoch: { ...regionEpoch, confVer } },
      leader: transferLeader?.peer ?? leader,
      term: transferLeader === undefined ? term : term + 1,
    });
    this.unreported.add(index);
  }
}
