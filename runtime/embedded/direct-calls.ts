/** Timestamps and gets that need no request and no step of a node. */
import type { Key } from "../../engine/base/bytes.ts";
import { composeTimestamp, type Timestamp } from "../../engine/base/timestamp.ts";
import type { Direct, DirectCalls } from "../../engine/client/ports.ts";
import { grantLocally } from "../../engine/placement/local-timestamp.ts";
import type { GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { MemberHost } from "../node/member-host.ts";
import type { StoreHost } from "../node/store-host.ts";
import { copyOfGet } from "./copies.ts";
import type { TimeSlices } from "./time-slices.ts";

export class LocalDirectCalls implements DirectCalls {
  readonly #member: MemberHost["driver"];
  readonly #store: StoreHost;
  readonly #slices: TimeSlices;
  readonly #calls: { made: number };

  constructor(member: MemberHost, store: StoreHost, slices: TimeSlices, calls: { made: number }) {
    this.#member = member.driver;
    this.#store = store;
    this.#slices = slices;
    this.#calls = calls;
  }

  /** A call waits for one turn. If that has no time left either, it becomes a request. */
  timestamp(mayWait: boolean = true): Direct<Timestamp> {
    const nowMs = performance.now();
    this.#calls.made += 1;
    if (this.#slices.hasTime(nowMs)) return this.#grant(nowMs);
    return mayWait ? this.#slices.nextTurn().then(() => this.timestamp(false)) : undefined;
  }

  get(key: Key, version: Timestamp, mayWait: boolean = true): Direct<GetResponse> {
    const nowMs = performance.now();
    this.#calls.made += 1;
    if (!this.#slices.hasTime(nowMs))
      return mayWait
        ? this.#slices.nextTurn().then(() => this.get(key, version, false))
        : undefined;
    if (version > this.#store.issuedTs) this.#grant(nowMs);
    const response = this.#store.get(nowMs, key, version);
    return response && copyOfGet(response);
  }

  #grant(monotonicMs: number): Timestamp | undefined {
    const member = this.#member;
    if (member.isStopped) return undefined;
    const result = grantLocally(member.state, { monotonicMs, wallMs: Date.now() });
    if (result === undefined) return undefined;
    member.replaceState(result.state);
    const { physical, logical } = result.granted;
    return (this.#store.issuedTs = composeTimestamp(physical, logical));
  }
}
