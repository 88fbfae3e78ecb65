/** Faults of the links between the zones of a deployment. They strike the zones' clients too. */
import { seededDraws } from "../base/decisions/decisions.ts";
import { chance } from "../base/random.ts";
import { deploymentOf, zoneOf } from "../cluster/deployment.ts";
import type { World } from "../kernel/world.ts";
import { addLag, cut, FIRST_RETRANSMISSION_MS, mend } from "../network/network.ts";
import { bothWays, type Link } from "../network/topology.ts";
import { lasting, type TimedFault } from "./definition.ts";

/** Without `to`, the fault strikes the links from `from` to all other zones. */
interface Between {
  readonly from: string;
  readonly to?: string | undefined;
}

export type ZoneLinkEvent =
  | (Between & { readonly type: "cut_zones" })
  /** `delayUs` is added to a round trip, and `loss` is in millionths. */
  | (Between & { readonly type: "slow_zones"; readonly delayUs: number; readonly loss: number });

const MAX_RETRANSMISSIONS = 6;

export const ZONE_LINK: TimedFault<never, ZoneLinkEvent> = {
  types: [],
  events: {
    cut_zones: { from: "text", to: "optional text" },
    slow_zones: { from: "text", to: "optional text", delayUs: "number", loss: "number" },
  },
  draw: () => undefined,
  inject(world, event) {
    const { network } = world;
    const links = linksBetween(world, event);
    if (links.length === 0) return undefined;
    if (event.type === "cut_zones") {
      cut(network, links);
      return { end: () => mend(network, links) };
    }
    const { delayUs, loss } = event;
    const random = seededDraws(world.decisions, `link loss/${event.from}/${world.timeUs}`);
    // Nodes talk over TCP, so a lost packet comes again, and what follows it waits.
    const lagUs = (distanceUs: number): number => {
      const timeoutUs = FIRST_RETRANSMISSION_MS * 1000 + 2 * distanceUs + delayUs;
      let losses = 0;
      while (losses < MAX_RETRANSMISSIONS && chance(random, loss)) losses += 1;
      return Math.ceil(delayUs / 2) + timeoutUs * (2 ** losses - 1);
    };
    return { end: addLag(network, links, lagUs) };
  },
  describe(event, lastsUs) {
    const link = `the link between zone ${event.from} and ${event.to === undefined ? "the others" : `zone ${event.to}`}`;
    if (event.type === "cut_zones") return `${link} is cut ${lasting(lastsUs)}`;
    const effects = [
      ...(event.delayUs > 0 ? [`adds ${event.delayUs / 1000}ms to a round trip`] : []),
      ...(event.loss > 0 ? [`loses ${event.loss / 10_000} % of its packets`] : []),
    ];
    return `${link} ${effects.join(" and ")} ${lasting(lastsUs)}`;
  },
};

function linksBetween(world: World, { from, to }: Between): readonly Link[] {
  const { deployment } = deploymentOf(world);
  if (deployment === undefined) return [];
  const nodesIn = (isWanted: (zone: string | undefined) => boolean): number[] =>
    [...world.servers, ...world.clients]
      .filter(({ name }) => isWanted(zoneOf(deployment, name)))
      .map(({ node }) => node);
  return bothWays(
    nodesIn((zone) => zone === from),
    nodesIn((zone) => zone !== from && zone === (to ?? zone)),
  );
}
