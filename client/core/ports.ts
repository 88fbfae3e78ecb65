/**
 * What the client library needs from its host: a transport, a clock and randomness. The runtime
 * provides real ones, and the simulator simulated ones. This is the engine's only asynchronous
 * module, so that applications can use `await`.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { BytesLike } from "./bytes.ts";
import type { ClientEvent } from "./events.ts";
import type { Signal } from "./signal.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import type { DirectPairs, DirectRead } from "../../engine/protocol/direct-reads.ts";
import type { ChangeDataEvent, ChangeDataRequest } from "../../engine/protocol/gen/cdcpb.ts";

/**
 * The share of a busy store that calls get. Each level gets eight times the work of the next lower.
 */
export type Priority = "low" | "normal" | "high";

export interface Ports {
  readonly transport: Transport;
  readonly direct?: DirectCalls | undefined;
  readonly clock: Clock;
  /** The application's wall clock, in Unix milliseconds. */
  readonly wallMs?: () => number;
  readonly random: Random;
  /** Receives the client's events, if set. */
  readonly log: ((event: ClientEvent) => void) | undefined;
  readonly observer?: Observer | undefined;
  /** Receives each new client and transaction, so that a simulation can record their calls. */
  readonly instrument?: (target: object, transaction?: TransactionFacts) => void;
  /** For the calls whose transaction names none. */
  readonly priority?: Priority | undefined;
  /** Sent with each request to a store. */
  readonly requestSource?: string;
  /** Confines a transactional client to a part of the keys. */
  readonly keys?: KeyTranslation;
  /** Reports a harmless mistake of the caller. */
  readonly warn?: (message: string) => void;
  /**
   * Aborted when the client is closed. Running operations then end soon, as `cancelled` or with
   * `reason` if that is a `ClientError`.
   */
  readonly closed?: Pick<Signal, "aborted" | "reason">;
  /** Lets the clean-up of ended transactions go on after `closed`, with ports that close later. */
  readonly cleanUps?: {
    portsFor(ports: Ports): Ports;
    add(work: Promise<void>): void;
  };
  /**
   * Set if no other client can reach the database. A transaction that began before this client's
   * first timestamp is then dead, whatever the time to live of its locks.
   */
  readonly isOnlyClient?: boolean;
  /** Names an embedded database in errors, in place of its PD and its store. */
  readonly database?: string;
  /** Called for each pause before a retry, during which an operation has no call in progress. */
  readonly backsOff?: (pause: Promise<void>) => void;
}

export interface TransactionFacts {
  readonly options: { readonly isolation?: string | undefined };
  /** The start timestamp of a retry's locks, under which it commits while it holds them. */
  readonly lockTs: Timestamp | undefined;
  /** The receiver may set it, to learn of the writes of collections, which skip `put`. */
  onWrite?: (key: Key, type: "put" | "insert" | "delete", value: Uint8Array | undefined) => void;
}

/** Connects the user's calls to the host's tools. */
export interface Observer {
  /** Runs one operation of the public API. */
  readonly trace: <T>(
    operation: string,
    key: BytesLike | undefined,
    run: () => Promise<T>,
  ) => Promise<T>;
  /** Whether anybody gets the results of traced operations. */
  readonly isTraced?: () => boolean;
  /** Called with a caller's signal before the library listens to it. */
  readonly useSignal: (signal: Signal) => void;
  /** Returns an equivalent signal whose listeners stay cheap when thousands of calls share it. */
  readonly relaySignal?: (signal: Signal) => Signal;
  readonly bodies?: BodyTracker;
}

/** Tells the code that the body of a transaction runs from code that runs concurrently. */
export interface BodyTracker {
  /** `work` calls the program's function. */
  run<T>(body: RunningBody, work: () => Promise<T>): Promise<T>;
  /** The bodies that have started the caller and have not ended, the innermost last. */
  enclosing(): readonly RunningBody[] | undefined;
}

export interface RunningBody {
  readonly client: object;
  readonly cluster: object;
  /** Those of the enclosing function for a nested transaction. Undefined unless serializable. */
  readonly clientReads: () => ClientReadNotes | undefined;
}

