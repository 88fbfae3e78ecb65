/**
 * Expected unavailability: a proof that a group cannot converge because of injected disk faults. It
 * names the lost quorum, the lost committed entry or the damaged files. A peer that is merely down,
 * partitioned, unhealed or missing for an unknown reason does not count as lost.
 */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { byKey } from "../../../engine/placement/catalog/registry.ts";
import type { Lack } from "../../checkers/convergence.ts";
import { type Group, groupChecker } from "../../checkers/group.ts";
import type { World } from "../../kernel/world.ts";
import { lostData } from "./lost-data.ts";
import { lostQuorum } from "./lost-quorum.ts";
import { faultLimits } from "../../cluster/fault-limits.ts";

/** A group that cannot converge, and the proof in words. */
export interface Exemption {
  readonly group: number;
  readonly text: string;
}

/** The exemption, or undefined where there is none. */
export function exemptionOf(world: World, { of }: Lack): Exemption | undefined {
  if (of.type === "group") return exemptionOfGroup(world, of.group);
  // A lost disk is replaced, and clients time out, so neither is exempt.
  if (of.type !== "range") return undefined;
  const region = regionAt(world, of.start) ?? unreportedAt(world, of.start);
  return region === undefined ? undefined : exemptionOfGroup(world, region);
}

function exemptionOfGroup(world: World, region: number): Exemption | undefined {
  const group = groupChecker(world).groups.get(region);
  // If the faults preserve a majority of every group, any loss is an engine bug.
  if (group === undefined || !faultLimits(world).losesGroups) return undefined;
  const text = proofOf(world, group);
  return text === undefined ? undefined : { group: region, text };
}

/** Terminates because it recurses only into older regions. */
function proofOf(world: World, group: Group): string | undefined {
  const isLost = (region: number): boolean => {
    const other = groupChecker(world).groups.get(region);
    return other !== undefined && proofOf(world, other) !== undefined;
  };
  return lostQuorum(world, group, isLost) ?? lostData(world, group);
}

/** The region that a key belongs to, as any member of the placement driver knows it. */
function regionAt(world: World, key: Key): number | undefined {
  for (const { state } of world.members) {
    if (state === undefined) continue;
    const registry = state.leadership?.registry ?? state.catalog.regions;
    const known = byKey(registry, key);
    if (known !== undefined) return known.region.id;
  }
  return undefined;
}

/**
 * The region that last held a key according to its replicas, by highest version. A split's new
 * region may be lost before it reports to PD.
 */
function unreportedAt(world: World, key: Key): number | undefined {
  let newest: Group | undefined;
  for (const group of groupChecker(world).groups.values()) {
    const { range } = group;
    if (range === undefined || key < range.start) continue;
    if (range.end !== EMPTY_KEY && key >= range.end) continue;
    if (range.version > (newest?.range?.version ?? -1)) newest = group;
  }
  return newest?.region;
}
