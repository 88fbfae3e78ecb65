/**
 * The clients that a server can tell apart by their headers, and the traits of each. A trait is a
 * behaviour that loses data or gives a wrong result unless the server allows for it. Code acts on
 * traits, and never on a client's name.
 *
 * Any program that uses the same library for gRPC has the same headers. So whatever a server does
 * about a trait must also be safe for a client without it: a call may wait or fail, but no answer
 * may be wrong.
 */

export interface Traits {
  /** The client drops the keys of a write whose lookup has failed, and reports success. */
  readonly skipsKeysWithoutRoute: boolean;
  /**
   * The client keeps a route to a store that has refused its first connection. Up to 0.3.0, the
   * Rust client then also drops that region's keys from each commit.
   */
  readonly keepsUnconnectedRoute: boolean;
  /**
   * The client locks each key that it writes at a new timestamp, although the value that the
   * program has read is older.
   */
  readonly locksAtNewTimestamp: boolean;
  /** The client takes the removal of an expired pessimistic lock for its transaction's rollback. */
  readonly takesExpiryForRollback: boolean;
  /** The client completes another's asynchronous commit, even if a key was never prewritten. */
  readonly commitsMissingSecondaries: boolean;
  /** The client's asynchronous commit counts on a lock of each key whose absence it only checks. */
  readonly commitsCheckedKeys: boolean;
  /**
   * The client rolls back the key that an expired lock names as primary, although that key may not
   * decide the outcome.
   */
  readonly cleansUpUnchecked: boolean;
  /** The client rolls back all keys of a transaction at once, even after an undetermined commit. */
  readonly rollsBackUnchecked: boolean;
  /** The client never resolves a lock whose primary key has neither a lock nor a record. */
  readonly stallsAtMissingPrimary: boolean;
  /** A reverse scan of a snapshot sends the empty key to mean "from the top". */
  readonly scansDownFromEmptyKey: boolean;
  /** A scan of a snapshot drops the last reply of the last region, unless the scan has an end. */
  readonly dropsLastRegion: boolean;
  /** A raw scan takes a region error for an empty region, and keeps the route. */
  readonly ignoresScanErrors: boolean;
  /**
   * A raw scan takes the empty key for the least of all, even as the end of a range or of the last
   * region.
   */
  readonly misreadsOpenEnds: boolean;
  /**
   * A raw scan without an end is known to ask only one region, so it gets the keys of all regions.
   * A correct client with the same headers then asks the next region, which must refuse.
   */
  readonly stopsAtFirstRegion: boolean;
  /**
   * A raw scan without an end is known to ask every region. So that scan is answered region by
   * region, although other clients with the same headers stop after the first.
   */
  readonly continuesOpenScans: boolean;
}

/** Behaviours that no server must allow for, but `rutile chaos` must. */
export interface Habits {
  /** The client begins with raw calls on the empty key, and ignores their errors. */
  readonly warmsUp: boolean;
  /**
   * All attempts of a raw call have one `trace_context`. The raw gets by which it looks for a
   * leader after a failure have none.
   */
  readonly tracesRawCalls: boolean;
  /** A scan of a snapshot fails after the replica that it asks has moved. */
  readonly snapshotScanNeedsReplica: boolean;
  /** A raw scan can fail at a store that lacks a replica of a part of the range. */
  readonly rawScanNeedsReplicas: boolean;
  /** A reverse raw scan fails if the range crosses a region border. */
  readonly rawScanNeedsOneRegion: boolean;
}

export type ClientName =
  "rust-0.1" | "rust-0.3" | "rust-0.4" | "go" | "java" | "c" | "rutile" | "other";

export interface KnownClient {
  readonly name: ClientName;
  readonly traits: Traits;
  readonly habits: Habits;
}

export interface ClientHeaders {
  readonly "user-agent"?: string | undefined;
  readonly "grpc-accept-encoding"?: string | undefined;
}

interface Row extends KnownClient {
  /** Matches the header `user-agent`, which the client's library for gRPC sets. */
  readonly agent: RegExp;
  /** Whether the row applies only to calls with the header `grpc-accept-encoding`. */
  readonly acceptsEncoding?: true;
}

