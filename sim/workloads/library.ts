/** What all clients of the client library share: how they use it, and the ways of committing. */
import { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import type { Ports } from "../../client/core/ports.ts";
import type { ReplicaOptions } from "../../client/core/routing/reading.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import type { TransactionOptions } from "../../client/core/writes/transaction-options.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import type { World } from "../kernel/world.ts";
import { pick, pickWeighted, type Random } from "../base/random.ts";
import { clientState } from "../cluster/client-state.ts";
import { endpointsOf } from "../kernel/endpoints.ts";
import { failSimulator, isFromChecker } from "../kernel/simulator-error.ts";
import { withCommitChecks } from "../checkers/client/commit-protocol.ts";
import { withEndChecks } from "../checkers/client/ended-transactions.ts";
import { withReleaseChecks } from "../checkers/client/released-locks.ts";
import { RequestLog } from "../checkers/client/request-log.ts";

/** One way of running a transaction. */
export interface Mode {
  /** A description for people to read. */
  readonly how: string;
  readonly options: Required<Omit<TransactionOptions, "priority" | "separate">> &
    ReplicaOptions & { readonly pessimistic: boolean };
}

/** Modes by weight; some seeds lack some of them. */
export type Mix = readonly (readonly [weight: number, mode: Mode])[];

/** Every operation of the library may take this long, and is tried so often. */
export const PATIENCE: { readonly timeoutMs: number; readonly attempts: number } = {
  timeoutMs: 5000,
  attempts: 5,
};

/** The options for calls that take no `attempts`. */
export const TIMEOUT: { readonly timeoutMs: number } = { timeoutMs: PATIENCE.timeoutMs };

/** From less than a message takes on a bad network to the library's own. */
const LOCK_TTLS_MS: readonly number[] = [300, 1000, 3000, 20_000];

/** Who is asked to read a snapshot, or the snapshot of a transaction, by weight. */
export type Readers = readonly (readonly [weight: number, from: ReplicaOptions])[];

const READERS: Readers = [
  [4, {}],
  [2, { replicaRead: "follower" }],
  [1, { replicaRead: "any" }],
  [3, { staleRead: true }],
];

/** False keeps clients from that kind of read. */
export type ReadParams = { readonly staleReads?: boolean; readonly followerReads?: boolean };

export const readersOf = ({ staleReads = true, followerReads = true }: ReadParams): Readers =>
  READERS.filter(
    ([, { staleRead, replicaRead }]) =>
      (staleReads || staleRead !== true) && (followerReads || replicaRead === undefined),
  );

/** Who is asked by an operation. */
export const readerOf = (random: Random, readers: Readers = READERS): ReplicaOptions =>
  pickNamed(random, "from", readers, ({ staleRead, replicaRead = "leaders" }) =>
    staleRead === true ? "anywhere" : replicaRead,
  );

/** How an operation runs its transaction. */
export const modeOf = (random: Random, mix: Mix): Mode =>
  pickNamed(random, "how", mix, ({ how }) => how);

/** Which ways of committing the library is allowed, besides two phases. */
const COMMITS = [
  { commit: "two-phase", asyncCommit: false, onePC: false },
  { commit: "async", asyncCommit: true, onePC: false },
  { commit: "one-phase", asyncCommit: false, onePC: true },
  { commit: "async or one-phase", asyncCommit: true, onePC: true },
] as const;

export function mixOf(random: Random, readers: Readers = READERS, speedup: number = 1): Mix {
  const mix = [false, true].flatMap((pessimistic) =>
    COMMITS.map(({ commit, asyncCommit, onePC }) => {
      const options = {
        pessimistic,
        asyncCommit,
        onePC,
        lockTtlMs: Math.max(LOCK_TTLS_MS[0]!, pick(random, LOCK_TTLS_MS) / speedup),
        isolation: "snapshot" as const,
        ...pickWeighted(random, readers),
      };
      const how = `${pessimistic ? "pessimistic" : "optimistic"} ${commit}`;
      return [pick(random, [0, 1, 4]), { how, options }] as const;
    }),
  );
  const [first] = mix;
  const drawn = mix.some(([weight]) => weight > 0) || first === undefined;
  return drawn ? mix : [[1, first[1]]];
}

/** How far above their floor commit timestamps may be calculated, in milliseconds, by seed. */
const BOUNDS_MS = [undefined, undefined, 0, 2, 20];

export const boundOf = (random: Random): number | undefined => pick(random, BOUNDS_MS);

/**
 * `ports` for a client that lets no commit timestamp be calculated far above what it asked for: as
 * TiDB's do, whose view of the schema holds for a while only. Above that stores fall back to two
 * phases, each for the keys of its own.
 */
export function boundedCommits(ports: Ports, boundMs: number | undefined): Ports {
  if (boundMs === undefined) return ports;
  const bounded = (call: TikvCall): TikvCall => {
    if (call.method !== "KvPrewrite") return call;
    const { request } = call;
    const maxCommitTs = request.minCommitTs + (BigInt(boundMs) << 18n);
    return { method: "KvPrewrite", request: { ...request, maxCommitTs } };
  };
  return withCalls(ports, bounded);
}

/** A client library on its own, as each process of a user has one. */
export interface Library {
  readonly cluster: Cluster;
  readonly txn: TxnClient;
}

export interface ObservedLibrary extends Library {
  readonly requests: RequestLog;
}

/** The library would pass a checker's exception on as its own, or log it as a failed clean-up. */
function reportingCheckers(world: World, ports: Ports): Ports {
  const report = (error: unknown): void => {
    if (error instanceof Error && isFromChecker(error)) failSimulator(world, error);
  };
  const tikv: Ports["transport"]["tikv"] = (address, call, options) => {
    try {
      const answering = ports.transport.tikv(address, call, options);
      answering.catch(report);
      return answering;
    } catch (error) {
      report(error);
      throw error;
    }
  };
  return { ...ports, transport: { ...ports.transport, tikv } };
}

export function libraryOf(world: World, ports: Ports, keyspace?: string): ObservedLibrary {
  const checked = withReleaseChecks(world, withEndChecks(world, withCommitChecks(world, ports)));
  const requests = new RequestLog(world);
  const cluster = new Cluster(
    reportingCheckers(world, requests.observe(checked)),
    endpointsOf(world),
    "transactional",
    keyspace,
  );
  return { cluster, txn: new TxnClient(cluster), requests };
}

/**
 * Returns the library of the client's current process. The fault `crash_client` closes it, so it
 * sends nothing more, and the next process has empty caches.
 */
export function restartingLibrary(world: World, name: string, ports: Ports): () => Library {
  let current: Library | undefined;
  const start = (): Library => {
    const closed = new Ending();
    clientState(world).kills.set(name, () => {
      closed.abort();
      current = undefined;
    });
    return libraryOf(world, { ...ports, closed });
  };
  return () => (current ??= start());
}

/** What the operation rejects with, if that is something a client may be told. */
export async function failureOf(operation: Promise<unknown>): Promise<ClientError | undefined> {
  try {
    await operation;
    return undefined;
  } catch (error) {
    if (error instanceof ClientError) return error;
    throw error;
  }
}

/** `ports` for a client whose calls to stores are rewritten before they are sent. */
export function withCalls(ports: Ports, rewrite: (call: TikvCall) => TikvCall): Ports {
  const tikv: Ports["transport"]["tikv"] = (address, call, options) =>
    ports.transport.tikv(address, rewrite(call), options);
  return { ...ports, transport: { ...ports.transport, tikv } };
}
