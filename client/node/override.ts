/**
 * Lets a host supply the connections of `connectRaw`, `connectTxn` and `open`. `rutile/sim` uses it
 * to connect code that runs in a simulation to the simulated cluster.
 */
import type { Cluster } from "../core/routing/cluster.ts";
import type { Answer, CallOptions, Ports, Transport } from "../core/ports.ts";
import { Ending, eitherOf } from "../core/calls/signals.ts";

/** A process of a simulation. */
export interface SimulatedHost {
  readonly ports: Ports;
  readonly endpoints: readonly string[];
  /** The keyspace of a client that names none. */
  readonly keyspace: string | undefined;
  /** The ports of the embedded database with this path, or this identity in memory. */
  readonly portsOfDatabase: (name: string | symbol, isShared: boolean) => Ports;
  /** The ports of the simulation's first process. */
  readonly supervisor: Ports | undefined;
  /** The ports of the other processes that have not crashed. */
  readonly others: () => readonly Ports[];
  /** Called when the first process begins to use a client that this process has connected. */
  readonly noteUseByFirst: () => void;
  /** Backs up an embedded database. The host supplies it, because simulated code cannot import. */
  readonly backUp: (
    source: Cluster,
    endpoints: readonly string[],
    location: string,
    options?: object,
  ) => Promise<{ readonly timestamp: bigint; readonly keys: number; readonly bytes: number }>;
}

type Provider = () => SimulatedHost | undefined;

let provider: Provider | undefined;

/** `provide` is called on each connect; it returns undefined outside a simulation. */
export function overrideHost(provide: Provider): void {
  provider = provide;
}

export const simulatedHost: Provider = () => provider?.();

const routes = new WeakMap<object, () => { readonly client: object }>();

/** The client that serves the running code in place of `client`. */
export const clientOfCaller = (client: object): object => routes.get(client)?.().client ?? client;

/** A connection that all processes of all simulations may use, as one in a module's variable. */
export interface Shared<Connection> {
  readonly ofCaller: () => Connection;
  /**
   * Closes the client for all processes until the run ends. If it was connected outside of
   * simulations, only the first process does that, and any other closes its own connection.
   */
  readonly close: () => Promise<void>;
}

/** Connects now, and again in each other simulated process that uses the client. */
export function share<
  Connection extends { readonly client: object; readonly close?: () => Promise<void> },
>(connect: () => Connection): Shared<Connection> {
  const first = connect();
  const byProcess = new WeakMap<object, Connection>([[simulatedHost()?.ports ?? first, first]]);
  const owner = simulatedHost();
  // By the ports of a run's first process: a closed connection, or nothing while it is closing.
  const closedRuns = new WeakMap<Ports, Connection | undefined>();
  const ofCaller = (): Connection => {
    const host = simulatedHost();
    if (host === undefined) return first;
    const { ports, supervisor = ports } = host;
    if (!byProcess.has(ports)) {
      byProcess.set(ports, closedRuns.get(supervisor) ?? connect());
      if (ports === owner?.supervisor && byProcess.get(ports)!.close) owner.noteUseByFirst();
      if (closedRuns.has(supervisor)) void byProcess.get(ports)!.close?.();
    }
    return byProcess.get(ports)!;
  };
  routes.set(first.client, ofCaller);
  const close = (): Promise<void> => {
    const host = simulatedHost();
    const own = ofCaller();
    const closeOwn = (): Promise<void> => own.close?.() ?? Promise.resolve();
    if (host === undefined) return closeOwn();
    const { ports, supervisor = ports } = host;
    if (owner === undefined && ports !== supervisor) return closeOwn();
    closedRuns.getOrInsert(supervisor, undefined);
    for (const other of host.others()) void byProcess.get(other)?.close?.();
    return closeOwn().then(() => void closedRuns.set(supervisor, own));
  };
  return { ofCaller, close };
}

/** The ports of one client, which counts its calls. */
export interface ClosablePorts extends Ports {
  readonly transport: Transport & {
    readonly calls: { readonly made: number; readonly pending: number };
    close(): void;
  };
  readonly clock: Ports["clock"] & { close(): void };
}

/** One client's share of the ports of a simulated process. */
export function simulatedPorts(ports: Ports): ClosablePorts {
  const { transport, clock } = ports;
  const [disconnected, stopped] = [new Ending(), new Ending()];
  const calls = { made: 0, pending: 0 };
  const call = <Reply>(
    { timeoutMs, signal }: CallOptions,
    send: (options: CallOptions) => Promise<Answer<Reply>>,
  ): Promise<Answer<Reply>> => {
    calls.made += 1;
    calls.pending += 1;
    const answer = send({ timeoutMs, signal: eitherOf(disconnected, signal) });
    return answer.finally(() => (calls.pending -= 1));
  };
  return {
    ...ports,
    transport: {
      calls,
      tikv: (address, request, options) =>
        call(options, (own) => transport.tikv(address, request, own)),
      pd: (endpoint, request, options) =>
        call(options, (own) => transport.pd(endpoint, request, own)),
      reconnect: transport.reconnect,
      feed: (address) => {
        const stream = transport.feed!(address);
        const cancel = (): void => {
          disconnected.removeEventListener("abort", cancel);
          stream.cancel();
        };
        if (disconnected.aborted) cancel();
        else disconnected.addEventListener("abort", cancel);
        return { send: (request) => stream.send(request), receive: () => stream.receive(), cancel };
      },
      close: () => disconnected.abort(),
    },
    clock: {
      nowMs: () => clock.nowMs(),
      sleep: (ms, signal) => clock.sleep(ms, eitherOf(stopped, signal)),
      close: () => stopped.abort(),
    },
  };
}
