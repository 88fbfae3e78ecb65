/** Puts `engine/service/safe-lookups/` in front of the members, as `server/node/` does. */
import { BASE_LEVEL } from "../../../engine/base/features.ts";
import { storeById } from "../../../engine/placement/catalog/stores.ts";
import { catalogOf, isLeader } from "../../../engine/placement/index.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { choosing, type Handler } from "../../../engine/service/rpc.ts";
import type { LookupPorts } from "../../../engine/service/safe-lookups/ports.ts";
import { SafeLookups } from "../../../engine/service/safe-lookups/safe-lookups.ts";
import { answerAsStandIn } from "../../../engine/service/safe-lookups/stand-in-calls.ts";
import { SERVER_OPENED } from "../../kernel/events.ts";
import { isAlive } from "../../kernel/inbox.ts";
import { on, type PerRun, perRun } from "../../kernel/run-state.ts";
import type { Machine, PlacementMachine, World } from "../../kernel/world.ts";
import { reached } from "../coverage-points.ts";
import { type SimulatedCall, unaryHandler } from "./call.ts";
import { serverOf } from "./server.ts";

const PROBE_MS = 1;

export const acceptsConnections = (machine: Machine): boolean =>
  isAlive(machine) && machine.state !== undefined;

export const serverAt = (world: World, address: string): Machine | undefined =>
  world.stores.find(({ config }) => config.address === address) ??
  world.members.find(({ name }) => name === address);

type HandlerOf = (member: PlacementMachine) => Handler<SimulatedCall>;

/** The first use must precede every restart of a member. */
export const lookupHandlers: PerRun<HandlerOf> = perRun((world) => {
  const handlers = new Map<Machine, Handler<SimulatedCall>>();
  const serve = (member: PlacementMachine, isRestart: boolean): Handler<SimulatedCall> => {
    const handler = createHandler(world, member, isRestart);
    handlers.set(member, handler);
    return handler;
  };
  on(world, SERVER_OPENED, (_, machine) => {
    if (machine.kind === "placement") serve(machine, machine.starts > 1);
  });
  return (member) => handlers.get(member) ?? serve(member, false);
});

function createHandler(
  world: World,
  member: PlacementMachine,
  isRestart: boolean,
): Handler<SimulatedCall> {
  const { timers, requests } = serverOf(world, member);
  const ports: LookupPorts<SimulatedCall> = {
    timers,
    member: requests,
    ownName: member.config.members.find(({ id }) => id === member.id)?.name ?? member.name,
    ownAddress: () => member.name,
    leads: () => member.state !== undefined && isLeader(member.state),
    storeOf: (id) => member.state && storeById(catalogOf(member.state).stores, id),
    denial: () => undefined,
    // The simulated client only looks for a store: it neither scans nor sends it data.
    level: () => BASE_LEVEL,
    peersAt: () => [],
    mayForward: () => true,
    forward: (call) => call.end(UNAVAILABLE, "not forwarded"),
    probe({ address }, _, done) {
      const store = serverAt(world, address);
      timers.set(PROBE_MS, () => done(store !== undefined && acceptsConnections(store)));
    },
    protected: () => reached(world, "lookup was protected"),
  };
  const lookups = new SafeLookups(ports);
  if (isRestart) lookups.restarted();
  const pd = lookups.before(unaryHandler((call) => requests.cancelAll(call)));
  const standIn: Handler<SimulatedCall> = {
    message: (call, request) =>
      answerAsStandIn(ports, call, call.header.name as TikvCall["method"], request as object),
  };
  return choosing(({ method }) => (method.path.startsWith("/pdpb.") ? pd : standIn));
}
