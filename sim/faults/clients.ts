/** A client pauses or crashes in the middle of its operations. */
import { exemptHeartbeats } from "../checkers/heartbeats.ts";
import type { World } from "../kernel/world.ts";
import { pick, type Random } from "../base/random.ts";
import { clientCalled, isGone } from "../cluster/targets.ts";
import { type InjectedFault, type TimedFault, lasting } from "./definition.ts";

export interface PausedClient {
  readonly type: "pause_client";
  readonly client: string;
}

export interface CrashedClient {
  readonly type: "crash_client";
  readonly client: string;
  readonly restarts: boolean;
}

export const PAUSE_CLIENT: TimedFault<{ readonly type: "pause_client" }, PausedClient> = {
  types: ["pause_client"],
  events: { pause_client: { client: "text" } },
  draw: drawPausedClient,
  inject: pauseClient,
  describe: (event, lastsUs) => `${event.client} is paused ${lasting(lastsUs)}`,
};

/** Only processes of a user's program can crash. */
export const CRASH_CLIENT: TimedFault<{ readonly type: "crash_client" }, CrashedClient> = {
  types: ["crash_client"],
  events: { crash_client: { client: "text", restarts: "flag" } },
  draw: drawCrashedClient,
  inject: crashClient,
  describe: (event, lastsUs) =>
    `${event.client} crashes ${event.restarts ? lasting(lastsUs) : "permanently"}`,
};

function drawPausedClient(world: World, random: Random): PausedClient | undefined {
  const candidates = world.clients.filter((client) => !isGone(world, client));
  if (candidates.length === 0) return undefined;
  return { type: "pause_client", client: pick(random, candidates).name };
}

function pauseClient(
  world: World,
  { client: name }: PausedClient,
  lastsUs: number,
): InjectedFault | undefined {
  const client = clientCalled(world, name);
  if (client === undefined || isGone(world, client)) return undefined;
  const until = world.timeUs + lastsUs;
  world.pausedClients.set(client, Math.max(until, world.pausedClients.get(client) ?? 0));
  exemptHeartbeats(world, client, until);
  return { end: undefined };
}

function drawCrashedClient(world: World, random: Random): CrashedClient | undefined {
  const candidates = world.clients.filter(({ guest }) => guest?.crash !== undefined);
  if (candidates.length === 0) return undefined;
  const { name, guest } = pick(random, candidates);
  return { type: "crash_client", client: name, restarts: guest?.restarts === true };
}

function crashClient(
  world: World,
  { client: name }: CrashedClient,
  lastsUs: number,
): InjectedFault | undefined {
  const crash = clientCalled(world, name)?.guest?.crash;
  if (crash === undefined) return undefined;
  crash(lastsUs);
  return { end: undefined };
}
