/** Valid peer messages for the fuzzer to mutate. */
import { Key } from "../../../engine/base/bytes.ts";
import { LogIndex, PeerId, Term } from "../../../engine/base/ids.ts";
import type { PlacementMessage } from "../../../engine/placement/index.ts";
import { Context, RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { RaftMessage } from "../../../engine/raft/types.ts";
import type { StoreMessage } from "../../../engine/store/index.ts";
import { stringify } from "../../../runtime/http/server.ts";
import { Cluster } from "../store/harness.ts";

/** One of each shape that three stores exchange in replication, a write and an election. */
export function storeMessages(): readonly StoreMessage[] {
  const byShape = new Map<string, StoreMessage>();
  const cluster = new Cluster(3);
  for (const node of cluster.nodes) {
    node.misses = (message) => {
      byShape.set(String(stringify(message).match(/"type":"\w+"/g)), message);
      return false;
    };
  }
  cluster.run(8000);
  const { node, replica } = cluster.leaderAt("");
  const { region, peer } = replica;
  const context = Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer });
  const request = RawPutRequest.make({ context, key: Key("key"), value: Uint8Array.of(1) });
  cluster.call(node, { method: "RawPut", request });
  cluster.crash(node);
  cluster.run(4000);
  return [...byShape.values()];
}

export function placementMessages(): readonly PlacementMessage[] {
  const voters = [PeerId(1), PeerId(2)];
  const configuration = { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const metadata = { index: LogIndex(9), term: Term(2), configuration };
  const between = { from: 1, to: 2 };
  return [
    {
      type: "hello",
      directory: 7,
      founder: 5,
      peers: [{ id: PeerId(3), directory: 5, role: "voter" }],
    },
    { type: "snapshot", ...between, term: 3, metadata, bytes: Uint8Array.of(7, 8) },
    ...raftMessagesIn(storeMessages()).map(
      (message) => ({ type: "raft", ...between, message }) as const,
    ),
  ];
}

function raftMessagesIn(value: unknown): RaftMessage[] {
  if (typeof value !== "object" || value === null) return [];
  const { type, message } = value as { type?: string; message?: RaftMessage };
  return type === "raft" && message !== undefined
    ? [message]
    : Object.values(value).flatMap(raftMessagesIn);
}
