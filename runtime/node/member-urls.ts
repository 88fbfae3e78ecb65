/** The engine knows members by their peer URLs. This adds their client URLs to its replies. */
import type { PlacementReply } from "../../engine/placement/index.ts";
import type { MemberDirectory } from "../peers/member-directory.ts";

export function withClientUrls(reply: PlacementReply, directory: MemberDirectory): unknown {
  if (reply.method === "MemberList") {
    const members = reply.response.members.map((member) => ({
      ...member,
      clientURLs: directory.clientUrls(member.name),
    }));
    return { ...reply.response, members };
  }
  if (reply.method !== "GetMembers") return reply.response;
  const { members, leader, etcdLeader, ...rest } = reply.response;
  type Info = (typeof members)[number];
  const complete = (info: Info): Info => ({
    ...info,
    clientUrls: directory.clientUrls(info.name),
  });
  return {
    ...rest,
    members: members.map(complete),
    leader: leader === undefined ? undefined : complete(leader),
    etcdLeader: etcdLeader === undefined ? undefined : complete(etcdLeader),
  };
}
