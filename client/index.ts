/**
 * `rutile/client`: the client library over real sockets. See docs/build/client.md.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import { CLEAN_UP_MS, CleanUps } from "./core/commit/clean-ups.ts";
import { Cluster, type KeySpace } from "./core/routing/cluster.ts";
import type { ClientEvent } from "./core/events.ts";
import { ClientError } from "./core/errors.ts";
import { Watches } from "./core/feed/watch.ts";
import { TxnClient } from "./core/txn/txn-client.ts";
import { RawClient } from "./core/raw/raw-client.ts";
import type { Clock, Ports, Priority } from "./core/ports.ts";
import { isObject, listOf, misuse } from "./core/arguments.ts";
import {
  isRecord,
  OptionChecker,
  PRIORITY_RULE,
  priorityOf,
  type OptionRules,
  rule,
} from "./core/options.ts";
import { formatAddress, parseAddress } from "../runtime/network/address.ts";
import type { TlsOptions } from "../runtime/grpc/tls-options.ts";
import { ClientCertificate } from "./node/client-certificate.ts";
import { ClientMetrics } from "./node/metrics.ts";
import { share, simulatedHost, simulatedPorts } from "./node/override.ts";
import { TlsTransport } from "./node/tls-transport.ts";
import { observer } from "./node/tracing.ts";
import { chance, GrpcTransport, MonotonicClock } from "./node/transport.ts";
import { isKeyspaceName, KEYSPACE_NAME_RULE } from "../engine/base/keyspace.ts";

export { ClientError, ClientMetrics, RawClient, TxnClient };
export type { ClientEvent, CommitMode } from "./core/events.ts";
export type { TlsOptions } from "../runtime/grpc/tls-options.ts";
export type { CommitOutcome, FailureReason, OutcomeOptions } from "./core/errors.ts";
export type { BytesLike, KeyValue } from "./core/bytes.ts";
export type { RawOptions, RawPutOptions, RawScanOptions, Swap } from "./core/raw/raw-client.ts";

export type { Committed, RetryOptions } from "./core/txn/txn-client.ts";
export type { DeleteRangeOptions } from "./core/txn/delete-range.ts";
export type { Timestamp } from "../engine/base/timestamp.ts";
export type { TraceMessage } from "./node/tracing.ts";
export type { Change, WatchEvent, WatchOptions } from "./core/feed/watch.ts";
export type { Transaction } from "./core/txn/transaction.ts";
export type { PutOptions, TransactionOptions } from "./core/writes/transaction-options.ts";
export { collection } from "./collections/collection.ts";
export { migrate } from "./collections/migrate.ts";
export type {
  IndexPlan,
  MigrateOptions,
  MigrationPlan,
  MigrationProgress,
} from "./core/collections/migration-types.ts";
export type { Collection } from "./collections/collection.ts";
export type { Index } from "./collections/collection-index.ts";
export type {
  BuildOptions,
  BuildProgress,
  DuplicateRecord,
  IndexCheck,
  MaintenanceOptions,
} from "./core/collections/types.ts";
export type {
  CollectionOptions,
  EachIndexOptions,
  IndexOptions,
  KeyedIndexOptions,
  WriteAs,
} from "./collections/types.ts";
export { codecs } from "./typed/codecs.ts";
export type { Codec, Codecs } from "./typed/codecs.ts";
export type { StandardSchema } from "./typed/schema.ts";
export { subspace } from "./typed/subspace.ts";
export type {
  Entry,
  Page,
  PageOptions,
  SubspaceChange,
  SubspaceClearOptions,
  SubspaceEvent,
  SubspaceOptions,
  SubspaceRange,
  SubspaceScanOptions,
  SubspaceWatchOptions,
} from "./typed/subspace-types.ts";
export type { Subspace } from "./typed/subspace.ts";
export type { SubspaceReads } from "./typed/subspace-reads.ts";
export type { KeyOf, KeyPart, KeyPartTypes, KeyPrefix } from "./typed/tuple.ts";
export type {
  Isolation,
  ReadOptions,
  ScanOptions,
  Snapshot,
  SnapshotOptions,
  Versioned,
} from "./core/reads/snapshot.ts";
export type { CoprocessorOptions, RegionResult } from "./core/raw/coprocessor.ts";
export type {
  CoprocessorPlugin,
  PluginCall,
  PluginRange,
  PluginStorage,
} from "./core/raw/plugin-types.ts";
export type { RangeOptions } from "./core/routing/paging.ts";
export type { Priority };
export type { Bytes } from "./core/bytes.ts";
export type { ReplicaOptions } from "./core/routing/reading.ts";

/** Options of `connectRaw` and `connectTxn`. */
export interface ConnectOptions {
  /** The keyspace to use in a cluster with API version 2. Every such cluster has `DEFAULT`. */
  readonly keyspace?: string | undefined;
  /** The share of a busy store that its calls get. Default: `"normal"`. */
  readonly priority?: Priority | undefined;
  /** Receives the client's events, for debugging. */
  readonly log?: ((event: ClientEvent) => void) | undefined;
  /** Counts what the client does. */
  readonly metrics?: ClientMetrics | undefined;
  /**
   * Encrypts all connections, also those to stores. Endpoints with `https://` turn TLS on too. A
   * function is called at once and for each new connection, so it can return a renewed certificate.
   */
  readonly tls?: TlsOptions | (() => TlsOptions) | undefined;
}

/** A client and the connections it holds. */
export interface Connected<Client> {
  /** Any number of callers may use it at once. */
  readonly client: Client;
  /**
   * Ends running operations as `cancelled` or, if a store may have applied them,
   * `undetermined`, and lets the process end. The connections stay open for at most 2 s, until
   * ended transactions have released their locks and the GC barrier of open watches is removed.
   * `await using` waits for that.
   */
  readonly close: () => void;
}

