/** An answer to `GetMembers` with which the Rust client's reconnection cannot fail. */
import type { GetMembersResponse, Member } from "../../protocol/gen/pdpb.ts";

/**
 * The client tries the leader's URLs in order, and keeps the first that answers. So the answering
 * member adds its own as the last, or names itself if it knows no leader. The list of members gets
 * the same change, because the client looks for the leader in it, to ask that member last.
 */
export function withFallback(response: GetMembersResponse, ownName: string): GetMembersResponse {
  const { header, members, leader } = response;
  const own = members.find(({ name }) => name === ownName);
  if (header === undefined || own === undefined || leader?.name === ownName) return response;
  if (leader === undefined || leader.clientUrls.length === 0)
    return { ...response, header: { ...header, error: undefined }, leader: own };
  const extended: Member = { ...leader, clientUrls: [...leader.clientUrls, ...own.clientUrls] };
  const replace = (member: Member): Member => (member.name === leader.name ? extended : member);
  return { ...response, leader: extended, members: members.map(replace) };
}
