/** The calls that every member answers, also a follower. */
import { unreachable } from "../../base/assert.ts";
import { leader, term } from "../../raft/query.ts";
import type { Answer } from "../answer.ts";
import { memberOf, presentMembers } from "../catalog/peers.ts";
import type { PlacementState } from "../state.ts";
import type { PlacementCall } from "../types.ts";
import { getClusterInfo, getMembers } from "./cluster.ts";
import { memberList, status } from "./etcd.ts";

type Method = "GetMembers" | "GetClusterInfo" | "MemberList" | "Status";

export const isAnsweredAnywhere = (method: PlacementCall["method"]): method is Method =>
  method === "GetMembers" ||
  method === "GetClusterInfo" ||
  method === "MemberList" ||
  method === "Status";

export function answerAnywhere({ catalog, config, raft }: PlacementState, method: Method): Answer {
  switch (method) {
    case "GetMembers": {
      const id = leader(raft);
      const leading = id === undefined ? undefined : memberOf(id);
      const found = presentMembers(config.members, catalog.peers).find(
        (member) => member.id === leading,
      );
      return getMembers(catalog, config, found);
    }
    case "GetClusterInfo":
      return getClusterInfo(catalog);
    case "Status":
      return status(catalog, config, raft);
    case "MemberList":
      return memberList(catalog, config, term(raft));
    default:
      return unreachable(method);
  }
}
