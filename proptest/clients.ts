/** Attributes a client's call to the process and the lines that make it, whoever has connected. */
import type { Observer } from "../client/core/ports.ts";
import { RawClient } from "../client/core/raw/raw-client.ts";
import { TxnClient } from "../client/core/txn/txn-client.ts";
import { clientOfCaller, share } from "../client/node/override.ts";
import { observer } from "../client/node/tracing.ts";
import type { Caller } from "../sim/frontends/proptest/calls/targets.ts";
import { lifeOf } from "../sim/frontends/proptest/supervisor.ts";
import { callPath } from "./callers.ts";
import { inside, withContext } from "./context.ts";
import type { SimulatedProcess } from "../sim/frontends/proptest/first-process.ts";

type Methods = Record<string, (...args: unknown[]) => unknown>;

/** Changes the classes, because a module may have connected before `rutile/sim` was loaded. */
export function routeCalls(): void {
  for (const { prototype } of [TxnClient, RawClient]) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (name === "constructor" || typeof value !== "function") continue;
      const routed = new Proxy(value as Methods[string], {
        apply(method, client: object, args: unknown[]) {
          const own = clientOfCaller(client) as Methods;
          return own === client ? method.apply(client, args) : own[name]!(...args);
        },
      });
      Reflect.set(prototype, name, routed);
    }
  }
}

type Clients = Pick<SimulatedProcess, "raw" | "txn">;

/**
 * The current process's clients. Their calls stay with this owner, so that a server's handler
 * crashes with it. If only the caller can crash, or in a later run, the caller gets its own from
 * `clientsOf`.
 */
export function sharedClients(clientsOf: (process: SimulatedProcess) => Clients): Clients {
  const owner = inside.getStore()!;
  const life = lifeOf(owner.process);
  const ofCaller = (): Clients => {
    const { process, simulation } = inside.getStore()!;
    if (life === undefined || simulation !== owner.simulation) return clientsOf(process);
    return clientsOf(life.hasFinished && lifeOf(process) !== undefined ? process : owner.process);
  };
  const shared = <Kind extends keyof Clients>(kind: Kind): Clients[Kind] =>
    share(() => ({ client: ofCaller()[kind] })).ofCaller().client;
  return { raw: shared("raw"), txn: shared("txn") };
}

export const caller: Caller = {
  source: () => inside.getStore()?.source ?? callPath(),
  isEmbedded: () => inside.getStore()?.isEmbedded === true,
};

/** Gives all requests of a call, or of a transaction's body, the source of that call. */
export const notingSources: Observer = {
  ...observer,
  trace: (operation, key, run) =>
    withContext({ source: caller.source() }, () => observer.trace(operation, key, run)),
};
