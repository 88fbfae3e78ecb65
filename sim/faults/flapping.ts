/** Links that come and go: cut and whole in turn, or stalled and freed in another order. */
import type { World } from "../kernel/world.ts";
import { nameOf } from "../kernel/names.ts";
import { cut, mend } from "../network/network.ts";
import { drawCut, type Shape } from "../network/topology.ts";
import { below, between, pick, type Random, sample, shuffled } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import {
  linksCalled,
  type NamedLink,
  namedLinks,
  nodesOf,
  type Among,
  listed,
} from "../cluster/targets.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";
import { clogFrom, linksFrom } from "./partitions.ts";

/** The links are cut for `cutUs`, whole for `wholeUs`, and so on. */
export interface Flapping {
  readonly type: "flap";
  readonly nodes: readonly string[];
  readonly links: readonly NamedLink[];
  readonly cutUs: number;
  readonly wholeUs: number;
}

/** The links from one node after the other stall; they are freed in an order of their own. */
export interface Swizzle {
  readonly type: "swizzle";
  readonly nodes: readonly {
    readonly name: string;
    readonly fromUs: number;
    readonly untilUs: number;
  }[];
  readonly links: readonly NamedLink[];
}

const SHAPES: readonly Shape[] = ["isolate", "halves", "bridge", "mute", "deaf"];

interface FlapSpec {
  readonly type: "flap";
  readonly among: Among;
}

export const FLAP: TimedFault<FlapSpec, Flapping> = {
  types: ["flap"],
  events: { flap: { nodes: "list", links: "list", cutUs: "number", wholeUs: "number" } },
  draw: (world, random, spec) => drawFlapping(world, spec.among, random),
  inject(world, faultEvent, lastsUs) {
    const { cutUs, wholeUs } = faultEvent;
    const links = linksCalled(world, faultEvent.links);
    if (links.length === 0 || cutUs < 1 || wholeUs < 1) return undefined;
    const endUs = world.timeUs + lastsUs;
    const open = (): void => {
      cut(world.network, links);
      later(world, cutUs, "flap", () => {
        mend(world.network, links);
        if (world.timeUs + wholeUs < endUs) later(world, wholeUs, "flap", open);
      });
    };
    open();
    return { end: undefined };
  },
  describe(event, lastsUs) {
    const pacing = `${seconds(event.cutUs)} cut, ${seconds(event.wholeUs)} connected`;
    return `links of ${listed(event.nodes)} flap ${lasting(lastsUs)}: ${pacing}`;
  },
};

interface SwizzleSpec {
  readonly type: "swizzle";
  readonly among: Among;
}

export const SWIZZLE: TimedFault<SwizzleSpec, Swizzle> = {
  types: ["swizzle"],
  events: { swizzle: { nodes: "list", links: "list" } },
  draw: (world, random, spec, lastsUs) => drawSwizzle(world, spec.among, lastsUs, random),
  inject(world, { nodes, links }) {
    const { timeUs } = world;
    for (const { name, fromUs, untilUs } of nodes) {
      const stall = (): void => clogFrom(world, links, name, timeUs + untilUs);
      if (fromUs === 0) stall();
      else later(world, fromUs, "swizzle", stall);
    }
    return { end: undefined };
  },
  describe: (event, lastsUs) =>
    `the links from ${listed(event.nodes.map(({ name }) => name))} stall in turn ${lasting(lastsUs)}`,
};

export function drawFlapping(world: World, among: Among, random: Random): Flapping | undefined {
  const nodes = nodesOf(world, among);
  if (nodes.length < 2) return undefined;
  const { links, nodes: order } = drawCut(pick(random, SHAPES), nodes, random);
  const { electionMs, heartbeatMs } = world.knobs;
  // From less than a heartbeat, which hides most of it, to more than an election, which is one cut.
  const pacings = [heartbeatMs / 2, heartbeatMs, electionMs / 2, electionMs].map((ms) => ms * 1000);
  return {
    type: "flap",
    nodes: order.map((node) => nameOf(world, node)),
    links: namedLinks(world, links),
    cutUs: Math.round(pick(random, pacings)),
    wholeUs: Math.round(pick(random, pacings)),
  };
}

export function drawSwizzle(
  world: World,
  among: Among,
  lastsUs: number,
  random: Random,
): Swizzle | undefined {
  const nodes = nodesOf(world, among);
  if (nodes.length < 2) return undefined;
  const chosen = shuffled(random, sample(random, nodes, 1 + below(random, nodes.length - 1)));
  const half = Math.max(1, Math.floor(lastsUs / 2));
  return {
    type: "swizzle",
    nodes: chosen.map((node, i) => ({
      name: nameOf(world, node),
      fromUs: Math.floor((half * i) / chosen.length),
      untilUs: half + between(random, 0, half),
    })),
    links: linksFrom(world, chosen, nodes),
  };
}
