/**
 * Lets a host supply the connections of `connectRaw`, `connectTxn` and `open`. `rutile/sim` uses it
 * to connect code that runs in a simulation to the simulated cluster.
 */
import { Cluster } from "../../engine/client/cluster.ts";
import { RawClient } from "../../engine/client/raw-client.ts";
import { TxnClient } from "../../engine/client/txn-client.ts";
import type { Answer, CallOptions, Ports, Transport } from "../../engine/client/ports.ts";
import { Ending, eitherOf } from "../../engine/client/signals.ts";

/** A process of a simulation. */
export interface SimulatedHost {
  readonly ports: Pick<Ports, "transport" | "clock" | "random" | "log" | "observer">;
  readonly endpoints: readonly string[];
  /** The keyspace of a client that names none. */
  readonly keyspace: string | undefined;
  /** The keyspace that holds the embedded database of this name, or a new one without a name. */
  readonly keyspaceOfDatabase: (name: string | undefined) => string | undefined;
}

type Provider = () => SimulatedHost | undefined;

let provider: Provider | undefined;

/** `provide` is called on each connect; it returns undefined outside a simulation. */
export function overrideHost(provide: Provider): void {
  provider = provide;
}

export const simulatedHost: Provider = () => provider?.();

/** The ports of one client, which counts its calls. */
export interface ClosablePorts extends Pick<Ports, "random" | "log" | "observer"> {
  readonly transport: Transport & {
    readonly calls: { readonly made: number; readonly pending: number };
    close(): void;
  };
  readonly clock: Ports["clock"] & { close(): void };
}

/** One client's share of the ports of a simulated process. */
export function simulatedPorts({ ports }: SimulatedHost): ClosablePorts {
  const { transport, clock, random, log, observer } = ports;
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
    transport: {
      calls,
      tikv: (address, request, options) =>
        call(options, (own) => transport.tikv(address, request, own)),
      pd: (endpoint, request, options) =>
        call(options, (own) => transport.pd(endpoint, request, own)),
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
    random,
    log,
    observer,
  };
}

export function overriddenClients(
  keyspace: string | undefined,
): { readonly raw: RawClient; readonly txn: TxnClient } | undefined {
  const host = simulatedHost();
  if (host === undefined) return undefined;
  const [{ ports, endpoints }, name] = [host, keyspace ?? host.keyspace];
  return {
    raw: new RawClient(new Cluster(ports, endpoints, "raw", name)),
    txn: new TxnClient(new Cluster(ports, endpoints, "transactional", name)),
  };
}
