/** Attributes a client's call to the process and the lines that make it, whoever has connected. */
import type { Observer } from "../client/core/ports.ts";
import { RawClient } from "../client/core/raw/raw-client.ts";
import { TxnClient } from "../client/core/txn/txn-client.ts";
import { clientOfCaller, share } from "../client/node/override.ts";
import { observer } from "../client/node/tracing.ts";
import type { CallLine } from "../sim/frontends/proptest/calls/reached.ts";
import type { Caller } from "../sim/frontends/proptest/calls/targets.ts";
import { lifeOf } from "../sim/frontends/proptest/supervisor.ts";
import { callPath, captureFrames } from "./callers.ts";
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

/** For each simulation, its lines by their paths. */
const lines = new WeakMap<object, Map<string, CallLine>>();

export function currentLine(): CallLine {
  const known = lines.getOrInsertComputed(inside.getStore()?.simulation ?? lines, () => new Map());
  return known.getOrInsertComputed(callPath(), (path) => ({
    path,
    stack: captureFrames(Infinity),
  }));
}

export const caller: Caller = {
  lines() {
    const { source = currentLine(), writers = [] } = inside.getStore() ?? {};
    return [source, ...writers.filter((line) => line !== source)];
  },
  call: () => inside.getStore()?.call,
  isEmbedded: () => inside.getStore()?.isEmbedded === true,
};

/** The operations that write by themselves, even in the body of a transaction. */
const WRITES = new Set([
  "transaction",
  "put",
  "batchPut",
  "delete",
  "batchDelete",
  "deleteRange",
  "compareAndSwap",
]);

/** Gives all requests of a call, or of a transaction's body, the source of that call. */
export const notingSources: Observer = {
  ...observer,
  trace(operation, key, run) {
    const outer = WRITES.has(operation) ? undefined : inside.getStore()?.source;
    return withContext({ source: outer ?? currentLine() }, () =>
      observer.trace(operation, key, run),
    );
  },
};
