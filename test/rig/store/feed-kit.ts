/** A test cluster with a stream of the change feed. */
import { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import {
  ChangeDataRequest,
  type Event,
  Event_LogTypeName,
} from "../../../engine/protocol/gen/cdcpb.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { TsoRequest, type TsoResponse } from "../../../engine/protocol/gen/pdpb.ts";
import type { StoreConfig } from "../../../engine/store/index.ts";
import { bytes } from "./calls.ts";
import { RunningCluster } from "./clients.ts";

export const STREAM: { readonly type: "stream"; readonly ticket: Ticket } = {
  type: "stream",
  ticket: Ticket(1),
};
const text = (value: Uint8Array): string => String.fromCharCode(...value);

/** One stream, to the first store. */
export class Store extends RunningCluster {
  #isOpen = false;
  /** The last one that was read. */
  resolvedTs = 0n;

  constructor(change: Partial<StoreConfig> = {}, stores: number = 1, level: number = LATEST_LEVEL) {
    super(stores, change, level);
  }

  request(fields: Partial<ChangeDataRequest>, key: string = "", version: string = "5.0.0"): void {
    const { regionId, regionEpoch } = this.context(key);
    const header = { clusterId: 0n, ticdcVersion: version };
    const request = ChangeDataRequest.make({ header, regionId, regionEpoch, ...fields });
    const event = this.#isOpen ? "message" : "opened";
    this.#isOpen = true;
    this.nodes[0]!.inbox.push({ ...STREAM, event, call: { method: "EventFeedV2", request } });
    this.settle();
  }

  /** Reads for a while. Repeated lines are given once. `received` gets all events. */
  read(received: Event[] = []): string[] {
    const lines = new Set<string>();
    for (let i = 0; i < 12; i++) {
      for (const effect of this.streamEffects.splice(0)) {
        if (effect.action !== "send" || effect.reply.method !== "EventFeedV2") continue;
        const { events, resolvedTs } = effect.reply.response;
        received.push(...events);
        this.resolvedTs = resolvedTs?.ts ?? this.resolvedTs;
        for (const line of resolvedTs ? ["resolved"] : events.flatMap(linesOf)) lines.add(line);
        this.nodes[0]!.inbox.push({ ...STREAM, event: "writable" });
      }
      this.run(50);
    }
    return [...lines];
  }

  /** Commits in two phases, just below the oracle's time. */
  write(keys: readonly string[], value: string, txnSource: bigint = 0n): bigint {
    const startVersion = this.timestamp();
    const context = { ...this.context(keys[0]), txnSource };
    const mutations = keys.map((key) => kv.Mutation.make({ key: Key(key), value: bytes(value) }));
    const fields = { context, mutations, primaryLock: Key(keys[0]!), startVersion };
    this.send({ method: "KvPrewrite", request: kv.PrewriteRequest.make(fields) }, keys[0]);
    const commitVersion = this.timestamp();
    const commit = { context, keys: keys.map(Key), startVersion, commitVersion };
    this.send({ method: "KvCommit", request: kv.CommitRequest.make(commit) }, keys[0]);
    return commitVersion;
  }

  timestamp(): bigint {
    const reply = this.placement.answer({ method: "Tso", request: TsoRequest.make({ count: 1 }) });
    const { physical, logical } = (reply.response as TsoResponse).timestamp!;
    return composeTimestamp(physical, logical);
  }
}

export function linesOf({ event, idle, idleResolvedTs }: Event): string[] {
  if (idleResolvedTs !== 0n) return ["idleResolvedTs"];
  if (idle !== undefined) return [event === undefined ? "idle" : `${event.case}, idle`];
  if (event?.case === "resolvedTs") return ["resolved alone"];
  if (event?.case === "error") return [Object.entries(event.value).find(([, set]) => set)![0]];
  if (event?.case !== "entries") return ["no event"];
  if (event.value.entries.length === 0) return ["no rows"];
  return event.value.entries.map(({ type, key, value, oldValue, gap }) =>
    gap ? "gap" : `${Event_LogTypeName(type)} ${key} ${text(oldValue)}>${text(value)}`,
  );
}
