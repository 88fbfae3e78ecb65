/** Faults of links: cut in all shapes, or stalled. */
import type { World } from "../kernel/world.ts";
import { nameOf } from "../kernel/names.ts";
import { clog, cut, mend } from "../network/network.ts";
import { drawCut, drawLinks, type Shape } from "../network/topology.ts";
import { below, between, pick, type Random, sample } from "../base/random.ts";
import {
  linksCalled,
  type NamedLink,
  namedLinks,
  nodesOf,
  type Among,
  listed,
} from "../cluster/targets.ts";
import { type InjectedFault, type TimedFault, lasting } from "./definition.ts";
import { unreachable } from "../../engine/base/assert.ts";

export interface CutFaultEvent {
  readonly type: "cut";
  readonly shape: Shape | "links";
  /** In the order that gives the shape its meaning. */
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
  draw: (world, random, spec) => drawPartition(world, spec, random),
  inject: cutLinks,
  describe: describeCut,
};

interface ClogSpec {
  readonly type: "clog";
  readonly among: Among;
}

export const CLOG: TimedFault<ClogSpec, ClogFaultEvent> = {
  types: ["clog"],
  events: { clog: { nodes: "list", links: "list" } },
  draw: (world, random, spec, lastsUs) => drawClog(world, spec.among, lastsUs, random),
  inject: clogLinks,
  describe: (event) => `the links from ${listed(event.nodes.map(({ name }) => name))} stall`,
};

function drawPartition(
  world: World,
  fault: PartitionSpec,
  random: Random,
): CutFaultEvent | undefined {
  const nodes = nodesOf(world, fault.among);
  if (nodes.length < 2) return undefined;
  if (fault.type === "links") {
    const links = drawLinks(nodes, between(random, 1, 6) * 100_000, random);
    return { type: "cut", shape: "links", nodes: [], links: namedLinks(world, links) };
  }
  const { links, shape, nodes: order } = drawCut(pick(random, fault.shapes), nodes, random);
  const names = order.map((node) => nameOf(world, node));
  return { type: "cut", shape, nodes: names, links: namedLinks(world, links) };
}

function cutLinks(world: World, { links: named }: CutFaultEvent): InjectedFault | undefined {
  const links = linksCalled(world, named);
  if (links.length === 0) return undefined;
  cut(world.network, links);
  return { end: () => mend(world.network, links) };
}

function drawClog(
  world: World,
  among: Among,
  lastsUs: number,
  random: Random,
): ClogFaultEvent | undefined {
  const nodes = nodesOf(world, among);
  if (nodes.length < 2) return undefined;
  const chosen = sample(random, nodes, 1 + below(random, nodes.length - 1));
  const links = chosen.flatMap((node) =>
    nodes.filter((other) => other !== node).map((other) => [node, other] as const),
  );
  return {
    type: "clog",
    nodes: chosen.map((node) => ({
      name: nameOf(world, node),
      us: between(random, 1, lastsUs),
    })),
    links: namedLinks(world, links),
  };
}

function clogLinks(world: World, { nodes, links }: ClogFaultEvent): InjectedFault {
  for (const { name, us } of nodes) {
    const own = linksCalled(
      world,
      links.filter(([from]) => from === name),
    );
    clog(world.network, own, world.timeUs + us);
  }
  return { end: undefined };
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

/** Those that the first node can send to, with itself, and those that it cannot. */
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