export const NO_TRAITS: Traits = {
  skipsKeysWithoutRoute: false,
  keepsUnconnectedRoute: false,
  locksAtNewTimestamp: false,
  takesExpiryForRollback: false,
  commitsMissingSecondaries: false,
  commitsCheckedKeys: false,
  cleansUpUnchecked: false,
  rollsBackUnchecked: false,
  stallsAtMissingPrimary: false,
  scansDownFromEmptyKey: false,
  dropsLastRegion: false,
  ignoresScanErrors: false,
  misreadsOpenEnds: false,
  stopsAtFirstRegion: false,
  continuesOpenScans: false,
};

/** What all releases of the Rust client have in common. */
const RUST: Traits = {
  ...NO_TRAITS,
  skipsKeysWithoutRoute: true,
  keepsUnconnectedRoute: true,
  locksAtNewTimestamp: true,
  takesExpiryForRollback: true,
  commitsMissingSecondaries: true,
  commitsCheckedKeys: true,
  rollsBackUnchecked: true,
  scansDownFromEmptyKey: true,
};
const RUST_BEFORE_0_4: Traits = { ...RUST, cleansUpUnchecked: true };
const RUST_SINCE_0_4: Traits = { ...RUST, stallsAtMissingPrimary: true, misreadsOpenEnds: true };
/**
 * The loop of its raw scan changed between the releases, and the headers do not show which it is.
 */
const RUST_OF_EITHER_LOOP: Traits = {
  ...RUST_BEFORE_0_4,
  ignoresScanErrors: true,
  misreadsOpenEnds: true,
};

const NO_HABITS: Habits = {
  warmsUp: false,
  tracesRawCalls: false,
  snapshotScanNeedsReplica: false,
  rawScanNeedsReplicas: false,
  rawScanNeedsOneRegion: false,
};
const PLAIN = { traits: NO_TRAITS, habits: NO_HABITS };
const HABITS_SINCE_0_3: Habits = { ...NO_HABITS, rawScanNeedsReplicas: true };
const HABITS_SINCE_0_4: Habits = { ...HABITS_SINCE_0_3, rawScanNeedsOneRegion: true };

/**
 * The first row that matches applies. Rust 0.4.0 accepts an encoding only from stores, so PD takes
 * it for 0.3.0: those rows must agree in every trait that PD acts on.
 */
const CLIENTS: readonly Row[] = [
  // Also 0.2.0.
  { name: "rust-0.1", agent: /\bgrpc-rust\//, traits: RUST_BEFORE_0_4, habits: NO_HABITS },
  {
    name: "rust-0.4",
    agent: /\btonic\/0\.10\./,
    acceptsEncoding: true,
    traits: { ...RUST_SINCE_0_4, stopsAtFirstRegion: true },
    habits: HABITS_SINCE_0_4,
  },
  // The successors of the release above, as of June 2026.
  {
    name: "rust-0.4",
    agent: /\btonic\//,
    acceptsEncoding: true,
    traits: RUST_SINCE_0_4,
    habits: HABITS_SINCE_0_4,
  },
  // Also Python, which contains it, and the revisions from August 2024 to January 2026.
  // No release or known fork puts a name before tonic's, so a program with one scans rightly.
  {
    name: "rust-0.3",
    agent: /\btonic\/0\.(\d|10)\.|\stonic\//,
    traits: { ...RUST_OF_EITHER_LOOP, continuesOpenScans: true },
    habits: HABITS_SINCE_0_3,
  },
  // Forks of the Rust client, such as `surrealdb-tikv-client` 0.5.0.
  { name: "rust-0.3", agent: /\btonic\//, traits: RUST_OF_EITHER_LOOP, habits: HABITS_SINCE_0_4 },
  { name: "go", agent: /\bgrpc-go\//, ...PLAIN },
  {
    name: "java",
    agent: /\bgrpc-java\b/,
    traits: { ...NO_TRAITS, dropsLastRegion: true },
    habits: { ...NO_HABITS, warmsUp: true, tracesRawCalls: true, snapshotScanNeedsReplica: true },
  },
  { name: "c", agent: /\bgrpc-c(\+\+)?\//, ...PLAIN },
  { name: "rutile", agent: /^rutile\//, ...PLAIN },
];

const OTHER: KnownClient = { name: "other", ...PLAIN };

export function recognizeClient(headers: ClientHeaders): KnownClient {
  const userAgent = headers["user-agent"] ?? "";
  const hasEncoding = headers["grpc-accept-encoding"] !== undefined;
  const matches = (row: Row): boolean =>
    row.agent.test(userAgent) && (hasEncoding || row.acceptsEncoding !== true);
  return CLIENTS.find(matches) ?? OTHER;
}
