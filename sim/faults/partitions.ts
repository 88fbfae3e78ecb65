/** Faults of links: cut in all shapes, or stalled. */
import type { World } from "../kernel/world.ts";
import { nameOf } from "../kernel/names.ts";
import { clog, cut, mend } from "../network/network.ts";
import { bothWays, drawCut, drawLinks, type Shape } from "../network/topology.ts";
import { below, between, pick, sample } from "../base/random.ts";
import {
  linksCalled,
  type NamedLink,
  namedLinks,
  nodesOf,
  type Among,
  listed,
} from "../cluster/targets.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { unreachable } from "../../engine/base/assert.ts";

export interface CutFaultEvent {
  readonly type: "cut";
  readonly shape: Shape | "links";
  /** The nodes, in the order that gives the shape its meaning. */
  readonly nodes: readonly string[];
  readonly links: readonly NamedLink[];
}

/** Links from some nodes stall one after another; each is freed at a time of its own. */
export interface ClogFaultEvent {
  readonly type: "clog";
  readonly nodes: readonly { readonly name: string; readonly us: number }[];
  readonly links: readonly NamedLink[];
}

type PartitionSpec =
  | { readonly type: "partition"; readonly shapes: readonly Shape[]; readonly among: Among }
  | { readonly type: "links"; readonly among: Among };

/** `links` cuts random single directed links. */
export const PARTITION: TimedFault<PartitionSpec, CutFaultEvent> = {
  types: ["partition", "links"],
  events: { cut: { shape: "text", nodes: "list", links: "list" } },
  draw(world, random, fault) {
    const nodes = nodesOf(world, fault.among);
    if (nodes.length < 2) return undefined;
    if (fault.type === "links") {
      const links = drawLinks(nodes, between(random, 1, 6) * 100_000, random);
      return { type: "cut", shape: "links", nodes: [], links: namedLinks(world, links) };
    }
    const { links, shape, nodes: order } = drawCut(pick(random, fault.shapes), nodes, random);
    const names = order.map((node) => nameOf(world, node));
    return { type: "cut", shape, nodes: names, links: namedLinks(world, links) };
  },
  inject(world, { links: named }) {
    const links = linksCalled(world, named);
    if (links.length === 0) return undefined;
    cut(world.network, links);
    return { end: () => mend(world.network, links) };
  },
  describe: describeCut,
};

interface ClogSpec {
  readonly type: "clog";
  readonly among: Among;
}

export const CLOG: TimedFault<ClogSpec, ClogFaultEvent> = {
  types: ["clog"],
  events: { clog: { nodes: "list", links: "list" } },
  draw(world, random, { among }, lastsUs) {
    const nodes = nodesOf(world, among);
    if (nodes.length < 2) return undefined;
    const chosen = sample(random, nodes, 1 + below(random, nodes.length - 1));
    const stalls = chosen.map((node) => ({
      name: nameOf(world, node),
      us: between(random, 1, lastsUs),
    }));
    return { type: "clog", nodes: stalls, links: linksFrom(world, chosen, nodes) };
  },
  inject(world, { nodes, links }) {
    for (const { name, us } of nodes) clogFrom(world, links, name, world.timeUs + us);
    return { end: undefined };
  },
  describe: (event) => `the links from ${listed(event.nodes.map(({ name }) => name))} stall`,
};

/** The links from each of the `chosen` nodes to all other `nodes`. */
export const linksFrom = (
  world: World,
  chosen: readonly number[],
  nodes: readonly number[],
): NamedLink[] =>
  namedLinks(
    world,
    chosen.flatMap((from) => nodes.flatMap((to) => (to === from ? [] : [[from, to] as const]))),
  );

/** Stalls those of the links that start at the node `name`. */
export function clogFrom(
  world: World,
  links: readonly NamedLink[],
  name: string,
  untilUs: number,
): void {
  const own = links.filter(([from]) => from === name);
  clog(world.network, linksCalled(world, own), untilUs);
}

/** Describes which nodes are cut off from which. */
function describeCut({ shape, nodes, links }: CutFaultEvent, lastsUs: number): string {
  const lasts = lasting(lastsUs);
  const [first = "", ...others] = nodes;
  const kind = kindOf(nodes);
  switch (shape) {
    case "links":
      return `${links.length} directed links are cut ${lasts}`;
    case "isolate":
      return `${first} is cut off from all other ${kind}s ${lasts}`;
    case "mute":
      return `${first} can send to no other ${kind} ${lasts}`;
    case "deaf":
      return `${first} receives from no other ${kind} ${lasts}`;
    case "halves":
      return `partition ${lasts}: ${sidesOf(nodes, links).join(" | ")}`;
    case "one_way":
      return `partition ${lasts}: ${sidesOf(nodes, links).join(" cannot send to ")}`;
    case "bridge":
      return `partition ${lasts}: ${sidesOf(others, links).join(" | ")}, and ${first} reaches both`;
    case "star":
      return `partition ${lasts}: the other ${kind}s reach only ${first}`;
    case "chain":
    case "ring":
      return `partition ${lasts}: neighbours alone reach each other in a ${shape}, ${nodes.join(" - ")}`;
    default:
      return unreachable(shape);
  }
}

/** The two sides in words: the first node with all that it can send to, and the other nodes. */
function sidesOf(nodes: readonly string[], links: readonly NamedLink[]): readonly string[] {
  const beyond = new Set(links.filter(([from]) => from === nodes[0]).map(([, to]) => to));
  const sorted = nodes.toSorted((a, b) => (a < b ? -1 : 1));
  const near = sorted.filter((name) => !beyond.has(name));
  return [near, sorted.filter((name) => beyond.has(name))].map(listed);
}

/** The most specific noun for all of the nodes. */
function kindOf(nodes: readonly string[]): string {
  const kinds = new Set(nodes.map((name) => /^(store|pd) /.exec(name)?.[1] ?? "node"));
  if (kinds.has("node")) return "node";
  return kinds.size > 1 ? "server" : kinds.has("pd") ? "placement member" : "store";
}

/** Cuts all links between the nodes `inside` and the `others`, in both directions. */
export function isolationOf(
  inside: readonly string[],
  others: readonly { readonly name: string }[],
): CutFaultEvent {
  const outside = others.map(({ name }) => name).filter((name) => !inside.includes(name));
  const shape = inside.length === 1 ? "isolate" : "halves";
  return { type: "cut", shape, nodes: [...inside, ...outside], links: bothWays(inside, outside) };
}
