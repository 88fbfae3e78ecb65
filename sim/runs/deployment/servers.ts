/** Gives the servers and the network of a run the shape of a deployment. */
import type { PlacementConfig } from "../../../engine/placement/config.ts";
import type { StoreConfig } from "../../../engine/store/types.ts";
import { clientState } from "../../cluster/client-state.ts";
import {
  type Deployment,
  deploymentOf,
  retire,
  zoneOf,
  zonePair,
} from "../../cluster/deployment.ts";
import { nameOf } from "../../kernel/names.ts";
import type { World } from "../../kernel/world.ts";

/** A store writes its reserve to the disk, which the simulator holds in memory. */
const RESERVE_BYTES = 20_000;
const CAPACITY_BYTES = 2 ** 40;
/** Longer than any timeout of a call, so that only the client library decides when to give up. */
const SILENCE_MS = 60_000;

/** Call it before any server has started. */
export function deploy(world: World, deployment: Deployment): void {
  deploymentOf(world).deployment = deployment;
  clientState(world).silenceMs = SILENCE_MS;
  for (const [i, machine] of world.stores.entries()) {
    machine.config = storeConfig(deployment, i, machine.config);
    machine.skipsTicks = true;
    machine.pdAttemptUs = SILENCE_MS * 1000;
    if (deployment.stores[i]!.isSpare) retire(world, machine, "spare");
  }
  for (const machine of world.members) machine.config = memberConfig(deployment, machine.config);
  world.trace.hashesPayloads = false;
  setDistances(world, deployment);
}

/** Gives each link the round trip between its zones. Call it again once clients have joined. */
export function setDistances(world: World, deployment: Deployment): void {
  const { size, distances } = world.network;
  const zones = Array.from({ length: size }, (_, node) => zoneOf(deployment, nameOf(world, node)));
  for (let link = 0; link < size * size; link++) {
    const pair = zonePair(zones[Math.floor(link / size)] ?? "", zones[link % size] ?? "");
    distances[link] = 500 * (deployment.roundTripsMs.get(pair) ?? 0);
  }
}

const storeConfig = (
  { store, stores }: Deployment,
  i: number,
  { address, statusAddress, seed }: StoreConfig,
): StoreConfig => ({
  ...store,
  throttle: { ...store.throttle, reserveBytes: RESERVE_BYTES },
  address,
  statusAddress,
  labels: stores[i]!.labels,
  capacityBytes: CAPACITY_BYTES,
  seed,
});

const memberConfig = (
  { placement }: Deployment,
  { members, id, seed, clusterIdSeed }: PlacementConfig,
): PlacementConfig => ({ ...placement, members, id, seed, clusterIdSeed });
