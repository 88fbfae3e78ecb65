/**
 * Distinguishes simulated code, including its asynchronous continuations, from other code in the
 * same process.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Ports } from "../client/core/ports.ts";
import { overrideHost } from "../client/node/override.ts";
import { backUpToNowhere } from "../embedded/backup.ts";
import { type ConnectedProcess, CONNECTION } from "../sim/frontends/proptest/process.ts";
import { lifeOf } from "../sim/frontends/proptest/supervisor.ts";
import type { CallLine, CollectionCall } from "../sim/frontends/proptest/calls/reached.ts";
import type { Asked } from "./ambience.ts";
import type { CallStack } from "./callers.ts";
import { databaseKeys } from "./database-keys.ts";
import type { SimulatedProcess } from "../sim/frontends/proptest/first-process.ts";

export interface Inside {
  /** The simulated process that runs the code. */
  readonly process: SimulatedProcess;
  /** Handles intercepted calls. */
  readonly asked: Asked;
  /** Identifies the simulation. */
  readonly simulation: object;
  /** Fails the run with an error that nothing has caught. False if the run is over. */
  readonly uncaught: (error: unknown) => boolean;
  /** Fails the run because of the current call, and returns the error unless the run is over. */
  readonly refuse: (problem: string) => Error | undefined;
  /** Where the program has made the client's call that is running. */
  readonly stack?: CallStack;
  /** The call of a collection that is running, as in `put() of a collection`. */
  readonly call?: CollectionCall;
  /** The lines through which the program has made that call. */
  readonly source?: CallLine;
  /** During a commit, the lines that have written in its transaction. */
  readonly writers?: readonly CallLine[];
  /** Set while the client of an embedded database sends a request. */
  readonly isEmbedded?: boolean;
  /** Set within a test's replacement of `fetch`. */
  readonly isInMock?: boolean;
  /** Each life of each process of the simulation. */
  readonly processes: readonly SimulatedProcess[];
}

/** Holds nothing outside of simulations. */
export const inside: AsyncLocalStorage<Inside> = new AsyncLocalStorage();

/** Runs `act`, and everything that it starts, with these additions to the current context. */
export function withContext<T>(added: Partial<Inside>, act: () => T): T {
  const here = inside.getStore();
  return here === undefined ? act() : inside.run({ ...here, ...added }, act);
}

/**
 * Runs `act` for the calling process, and never settles once that has crashed. Otherwise the code
 * of a crashed process could go on with the clock or the clients of another one.
 */
export async function unlessCrashed<T>(act: () => Promise<T>): Promise<T> {
  const life = lifeOf(inside.getStore()?.process);
  const hasCrashed = (): boolean => life?.hasCrashed === true;
  if (hasCrashed()) await new Promise(() => undefined);
  try {
    return await act();
  } finally {
    if (hasCrashed()) await new Promise(() => undefined);
  }
}

/** For each simulation, the embedded databases in the order in which they were first opened. */
const databases = new WeakMap<object, (string | symbol)[]>();

overrideHost(() => {
  const here = inside.getStore();
  if (here === undefined) return undefined;
  const { ports, endpoints, keyspaces, canCrash } = (here.process as ConnectedProcess)[CONNECTION];
  const portsOfDatabase = (name: string | symbol, isShared: boolean): Ports => {
    const opened = databases.getOrInsert(here.simulation, []);
    if (!opened.includes(name)) opened.push(name);
    // The owner of a shared database can be lost, so its calls fail as those to a cluster do.
    const transport = isShared ? ports.transport : embedded(ports);
    return { ...ports, transport, keys: databaseKeys(opened.indexOf(name)) };
  };
  const others = (): Ports[] =>
    here.processes
      .map((one) => (one as ConnectedProcess)[CONNECTION])
      .filter((theirs) => theirs.ports !== ports && !theirs.hasCrashed())
      .map((theirs) => theirs.ports);
  const supervisor = (here.processes[0] as ConnectedProcess | undefined)?.[CONNECTION].ports;
  const [keyspace] = keyspaces;
  return {
    ports,
    endpoints,
    keyspace,
    portsOfDatabase,
    supervisor,
    others,
    noteUseByFirst: () => {
      if (canCrash()) warnOfHandler(here.process.name);
    },
    backUp: backUpToNowhere,
  };
});

let hasWarned = false;

/** Nothing tells a server's handler from a module that the server happened to use first. */
function warnOfHandler(owner: string): void {
  if (hasWarned) return;
  hasWarned = true;
  const text =
    `The first process uses a client that ${owner} has connected, so these calls never crash. ` +
    `If they are a handler of ${owner}, wrap it there in AsyncResource.bind() of node:async_hooks. ` +
    "If the client is a module's, connect it in setup.";
  inside.exit(() => process.emitWarning(text, { code: "RUTILE_CALLS_NEVER_CRASH" }));
}

const EMBEDDED = { isEmbedded: true };

const embedded = ({ transport }: Ports): Ports["transport"] => ({
  tikv: (...given) => withContext(EMBEDDED, () => transport.tikv(...given)),
  pd: (...given) => withContext(EMBEDDED, () => transport.pd(...given)),
  feed: (address) => withContext(EMBEDDED, () => transport.feed!(address)),
});
