/**
 * Whether an injected fault can explain a lack of progress. It looks at the log of faults and at
 * the simulated disks and network, and never at the engine's state.
 */
import { faultLog } from "../../cluster/fault-log.ts";
import { leftOutOf } from "../../cluster/left-out.ts";
import { liveSites } from "../../kernel/buggify.ts";
import { PACKET_SENT } from "../../kernel/events.ts";
import { on, perRun } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { isCut } from "../../network/network.ts";

/** No packet takes this long on a sound link, also between data centres. */
const LATE_US = 200_000;

/** By link between servers, when the last lost packet was sent or the last late one arrives. */
const linkFaults = perRun(() => new Map<number, number>());
const linkOf = ({ servers }: World, from: number, to: number): number => from * servers.length + to;

export function watchLinks(world: World): void {
  const [links, { length }] = [linkFaults(world), world.servers];
  on(world, PACKET_SENT, (_, { from, to }, [arrivalUs]) => {
    if (arrivalUs !== undefined && arrivalUs - world.timeUs < LATE_US) return;
    if (from >= length || to >= length) return;
    const link = linkOf(world, from, to);
    links.set(link, Math.max(links.get(link) ?? 0, arrivalUs ?? world.timeUs));
  });
}

/** Whether a fault has slowed, filled or damaged the disk, or made it fail. */
export function hasDiskFault(world: World, { name, disk }: Machine, sinceUs: number): boolean {
  const { slowdown, sticking, capacityBytes, syncFailure, spaceFailure } = disk.model;
  if (syncFailure + spaceFailure > 0) return true;
  if (slowdown > 1 || sticking > 0 || capacityBytes < Number.MAX_SAFE_INTEGER) return true;
  if (disk.harmed.size + disk.misread.size > 0 || disk.readFault !== undefined) return true;
  return faultLog(world).some(
    ({ event, toUs }) =>
      toUs >= sinceUs && /disk|sync/.test(event.type) && Reflect.get(event, "machine") === name,
  );
}

const wasCrashed = (server: Machine, sinceUs: number): boolean =>
  !server.hasStoppedItself &&
  (server.status === "down" ? server.starts > 0 : server.starts > 1 && server.startedUs >= sinceUs);

/** Whether a fault has concerned one of these servers or a link between them since that time. */
export function hasFault(world: World, servers: readonly Machine[], sinceUs: number): boolean {
  // A part has only stores or only PD, and does not log its faults.
  if (world.stores.length === 0 || world.members.every(({ starts }) => starts === 0)) return true;
  if (world.phase === "safety" && liveSites(world).size > 0) return true;
  const links = linkFaults(world);
  const isHit = (server: Machine): boolean =>
    leftOutOf(world).has(server) ||
    server.losses.length > 0 ||
    // A workload crashes and pauses servers without an entry in the log of faults.
    server.status === "paused" ||
    wasCrashed(server, sinceUs) ||
    hasDiskFault(world, server, sinceUs) ||
    servers.some(({ node }) => isCut(world.network, server.node, node)) ||
    servers.some(({ node }) => (links.get(linkOf(world, server.node, node)) ?? -1) >= sinceUs);
  const mayConcern = (target: unknown): boolean =>
    target === undefined || servers.some(({ name }) => name === target);
  return (
    servers.some(isHit) ||
    faultLog(world).some(
      ({ event, toUs }) => toUs >= sinceUs && mayConcern(Reflect.get(event, "machine")),
    )
  );
}
