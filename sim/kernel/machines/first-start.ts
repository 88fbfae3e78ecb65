/** The settings of a node's first start that depend on how the scenario deploys its cluster. */
import type { PlacementConfig } from "../../../engine/placement/config.ts";
import type { Knobs } from "../knobs.ts";

export function deployMember(knobs: Knobs, common: PlacementConfig): PlacementConfig {
  const { founders, catalogChunkBytes: chunkBytes } = knobs;
  const config = { ...common, chunkBytes, maxLevel: knobs.firstLevel };
  if (founders === 0) return config;
  return config.id > founders
    ? withJoin(config)
    : { ...config, members: config.members.slice(0, founders) };
}

export const withJoin = (config: PlacementConfig): PlacementConfig => ({
  ...config,
  joins: true,
  members: config.members.filter(({ id }) => id === config.id),
});
