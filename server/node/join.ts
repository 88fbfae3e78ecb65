/** `--join`: fetches the members of a running cluster for as long as the engine needs them. */
import { BASE_LEVEL, OLDEST_LEVEL, tooOld, UPGRADE_WAYS } from "../../engine/base/features.ts";
import { needsDiscovery } from "../../engine/placement/index.ts";
import type { Member, PlacementInput, PlacementState } from "../../engine/placement/index.ts";
import { memberId } from "../config/member-id.ts";
import type { PdSettings } from "../config/pd.ts";
import type { Driver } from "../../runtime/driver.ts";
import type { Logger } from "../../runtime/log.ts";
import { list, object, string, unsigned } from "../pd-api/input.ts";
import { pageAt } from "../peers/member-directory.ts";

const RETRY_MS = 500;

/** Returns the function that stops it. */
export function startJoining(
  { join, name, placement, tls }: PdSettings,
  driver: Driver<PlacementState, PlacementInput>,
  logger: Logger,
): () => void {
  const reported = new Map<string, string>();
  const ask = async (url: string): Promise<void> => {
    const { level, members } = parseMembers(await pageAt(url, "/pd/api/v1/members", tls));
    if (level < OLDEST_LEVEL) throw new Error(`${tooOld("the cluster", level)}. ${UPGRADE_WAYS}`);
    const taken = members.find((member) => member.name === name)?.peerUrls.join(",");
    // A member that has a log may have moved. The others recognize it by its directory.
    const isNew = driver.state.raft.log.last === 0;
    if (isNew && taken !== undefined && taken !== placement.members[0]?.peerUrls.join(",")) {
      throw new Error(
        `the cluster has a member ${name} at ${taken}: choose another --name, or remove that member`,
      );
    }
    driver.push({ type: "discovered", members });
  };
  const poll = (): void => {
    if (!needsDiscovery(driver.state)) return clearInterval(timer);
    for (const url of join) {
      ask(url).catch((error: unknown) => {
        const reason = error instanceof Error ? error.message : String(error);
        if (reported.get(url) !== reason)
          logger.log("warn", "cannot join the cluster yet", { url, reason });
        reported.set(url, reason);
      });
    }
  };
  const timer = setInterval(poll, RETRY_MS);
  poll();
  return () => clearInterval(timer);
}

function parseMembers(body: string): {
  readonly level: number;
  readonly members: readonly Member[];
} {
  if (!body.startsWith("{")) throw new Error("this is not the client URL of a placement member");
  const page = object(JSON.parse(body), "the reply");
  const members = list(page["members"], "members", object).map((fields): Member => {
    const name = string(fields["name"], "name");
    const peerUrls = list(fields["peer_urls"], "peer_urls", string);
    return { id: memberId(name), name, peerUrls, clientUrls: [] };
  });
  return { level: unsigned(page["feature_level"] ?? BASE_LEVEL, "feature_level"), members };
}
