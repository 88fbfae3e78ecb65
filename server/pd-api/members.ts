/** The members of the placement driver. */
import * as engine from "../../engine/placement/index.ts";
import type { Member } from "../../engine/placement/index.ts";
import { leaderPriority } from "../../engine/placement/policy/policy.ts";
import { json } from "../../runtime/http/server.ts";
import type { ApiContext, Resource } from "./context.ts";

export function memberRoutes(api: ApiContext): Resource {
  return {
    "GET /members": () => json(membersOf(api)),
    "GET /health": () => json(healthOf(api)),
    "GET /leader": () => {
      const leader = engine.leaderOf(api.driver.state);
      if (leader === undefined) return json("no PD leader: none is elected", 503);
      return json(memberOf(leader, api));
    },
  };
}

function memberOf(member: Member, { driver, members }: ApiContext): object {
  return {
    name: member.name,
    member_id: member.id,
    peer_urls: members.peerUrls(member),
    client_urls: members.clientUrls(member.name),
    leader_priority: leaderPriority(driver.state.catalog.policy, member.id) || undefined,
    binary_version: driver.state.config.version,
  };
}

function membersOf(api: ApiContext): object {
  const { state } = api.driver;
  const leading = engine.leaderOf(state);
  const leader = leading === undefined ? null : memberOf(leading, api);
  return {
    header: { cluster_id: engine.catalogOf(state).clusterId ?? 0n },
    members: engine.membersOf(state).map((member) => memberOf(member, api)),
    leader,
    etcd_leader: leader,
    feature_level: state.catalog.level,
  };
}

function healthOf({ driver, members }: ApiContext): readonly object[] {
  return engine.membersOf(driver.state).map(({ id, name }) => ({
    name,
    member_id: id,
    client_urls: members.clientUrls(name),
    health: members.problem(name) === undefined,
  }));
}
