/**
 * The gRPC server of one simulated process: the handlers of `engine/service/`, chained as in
 * `server/node/`. It goes on while its process is paused.
 */
import { BASE_LEVEL, type FeatureLevel } from "../../../engine/base/features.ts";
import { catalogOf, isLeader, leaderOf } from "../../../engine/placement/index.ts";
import { methodOfPath } from "../../../engine/placement/methods.ts";
import { ETCD_KV_SERVICE, ETCD_LEASE_SERVICE } from "../../../engine/protocol/services.ts";
import { INTERNAL, RESOURCE_EXHAUSTED } from "../../../engine/protocol/status.ts";
import { MAX_WAITING } from "../../../engine/service/admission/queue.ts";
import { batchHandler } from "../../../engine/service/batch-commands.ts";
import { CallChecks } from "../../../engine/service/call-checks.ts";
import { forwarding, type ForwardingPorts } from "../../../engine/service/forwarding.ts";
import { ReplyGate } from "../../../engine/service/admission/reply-gate.ts";
import { LeaderRoute, SELF } from "../../../engine/service/leader-route.ts";
import { refusingOldClients } from "../../../engine/service/oldest-client.ts";
import type { Timers } from "../../../engine/service/ports.ts";
import {
  choosing,
  type ClientStream,
  type Handler,
  type StreamEvents,
} from "../../../engine/service/rpc.ts";
import { ScanGuard } from "../../../engine/service/scans/guard.ts";
import { levelsOf } from "../../../engine/store/index.ts";
import { healthFeedback } from "../../../engine/store/load/health.ts";
import { reached } from "../coverage-points.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { nameOf } from "../../kernel/names.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import type { Machine, PlacementMachine, StoreMachine, World } from "../../kernel/world.ts";
import { below, chance, pick, type Random } from "../../base/random.ts";
import {
  type CallHeader,
  type CallOutput,
  type Connection,
  SimulatedCall,
  unaryHandler,
} from "./call.ts";
import { dial } from "./dial.ts";
import { ObservedQueue } from "./observed-queue.ts";
import { Requests } from "./requests.ts";
import { timersOf } from "./timers.ts";
import { usersOf } from "./users.ts";

type CallHandler = Handler<SimulatedCall>;

/** The methods that a follower of PD forwards to its leader. */
export const LEADER_METHODS: ReadonlySet<string> = new Set(
  [ETCD_KV_SERVICE, ETCD_LEASE_SERVICE].flatMap(({ methods }) =>
    Object.values<{ path: string }>(methods).map(({ path }) => methodOfPath(path)),
  ),
);

/** In millionths, for each message of a batch stream. */
const RESET_RATE = 30_000;
const ROOM_BYTES = 16 << 20;

/** Without `random` it has production's limits and no faults. */
type DrawnConnection = Connection & { readonly random: Random | undefined };

/** The nodes that always batch, and whose streams are never narrow, forwarded or reset. */
export const reliableClients: PerRun<Set<number>> = perRun(() => new Set());

const isOpen = (call: SimulatedCall): boolean => !call.ended;

const servers = perRun(() => new Map<Machine, GrpcServer>());

/** Returns the server of the machine's running process. */
export function serverOf(world: World, machine: Machine): GrpcServer {
  let server = servers(world).get(machine);
  if (server?.incarnation !== machine.incarnation) {
    server = new GrpcServer(world, machine);
    servers(world).set(machine, server);
  }
  return server;
}

/** The feature level that a server knows. */
export function levelAt(machine: Machine): FeatureLevel {
  if (machine.state === undefined) return BASE_LEVEL;
  return machine.kind === "store" ? levelsOf(machine.state).active : catalogOf(machine.state).level;
}

export const openCall = (
  world: World,
  from: number,
  to: Machine,
  header: CallHeader,
  events: StreamEvents<unknown>,
): ClientStream<unknown> =>
  dial(
    world,
    from,
    to,
    header.name,
    (output) => serverOf(world, to).accept(from, header, output),
    events,
  );

export class GrpcServer {
  readonly incarnation: number;
  readonly timers: Timers;
  readonly requests: Requests;
  readonly #world: World;
  readonly #machine: Machine;
  readonly #connections = new Map<number, DrawnConnection>();
  readonly #checks: CallChecks<SimulatedCall>;
  readonly #handler: CallHandler;
  #streams: readonly SimulatedCall[] = [];

