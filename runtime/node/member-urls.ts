/** Puts the members' current URLs into the engine's replies, which have only recorded ones. */
import type { PlacementReply } from "../../engine/placement/index.ts";
import type { MemberDirectory } from "../peers/member-directory.ts";

export function withCurrentUrls(reply: PlacementReply, directory: MemberDirectory): unknown {
  if (reply.method === "MemberList") {
    const members = reply.response.members.map((member) => ({
      ...member,
      peerURLs: directory.peerUrls({ name: member.name, peerUrls: member.peerURLs }),
      clientURLs: directory.clientUrls(member.name),
    }));
    return { ...reply.response, members };
  }
  if (reply.method !== "GetMembers") return reply.response;
  const { members, leader, etcdLeader, ...rest } = reply.response;
  type Info = (typeof members)[number];
  const complete = (info: Info): Info => ({
    ...info,
    peerUrls: directory.peerUrls(info),
    clientUrls: directory.clientUrls(info.name),
  });
  return {
    ...rest,
    members: members.map(complete),
    leader: leader === undefined ? undefined : complete(leader),
    etcdLeader: etcdLeader === undefined ? undefined : complete(etcdLeader),
  };
}
