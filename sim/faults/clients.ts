/** A client pauses or crashes in the middle of its operations. */
import { exemptHeartbeats } from "../checkers/heartbeats.ts";
import type { World } from "../kernel/world.ts";
import { pick } from "../base/random.ts";
import { clientState } from "../cluster/client-state.ts";
import { later } from "../cluster/later.ts";
import { clientCalled, isGone } from "../cluster/targets.ts";
import { holdClient } from "./held-faults.ts";
import { type Holdable, type InjectedFault, type TimedFault, lasting } from "./definition.ts";
import { isProber } from "../kernel/names.ts";

const PAUSE_INTERVAL_US = 10_000_000;

export interface PausedClient extends Holdable {
  readonly type: "pause_client";
  readonly client: string;
}

export interface CrashedClient extends Holdable {
  readonly type: "crash_client";
  readonly client: string;
  readonly restarts: boolean;
}

export const PAUSE_CLIENT: TimedFault<{ readonly type: "pause_client" }, PausedClient> = {
  types: ["pause_client"],
  events: { pause_client: { client: "text", held: "optional flag" } },
  draw(world, random) {
    const candidates = world.clients.filter(
      (client) => !isGone(world, client) && !isProber(client.name),
    );
    if (candidates.length === 0) return undefined;
    return { type: "pause_client", client: pick(random, candidates).name };
  },
  inject: holdable(pauseClient),
  describe: (event, lastsUs) => `${event.client} is paused ${lasting(lastsUs)}`,
};

/** The processes of a user's program can crash, and those in `clientState().kills`. */
export const CRASH_CLIENT: TimedFault<{ readonly type: "crash_client" }, CrashedClient> = {
  types: ["crash_client"],
  events: { crash_client: { client: "text", restarts: "flag", held: "optional flag" } },
  draw(world, random) {
    const { kills } = clientState(world);
    const candidates = world.clients.filter(({ name, guest }) => guest?.crash ?? kills.has(name));
    if (candidates.length === 0) return undefined;
    const { name, guest } = pick(random, candidates);
    return {
      type: "crash_client",
      client: name,
      restarts: guest?.restarts ?? true,
    };
  },
  inject: holdable(crashClient),
  describe: (event, lastsUs) =>
    `${event.client} crashes ${event.restarts ? lasting(lastsUs) : "permanently"}`,
};

type Inject<Event> = (world: World, event: Event, lastsUs: number) => InjectedFault | undefined;

function holdable<Event extends PausedClient | CrashedClient>(
  inject: Inject<Event>,
): Inject<Event> {
  return (world, event, lastsUs) =>
    event.held === true
      ? holdClient(world, event.client, lastsUs, (restUs) => inject(world, event, restUs))
      : inject(world, event, lastsUs);
}

function crashClient(
  world: World,
  { client: name }: CrashedClient,
  lastsUs: number,
): InjectedFault | undefined {
  const crash = clientCalled(world, name)?.guest?.crash ?? clientState(world).kills.get(name);
  if (crash === undefined) return undefined;
  crash(lastsUs);
  return { end: undefined };
}

function pauseClient(
  world: World,
  event: PausedClient,
  lastsUs: number,
): InjectedFault | undefined {
  const client = clientCalled(world, event.client);
  if (client === undefined || isGone(world, client)) return undefined;
  // In intervals, so that a long pause ends soon after the safety phase.
  const restUs = lastsUs - PAUSE_INTERVAL_US;
  if (restUs > 0)
    later(world, PAUSE_INTERVAL_US - 1, "pause_client", () =>
      pauseClient(world, event, restUs + 1),
    );
  const until = world.timeUs + Math.min(lastsUs, PAUSE_INTERVAL_US);
  world.pausedClients.set(client, Math.max(until, world.pausedClients.get(client) ?? 0));
  exemptHeartbeats(world, client, until);
  return { end: undefined };
}
