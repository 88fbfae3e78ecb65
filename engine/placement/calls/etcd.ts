/** etcd's calls on keys and members, and the answers to all applied etcd commands. */
import { assert, unreachable } from "../../base/assert.ts";
import { MemberListResponse, StatusResponse } from "../../protocol/gen/etcdserverpb.ts";
import { applied, committed, leader } from "../../raft/query.ts";
import { NOBODY } from "../../raft/roles.ts";
import type { RaftState } from "../../raft/state.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { memberOf, peerOfMember, presentMembers } from "../catalog/peers.ts";
import type { PlacementConfig } from "../config.ts";
import type { EtcdResult } from "../etcd/apply.ts";
import { NO_LEADER } from "../etcd/errors.ts";
import { etcdOf } from "../etcd/gc-keys.ts";
import {
  deleteOp,
  deleteResult,
  leaderHeader,
  memberHeader,
  putOp,
  putResult,
  rangeOp,
  rangeResult,
  txnOf,
} from "../etcd-service/key-call.ts";
import type { KeyCall, KeyCalls } from "../etcd-service/key-call.ts";
import { META_STORAGE_CALLS } from "../etcd-service/meta-storage.ts";
import { RESOURCE_GROUP_CALLS } from "./resource-groups.ts";
import type { PlacementCall } from "../types.ts";
import { type Answer, type CallContext, reply } from "../answer.ts";

/** The version of etcd's API that is served. */
const API_VERSION = "3.5.0";

const KEY_CALLS: KeyCalls = {
  Range: {
    txn: (request) => txnOf([rangeOp(request)]),
    reply: (context, response) =>
      reply("Range", { ...rangeResult(response), header: leaderHeader(context) }),
  },
  EtcdPut: {
    txn: (request) => txnOf([putOp(request)]),
    reply: (context, response) =>
      reply("EtcdPut", { ...putResult(response), header: leaderHeader(context) }),
  },
  DeleteRange: {
    txn: (request) => txnOf([deleteOp(request)]),
    reply: (context, response) =>
      reply("DeleteRange", { ...deleteResult(response), header: leaderHeader(context) }),
  },
  Txn: {
    txn: (request) => request,
    reply: (context, response) => reply("Txn", { ...response, header: leaderHeader(context) }),
  },
  ...META_STORAGE_CALLS,
  ...RESOURCE_GROUP_CALLS,
};

export const keyCallOf = ({ method }: PlacementCall): KeyCall<unknown> | undefined =>
  KEY_CALLS[method] as KeyCall<unknown> | undefined;

export function answerResult(
  context: CallContext,
  call: PlacementCall,
  result: EtcdResult,
): Answer {
  const header = leaderHeader(context);
  switch (result.type) {
    case "refuse":
      return result;
    case "txn": {
      const keyCall = keyCallOf(call);
      assert(keyCall !== undefined, "only a call on keys proposes a transaction");
      return keyCall.reply(context, result.response, call.request);
    }
    case "granted":
      return reply("LeaseGrant", {
        header,
        id: result.lease.id,
        ttl: result.lease.ttlSeconds,
        error: "",
      });
    case "revoked":
      return reply("LeaseRevoke", { header });
    case "compacted":
      return reply("Compact", { header });
    default:
      return unreachable(result);
  }
}

/** Any member answers. */
export function memberList(catalog: Catalog, config: PlacementConfig, term: number): Answer {
  const present = presentMembers(config.members, catalog.peers);
  const members = present.map(({ id, name, peerUrls, clientUrls }) => ({
    id,
    name,
    peerURLs: [...peerUrls],
    clientURLs: [...clientUrls],
    isLearner: peerOfMember(catalog.peers, id).role === "learner",
  }));
  const header = memberHeader(catalog, config.id, term);
  return reply("MemberList", MemberListResponse.make({ header, members }));
}

/** Any member answers. */
export function status(catalog: Catalog, config: PlacementConfig, raft: RaftState): Answer {
  const { keyBytes, historyBytes } = etcdOf(catalog);
  const response = StatusResponse.make({
    header: memberHeader(catalog, config.id, raft.term),
    version: API_VERSION,
    dbSize: keyBytes + historyBytes,
    dbSizeInUse: keyBytes + historyBytes,
    leader: memberOf(leader(raft) ?? NOBODY),
    raftIndex: committed(raft),
    raftTerm: raft.term,
    raftAppliedIndex: applied(raft),
    errors: leader(raft) === undefined ? [NO_LEADER.message] : [],
    isLearner: catalog.peers.some(({ id, role }) => id === raft.config.id && role === "learner"),
  });
  return reply("Status", response);
}
