import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { LogIndex, PeerId, RegionId, StoreId, Term } from "../../../engine/base/ids.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import {
  type IncomingSnapshot,
  type Replica,
  withReplica,
} from "../../../engine/region/replica.ts";
import { applySplit } from "../../../engine/region/split.ts";
import type { Workspace } from "../../../engine/storage/lsm/workspace.ts";
import { onMessage } from "../../../engine/store/messages.ts";
import { openTurn } from "../../../engine/store/working-copy.ts";
import type { StoreTurn } from "../../../engine/store/turn.ts";
import { suite } from "../../harness.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("a split that finds its new region on the store");

const CHILD = RegionId(900);
const CHILD_PEER = 910;

/** A message creates `peer` of the child before the parent has its data and applies the split. */
function splitAfterMessage(
  peer: number,
  level: number,
): { turn: StoreTurn; child: Replica; discarded: number[] } {
  const cluster = new MergeCluster({}, level);
  const node = cluster.follower();
  const parent = cluster.replicaAt(node, "a");
  const { version, confVer } = epochOf(parent.region);
  const turn = openTurn(node.state!, cluster.now, node.tables, false);
  const discarded: number[] = [];
  turn.tree.discard = (numbers) => void discarded.push(...numbers);
  turn.replicas.put(withReplica(parent, { region: { ...parent.region, peers: [] } }));
  onMessage(turn, StoreId(1), {
    type: "raft",
    region: CHILD,
    from: PeerId(901),
    to: PeerId(peer),
    confVer,
    version: version + 1,
    startKey: "" as Key,
    endKey: "c" as Key,
    message: { type: "heartbeat_request", term: Term(9), commit: LogIndex(0), sentAt: 0, round: 0 },
  });
  const incoming = { head: { tables: [{ number: 77 }] } } as unknown as IncomingSnapshot;
  turn.replicas.put(withReplica(turn.replicas.get(CHILD)!, { incoming }));
  const peers = parent.region.peers.map(({ id }, i) =>
    id === parent.peer.id ? CHILD_PEER : 901 + i,
  );
  applySplit(turn, parent, {
    type: "split",
    version,
    confVer,
    children: [{ key: "c" as Key, region: CHILD, peers }],
  });
  return { turn, child: turn.replicas.get(CHILD)!, discarded };
}

test("a newer peer stays, with its snapshot and without the old data ", () => {
  const { turn, child, discarded } = splitAfterMessage(CHILD_PEER + 10, LATEST_LEVEL);
  assert.is(child.peer.id, CHILD_PEER + 10);
  assert.ok(child.incoming);
  assert.equal(discarded, []);
  assert.is((turn.data as Workspace).get("default", "a" as Key), undefined);
});

test("the same peer gets the data, keeps its term and discards its snapshot files", () => {
  const { turn, child, discarded } = splitAfterMessage(CHILD_PEER, LATEST_LEVEL);
  assert.is(child.region.endKey, "c");
  assert.is(child.raft.term, 9);
  assert.equal(discarded, [77]);
  assert.ok((turn.data as Workspace).get("default", "a" as Key));
});

test.run();