  constructor(world: World, machine: Machine) {
    this.#world = world;
    this.#machine = machine;
    this.incarnation = machine.incarnation;
    this.timers = timersOf(world, machine);
    this.requests = new Requests(world, machine, this.timers);
    const users = usersOf(world);
    this.#checks = new CallChecks({
      timers: this.timers,
      enforces: true,
      rightsOf: ({ header }) => users.get(header.caller)!.rightsAt(machine),
      decide: ({ header }, ...asked) => users.get(header.caller)!.decide(machine, ...asked),
    });
    this.#handler =
      machine.kind === "store" ? this.#storeHandler(machine) : this.#memberHandler(machine);
  }

  accept(
    from: number,
    header: CallHeader,
    output: CallOutput,
    handler: CallHandler = this.#handler,
  ): SimulatedCall {
    const checked = usersOf(this.#world).has(header.caller)
      ? this.#checks.before(handler)
      : handler;
    const first = refusingOldClients(() => levelAt(this.#machine), checked);
    const connection = this.#connection(from);
    const call = new SimulatedCall(header, connection, this.timers.nowMs(), first, output);
    if (header.method.clientStreaming) this.#streams = [...this.#streams.filter(isOpen), call];
    return call;
  }

  /** The streams refuse further commands, and end when they have answered the others. */
  drain(): void {
    for (const call of this.#streams) call.drain();
  }

  /** When the faults end, clients connect again. */
  #connection(from: number): Connection {
    const [world, { name, starts }] = [this.#world, this.#machine];
    const hasFaults =
      world.phase === "safety" && from >= world.servers.length && !reliableClients(world).has(from);
    const known = this.#connections.get(from);
    if (known !== undefined && hasFaults === (known.random !== undefined)) return known;
    const stream = `connection/${nameOf(world, from)}/${name}/${starts}`;
    const random = hasFaults ? seededDraws(world.decisions, stream) : undefined;
    // With little room, a connection runs only a few reads at a time.
    const isNarrow = random !== undefined && below(random, 4) === 0;
    const outbox = { room: isNarrow ? 1 : ROOM_BYTES, unsentBytes: 0 };
    const channel = { outbox, resume: (): void => queue.resume() };
    const maxWaiting = isNarrow ? pick(random, [1, MAX_WAITING]) : MAX_WAITING;
    const queue = new ObservedQueue(
      world,
      this.#machine,
      this.requests,
      new ReplyGate(channel, this.timers),
      maxWaiting,
    );
    const connection = { ...channel, queue, random };
    this.#connections.set(from, connection);
    return connection;
  }

  #storeHandler(machine: StoreMachine): CallHandler {
    const scans = new ScanGuard({
      state: () => machine.state,
      server: this.requests,
      askPlacement: (call, done) => machine.pdClient?.call(call, done),
      timers: this.timers,
      log: () => reached(this.#world, "scan protected"),
    });
    const unary = unaryHandler((call) => this.requests.cancelAll(call), scans);
    const batch = batchHandler<SimulatedCall>({
      timers: this.timers,
      afterStep: (run) => this.timers.set(0, run),
      queueOf: ({ connection }) => connection.queue,
      cancelAll: (call) => this.requests.cancelAll(call),
      cancel: (ticket) => this.requests.cancel(ticket),
      observe: () => reached(this.#world, "batched command"),
      feedback: () => machine.state && healthFeedback(machine.state),
    });
    const proxy = forwarding(this.#forwardingPorts(), ({ header }) => header.forwardTo);
    const streams = this.#withResets(
      choosing(({ header }) => (header.forwardTo === undefined ? batch : proxy)),
    );
    return choosing(({ method }) => (method.clientStreaming ? streams : unary));
  }

  #memberHandler(machine: PlacementMachine): CallHandler {
    const own = unaryHandler((call) => this.requests.cancelAll(call));
    const ports = this.#forwardingPorts();
    const route = new LeaderRoute({
      timers: this.timers,
      findLeader: () => {
        const { state } = machine;
        if (state !== undefined && isLeader(state)) return SELF;
        const leader = state && leaderOf(state);
        return this.#world.members.find(({ id }) => id === leader?.id)?.name;
      },
      own,
      forwardTo: (leader) => forwarding(ports, () => leader),
    });
    return choosing(({ header }) => (LEADER_METHODS.has(header.name) ? route : own));
  }

  /** A target is a server's name. The first call waits for the list of members. */
  #forwardingPorts(): ForwardingPorts<SimulatedCall> {
    const world = this.#world;
    const members = new Map<string, Machine>();
    return {
      header: "forwarded-host",
      isMember: (target) => members.has(target),
      refresh: (done) => {
        if (members.size > 0) return done();
        this.timers.set(1, () => {
          for (const server of world.servers) members.set(server.name, server);
          done();
        });
      },
      dial: ({ header }, target, events) => {
        reached(world, this.#machine.kind === "store" ? "stream forwarded" : "etcd call forwarded");
        return openCall(
          world,
          this.#machine.node,
          members.get(target)!,
          { ...header, forwardTo: undefined },
          events,
        );
      },
    };
  }

  /** Ends some streams while their commands run, as a later bad message or a shutdown does. */
  #withResets(handler: CallHandler): CallHandler {
    return {
      ...handler,
      message: (call, message) => {
        handler.message(call, message);
        const { random } = call.connection as DrawnConnection;
        if (random === undefined || !chance(random, RESET_RATE)) return;
        const code = pick(random, [INTERNAL, RESOURCE_EXHAUSTED, undefined]);
        this.timers.set(below(random, 2), () =>
          code === undefined ? call.drain() : call.abort(code, "the stream was reset"),
        );
      },
    };
  }
}