/**
 * A raw client of the cluster whose placement driver answers at `endpoints` (`host:port` or
 * `http://host:port`, or with `https://` for TLS; some of its members are enough). Nothing is
 * called before the first operation. Code that runs in a simulation (`rutile/sim`) is given a
 * client of the simulated cluster, whatever endpoints it names.
 */
export function connectRaw(
  endpoints: string | readonly string[],
  options: ConnectOptions = {},
): Connected<RawClient> & Disposable & AsyncDisposable {
  return disposable(() => {
    const { cluster, close } = connect(endpoints, "raw", options);
    return { client: new RawClient(cluster), close: () => close(undefined) };
  });
}

/** A transactional client of the cluster, as `connectRaw`. */
export function connectTxn(
  endpoints: string | readonly string[],
  options: ConnectOptions = {},
): Connected<TxnClient> & Disposable & AsyncDisposable {
  return disposable(() => {
    const { cluster, close } = connect(endpoints, "transactional", options);
    const watches = new Watches(cluster);
    return { client: new TxnClient(cluster, watches), close: () => close(watches) };
  });
}

/** Makes a connection work with `using` and `await using`. */
function disposable<Client extends object>(
  open: () => { readonly client: Client; readonly close: () => Promise<void> },
): Connected<Client> & Disposable & AsyncDisposable {
  const { ofCaller, close } = share(open);
  const connected = { client: ofCaller().client, close };
  return { ...connected, [Symbol.dispose]: () => void close(), [Symbol.asyncDispose]: close };
}

const keyspaceOf = (options: ConnectOptions | undefined): string | undefined =>
  options?.keyspace ?? undefined;

const CONNECT_RULES: OptionRules = {
  keyspace: rule(`a name of ${KEYSPACE_NAME_RULE}`, isKeyspaceName, "keyspaceName namespace"),
  priority: PRIORITY_RULE,
  log: rule("a function", (value) => typeof value === "function"),
  metrics: rule("a ClientMetrics", (value) => isObject(value) && "measured" in value),
  tls: rule(
    "an object such as { ca, cert, key }",
    (value) => value === true || typeof value === "function" || isRecord(value),
    "ssl secure security ca cert caPath certPath keyPath",
  ),
};

const warn = (message: string): void => process.emitWarning(message, "RutileWarning");

function connect(
  given: string | readonly string[],
  space: KeySpace,
  options: ConnectOptions,
): { readonly cluster: Cluster; readonly close: Closer } {
  new OptionChecker(CONNECT_RULES, warn).check(options, CONNECT_RULES);
  const ending = new AbortController();
  const cleanUps = new CleanUps();
  const priority = priorityOf(options);
  const host = simulatedHost();
  if (host !== undefined) {
    const ports = { ...simulatedPorts(host.ports), closed: ending.signal, cleanUps, priority };
    const cluster = new Cluster(ports, host.endpoints, space, keyspaceOf(options) ?? host.keyspace);
    return { cluster, close: closerOf(ending, cleanUps, ports.transport, ports.clock) };
  }
  const { log, metrics } = options;
  const tls = options.tls ?? undefined;
  const texts =
    typeof given === "string" ? given.trim().split(/\s*,\s*/) : listOf("endpoints", given);
  const endpoints = texts.map((text) => endpointOf(text, tls !== undefined));
  const encrypted = endpoints.some(({ secure }) => secure);
  const used = tls ?? (encrypted ? {} : undefined);
  const addresses = endpoints.map(({ address }) => address);
  const transport = used
    ? new TlsTransport(new ClientCertificate(used, warn), addresses)
    : new GrpcTransport();
  const tell = (event: ClientEvent): void => {
    metrics?.take(event);
    log?.(event);
  };
  const clock = new MonotonicClock();
  const ports: Ports = {
    transport: metrics?.measured(transport) ?? transport,
    clock,
    wallMs: () => Date.now(),
    random: chance,
    log: metrics === undefined ? log : tell,
    warn,
    observer,
    closed: ending.signal,
    cleanUps,
    priority,
  };
  const cluster = new Cluster(ports, addresses, space, keyspaceOf(options));
  return { cluster, close: closerOf(ending, cleanUps, transport, clock) };
}

type Closer = (watches: Watches | undefined) => Promise<void>;

function closerOf(
  ending: AbortController,
  cleanUps: CleanUps,
  transport: { close(): void },
  clock: Clock & { close(): void },
): Closer {
  const close: Closer = async (watches) => {
    ending.abort();
    const releasing = watches?.close();
    if (!cleanUps.isIdle) await cleanUps.finish(clock, CLEAN_UP_MS);
    cleanUps.ended.abort();
    clock.close();
    if (releasing !== undefined) await releasing;
    transport.close();
  };
  let closing: Promise<void> | undefined;
  return (watches) => (closing ??= close(watches));
}

interface Endpoint {
  readonly address: string;
  readonly secure: boolean;
}

function endpointOf(text: string, encrypted: boolean): Endpoint {
  if (typeof text !== "string") misuse("an endpoint", '"host:port"', text);
  const secure = text.startsWith("https://");
  if (encrypted && text.startsWith("http://")) {
    throw new ClientError("misuse", `${text} is not encrypted, but the option tls is set`);
  }
  const address = parseAddress(secure ? text.slice("https://".length) : text);
  if (address === undefined) misuse("an endpoint", '"host:port"', text);
  return { address: formatAddress(address), secure };
}
