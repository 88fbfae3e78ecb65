/**
 * Asks the placement members themselves whether they count towards a quorum. A member counts once
 * it has applied an entry that was committed after the check began. The leader commits one
 * whenever it saves the oracle's window.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Members } from "../../../engine/placement/admin/dashboard-types.ts";
import type { Findings } from "../../../engine/placement/admin/redundancy/types.ts";
import {
  MemberListRequest,
  StatusRequest,
  type StatusResponse,
} from "../../../engine/protocol/gen/etcdserverpb.ts";
import {
  ETCD_CLUSTER_SERVICE,
  ETCD_MAINTENANCE_SERVICE,
} from "../../../engine/protocol/services.ts";
import { PERMISSION_DENIED, UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import { shortText } from "../../../server/dashboard/text.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import type { Method } from "../../../runtime/grpc/method.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { pdRequest } from "../../common/pd-http.ts";
import type { Session } from "../live/session.ts";
import { isUnavailable, read } from "./api.ts";
import { addressOf, type Member } from "./nodes.ts";

export interface MemberProbes {
  readonly status: (member: Member) => Promise<StatusResponse>;
  /** Resolves after `POLL_MS`. */
  readonly pause: () => Promise<void>;
}

const POLL_MS = 200;
const CATCH_UP_POLLS = 10;
const SILENT = "does not answer, or has not joined";

async function call<Request, Response>(
  { options, timeoutMs }: Connection,
  address: string,
  method: Method<Request, Response>,
  request: Request,
): Promise<Response> {
  const client = createGrpcClient(address, options.tls);
  const result = await client.unary(method, request, { timeoutMs });
  client.close();
  if (result.ok) return result.response;
  const isRefused = result.code === PERMISSION_DENIED || result.code === UNIMPLEMENTED;
  throw new CommandError(
    isRefused ? EXIT.refused : EXIT.unavailable,
    `${address}: ${result.message}`,
  );
}

/** The problem that a member reports of itself, which the others learn only at their next poll. */
export const ownProblem = (connection: Connection, url: string): Promise<string | undefined> =>
  statusAt(connection, addressOf(url)).then(
    ({ errors, isLearner }) =>
      errors.length > 0 ? "knows no leader" : isLearner ? "is still a learner" : undefined,
    () => SILENT,
  );

const statusAt = (connection: Connection, address: string): Promise<StatusResponse> =>
  call(connection, address, ETCD_MAINTENANCE_SERVICE.methods.Status, StatusRequest.make());

/** As the leader knows them, by name. */
export async function fetchMembers(session: Session): Promise<readonly Member[]> {
  const leader = await read<{ name: string; client_urls: readonly string[] }>(session, "leader");
  const { members } = await call(
    session.connection,
    addressOf(leader.client_urls[0]),
    ETCD_CLUSTER_SERVICE.methods.MemberList,
    MemberListRequest.make(),
  );
  if (!members.some(({ name }) => name === leader.name))
    throw new CommandError(EXIT.unavailable, "no PD leader: the last one was removed");
  return members
    .map(({ id, name, clientURLs, peerURLs, isLearner }) => ({
      id: String(id),
      name,
      address: addressOf(clientURLs[0]),
      peerAddress: addressOf(peerURLs[0]),
      isLearner,
      isLeader: name === leader.name,
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Probes the members with these `names`. The leader has `timeoutMs` to commit an entry. */
export async function memberFindings(
  members: readonly Member[],
  names: readonly string[],
  timeoutMs: number,
  { status, pause }: MemberProbes,
): Promise<Findings<string>> {
  const leader = members.find(({ isLeader }) => isLeader)!;
  const first = await status(leader);
  let goal = first;
  for (
    let ms = 0;
    goal.raftIndex === first.raftIndex || String(goal.leader) !== leader.id;
    ms += POLL_MS
  ) {
    if (ms >= timeoutMs || String(goal.leader) !== leader.id)
      throw new CommandError(
        EXIT.unavailable,
        `the placement leader ${leader.name} commits nothing`,
      );
    await pause();
    goal = await status(leader);
  }
  const problemOf = async (member: Member): Promise<string | undefined> => {
    for (let polls = 0; polls < CATCH_UP_POLLS; polls++) {
      const { header, raftAppliedIndex } = await status(member);
      if (String(header?.memberId) !== member.id || header?.clusterId !== goal.header?.clusterId)
        return "has not joined";
      if (raftAppliedIndex >= goal.raftIndex) return undefined;
      await pause();
    }
    return "is behind the leader's log";
  };
  const asked = members.filter(({ name }) => names.includes(name));
  const findings = asked.map(async (member) => {
    const problem = await problemOf(member).catch((error: unknown) => {
      if (!isUnavailable(error)) throw error;
      return SILENT;
    });
    return [member.name, problem] as const;
  });
  return new Map(await Promise.all(findings));
}

export const checkMembers = (
  { connection }: Session,
  members: readonly Member[],
  names: readonly string[],
): Promise<Findings<string>> =>
  memberFindings(members, names, connection.timeoutMs, {
    status: ({ address }) => statusAt(connection, address),
    pause: () => sleep(POLL_MS),
  });

/** Members poll each other on the ports that carry their Raft messages. */
export async function memberLinks(
  { connection }: Session,
  { address }: Member,
  others: readonly string[],
): Promise<Findings<string>> {
  const member = { ...connection, endpoints: [address] };
  const reply = await pdRequest<Members>(member, "/dashboard/api/members?poll").catch(
    (error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      return `the link cannot be verified: ${error.message}`;
    },
  );
  const problemOf = (other: string): string | undefined => {
    if (typeof reply === "string") return reply;
    if (reply.hasPolled !== true)
      return "the link cannot be verified: the member's release is too old";
    const isReached = reply.members.some((one) => one.reachable && one.name === shortText(other));
    return isReached ? undefined : "no answer on its peer port";
  };
  return new Map(others.map((other) => [other, problemOf(other)]));
}
