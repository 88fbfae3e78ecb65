/** The regions of the mock cluster. Each has three peers, and the stores take turns as leaders. */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { Peer, Region } from "../../engine/protocol/gen/metapb.ts";

export const STORES = 150;
export const REGION_MIB = 256;
/** The ids lie above those that PD allocates for new peers. */
const FIRST_ID = 1_000_000;

export function regionAt(index: number, count: number): Region {
  const border = (i: number): Key =>
    i % count === 0
      ? EMPTY_KEY
      : encodeMemcomparable(`table/${String(i).padStart(14, "0")}` as Key);
  const id = FIRST_ID + 4 * index;
  return Region.make({
    id,
    startKey: border(index),
    endKey: border(index + 1),
    regionEpoch: { confVer: 5, version: 5 },
    peers: [0, 1, 2].map((i) =>
      Peer.make({ id: id + 1 + i, storeId: 1 + ((index + (i * STORES) / 3) % STORES) }),
    ),
  });
}

export const indexOf = (regionId: number): number => (regionId - FIRST_ID) / 4;
