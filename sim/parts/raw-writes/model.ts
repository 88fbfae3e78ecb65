/**
 * PD and the leader of one raw region, which refuses, delays, loses or does not get some writes.
 */
import { inRange, type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { bytesOf } from "../../../client/core/bytes.ts";
import type { Answer, Clock, Transport } from "../../../client/core/ports.ts";
import { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import { overloadReason } from "../../../engine/protocol/overload.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { serverIsBusy } from "../../../engine/region/errors.ts";

export const KEYS = ["a", "b", "c"] as readonly string[] as readonly Key[];
export const DELETED = "";
/** A lost write has taken effect. */
export type Fate = "served" | "refused" | "unsent" | "lost" | "delayed" | "moved";

const LEADER = Peer.make({ id: 1, storeId: 1 });
const REGION = Region.make({ id: 1, peers: [LEADER], regionEpoch: { confVer: 1, version: 1 } });
const MEMBER = { clientUrls: ["http://pd:1"] };
const MEMBERS = { leader: MEMBER, members: [MEMBER] };
const STORE = Store.make({ id: 1, address: "1:1" });
const ROUTE = { region: REGION, leader: LEADER };
const BROKEN = { ok: false, reason: "lost", code: UNAVAILABLE, message: "broken" } as const;

export class RawModel implements Transport {
  /** By key, each value that has been written. */
  readonly writes: Map<Key, string[]> = new Map(KEYS.map((key) => [key, []]));
  readonly slots: Set<number> = new Set();
  fate: (call: TikvCall) => Fate = () => "served";
  readonly #clock: Clock;
  readonly #applied = new Set<number>();
  #generation = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readonly pd: Transport["pd"] = async (_, { method }) => {
    await this.#clock.sleep(1, undefined);
    const fields = method === "GetMembers" ? MEMBERS : { ...ROUTE, regions: [ROUTE], store: STORE };
    const response = { header: { clusterId: 1n }, ...fields };
    return { ok: true, reply: { method, response } as never };
  };

  /** A call takes effect when it is sent, unless it is delayed. Its answer takes a millisecond. */
  readonly tikv: Transport["tikv"] = async (_, call) => {
    const fate = this.fate(call);
    if (fate === "delayed") await this.#clock.sleep(15, undefined);
    const answer = this.#answer(call, fate);
    await this.#clock.sleep(1, undefined);
    return answer;
  };

  #answer(call: TikvCall, fate: Fate): Answer<TikvReply> {
    const { method } = call;
    const reply = (fields: object): Answer<TikvReply> => {
      const response = TIKV_SERVICE.methods[method].response.make(fields);
      return { ok: true, reply: { method, response } as TikvReply };
    };
    const { fence, signalAgeMs } = (call.request as { context: Context }).context;
    if (fence === undefined) return reply({});
    this.#generation = Math.max(this.#generation, fence.generation);
    if (fence.term === 0 || fence.generation < this.#generation) {
      const staleCommand = { fence: { ...fence, term: 1, timeUs: 1 } };
      return reply({ regionError: RegionError.make({ staleCommand }) });
    }
    this.slots.add(fence.attempt?.slot ?? 0);
    if (fate === "moved")
      return reply({ regionError: RegionError.make({ regionNotFound: { regionId: 1 } }) });
    if (fate === "unsent") return { ...BROKEN, isUnsent: true };
    if (fate === "refused" && signalAgeMs > 0)
      return reply({ regionError: serverIsBusy(overloadReason(1), 20) });
    if (fence.lost.some(({ timeUs }) => this.#applied.has(timeUs))) return reply({});
    this.#applied.add(fence.attempt?.timeUs ?? 0);
    const fields = this.#apply(call);
    return fate === "lost" ? BROKEN : reply(fields);
  }

  #apply({ method, request }: TikvCall): object {
    const write = (key: Key, value?: Uint8Array): unknown =>
      this.writes.get(key)!.push(value === undefined ? DELETED : keyFromBytes(value));
    if (method === "RawPut") write(request.key, request.value);
    else if (method === "RawDelete") write(request.key);
    else if (method === "RawBatchPut")
      for (const { key, value } of request.pairs) write(key, value);
    else if (method === "RawBatchDelete") for (const key of request.keys) write(key);
    else if (method === "RawDeleteRange")
      for (const key of KEYS) if (inRange(key, request.startKey, request.endKey)) write(key);
    if (method !== "RawCompareAndSwap") return {};
    const previous = this.writes.get(request.key)!.at(-1) ?? DELETED;
    const succeed = previous === keyFromBytes(request.previousValue);
    if (succeed) write(request.key, request.value);
    return { succeed, previousValue: bytesOf(previous), previousNotExist: previous === DELETED };
  }
}