/** Takes what a program has learned from a read, for the validation of a commit. */
export interface ReadNotes {
  addKey(key: Key, expiresAtMs?: number): void;
  readonly addRange: (range: KeyRange) => void;
}

/** Takes the reads of a transaction. */
export interface TransactionNotes extends ReadNotes {
  /** The expiry of a value that was read by its key. */
  readonly addExpiry: (key: Key, expiresAtMs: number) => void;
}

/** Takes the calls on the client inside a transaction's function (`commit/client-reads.ts`). */
export interface ClientReadNotes extends TransactionNotes {
  /** Call it for each read, with its timestamp. */
  at(readTs: Timestamp): this;
  /** `found` has the pairs of those of `keys` that exist. */
  addKeys(keys: readonly Key[], found: ReadonlyMap<Key, { readonly expiresAtMs: number }>): void;
  addSeparateWrite(written: Key | KeyRange): void;
}

/** From a client's keys to stored ones, in the same order. */
export interface KeyTranslation {
  readonly add: (key: Key) => Key;
  /** Empty for a key outside the client's range. */
  readonly strip: (key: Key) => Key;
  /** The stored key that follows all of the client's. */
  readonly end: Key;
}

export interface Transport {
  /** Calls the store at `address` (`host:port`). Never rejects. */
  tikv(address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>>;
  /** Calls the placement driver's member at `endpoint`. Never rejects. */
  pd(endpoint: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>>;
  /**
   * The wrong node may be answering at `address`, so later calls should resolve it and connect
   * again. Calls in progress go on. Absent where an address always leads to the same node.
   */
  readonly reconnect?: ((address: string) => void) | undefined;
  /** Opens an `EventFeedV2` stream to the store at `address`. */
  readonly feed?: ((address: string) => FeedStream) | undefined;
  /**
   * Calls `run` every `ms` until the transport is closed, without keeping the process alive. Absent
   * where the members of the placement driver cannot change.
   */
  readonly repeat?: ((ms: number, run: () => void) => void) | undefined;
}

/** Calls to nodes in the client's process, which are tried before the transport. */
export interface DirectCalls {
  timestamp(): Direct<Timestamp>;
  /** A response without an error, and with its commit timestamp. */
  get(key: Key, version: Timestamp): Direct<GetResponse>;
  read(call: DirectRead): Direct<DirectPairs>;
  /** As `timestamp` and then `get`, for nodes in another process: it takes one round trip. */
  getLatest?(key: Key, caller: DirectCaller): Direct<GetResponse>;
}

export interface DirectCaller {
  readonly leftMs: number;
  readonly signal: Signal | undefined;
}

/** Undefined if the call must be sent as a request. */
export type Direct<T> = T | undefined | Promise<T | undefined>;

export interface FeedStream {
  send(request: ChangeDataRequest): void;
  /**
   * The next message, or why the stream has ended. One call at a time; never rejects. Flow control
   * stops the store while no call is pending.
   */
  receive(): Promise<Answer<ChangeDataEvent>>;
  cancel(): void;
}

export interface CallOptions {
  readonly timeoutMs: number;
  readonly signal: Signal | undefined;
}

export type Answer<Reply> =
  { readonly ok: true; readonly reply: Reply } | ({ readonly ok: false } & CallFailure);

export interface CallFailure {
  /**
   * `refused`: the server answered with a status, and did nothing. `lost`: no answer came, and
   * whether the call was carried out is not known.
   */
  readonly reason: "refused" | "lost" | "cancelled";
  /** gRPC status. */
  readonly code: number;
  readonly message: string;
  /** Set if the transport knows that no server has got the request, or ever will. */
  readonly isUnsent?: true;
}

export interface Clock {
  /** Milliseconds of a clock that never goes back. */
  nowMs(): number;
  /** Resolves after `ms`, or as soon as `signal` is aborted. */
  sleep(ms: number, signal: Signal | undefined): Promise<void>;
}

export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
}

export type { Signal };
