/** Timestamps and reads that need no request and no step of a node. */
import type { Key } from "../engine/base/bytes.ts";
import { composeTimestamp, type Timestamp } from "../engine/base/timestamp.ts";
import type { Direct, DirectCalls } from "../client/core/ports.ts";
import { grantLocally } from "../engine/placement/local-timestamp.ts";
import type { DirectPairs, DirectRead } from "../engine/protocol/direct-reads.ts";
import type { GetResponse } from "../engine/protocol/gen/kvrpcpb.ts";
import type { MemberHost } from "../server/node/member-host.ts";
import type { StoreHost } from "../server/node/store-host.ts";
import { copyOfGet, copyOfPairs } from "./copies.ts";
import type { ReadOnlyTime } from "./read-only-time.ts";
import type { TimeSlices } from "./time-slices.ts";
import type { LocalTransport } from "./transport.ts";

export class LocalDirectCalls implements DirectCalls {
  readonly #member: MemberHost["driver"];
  readonly #store: StoreHost;
  readonly #slices: TimeSlices;
  readonly #calls: LocalTransport["calls"];
  readonly #readOnly: ReadOnlyTime | undefined;

  constructor(
    member: MemberHost,
    store: StoreHost,
    slices: TimeSlices,
    calls: LocalTransport["calls"],
    readOnly: ReadOnlyTime | undefined,
  ) {
    this.#readOnly = readOnly;
    this.#member = member.driver;
    this.#store = store;
    this.#slices = slices;
    this.#calls = calls;
  }

  timestamp(): Direct<Timestamp> {
    const nowMs = performance.now();
    this.#calls.made += 1;
    if (this.#slices.hasTime(nowMs)) return this.grant(nowMs);
    return this.#later((laterMs) => this.grant(laterMs));
  }

  get(key: Key, version: Timestamp): Direct<GetResponse> {
    const nowMs = performance.now();
    this.#calls.made += 1;
    if (this.#slices.hasTime(nowMs)) return this.#get(nowMs, key, version);
    return this.#later((laterMs) => this.#get(laterMs, key, version));
  }

  read(call: DirectRead): Direct<DirectPairs> {
    const nowMs = performance.now();
    this.#calls.made += 1;
    if (this.#slices.hasTime(nowMs)) return this.#read(nowMs, call);
    // One such read can fill a time slice. The store's admission paces those that follow it.
    return this.#later((laterMs) =>
      this.#slices.hasTime(laterMs) ? this.#read(laterMs, call) : undefined,
    );
  }

  /** As `get`, outside the time slices. Without `version`, it reads at a new timestamp.
   * The value is a view of stored bytes. */
  getNow(nowMs: number, key: Key, version: Timestamp | undefined): GetResponse | undefined {
    const at = version ?? this.grant(nowMs);
    if (at === undefined) return undefined;
    if (!this.#store.reader.covers(at)) this.grant(nowMs);
    return this.#store.get(nowMs, key, at);
  }

  #later<T>(call: (nowMs: number) => T | undefined): Direct<T> {
    const turn = this.#slices.wait();
    if (turn === undefined) return undefined;
    this.#calls.pending += 1;
    return turn.then(() => {
      this.#calls.pending -= 1;
      return call(performance.now());
    });
  }

  #get(nowMs: number, key: Key, version: Timestamp): GetResponse | undefined {
    const response = this.getNow(nowMs, key, version);
    return response && copyOfGet(response);
  }

  #read(nowMs: number, call: DirectRead): DirectPairs | undefined {
    if (!this.#store.reader.covers(call.request.version)) this.grant(nowMs);
    const found = this.#store.read(nowMs, call);
    return found && { ...found, pairs: copyOfPairs(found.pairs) };
  }

  /** As `timestamp`, outside the time slices. */
  grant(monotonicMs: number): Timestamp | undefined {
    if (this.#member.isStopped) return undefined;
    const issued = this.#readOnly?.now() ?? this.#fromOracle(monotonicMs);
    if (issued !== undefined) this.#store.reader.noteIssued(issued);
    return issued;
  }

  #fromOracle(monotonicMs: number): Timestamp | undefined {
    const member = this.#member;
    const now = { monotonicMs, wallMs: Date.now() };
    const result = grantLocally(member.state, now);
    if (result === undefined) return undefined;
    member.replaceState(result.state);
    const { physical, logical } = result.granted;
    return composeTimestamp(physical, logical);
  }
}
