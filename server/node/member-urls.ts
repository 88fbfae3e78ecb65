/** Puts the members' current URLs into the engine's replies, which have only recorded ones. */
import { withoutLeader } from "../../engine/placement/calls/cluster.ts";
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
  // The Java client cannot start if a listed member has no client URL.
  const hasUrl = (info: Info | undefined): boolean => (info?.clientUrls.length ?? 0) > 0;
  const response = {
    ...rest,
    members: members.map(complete).filter(hasUrl),
    leader: leader && complete(leader),
    etcdLeader: etcdLeader && complete(etcdLeader),
  };
  return hasUrl(response.leader) ? response : withoutLeader(response);
}
