/**
 * A client that looks regions up as TiKV's Rust client does: ten attempts without a pause, and a
 * reconnection between them at most once a second. The check `lookups` judges PD's answers.
 * Every second client has Go's user agent, so PD must not make it wait for a store.
 */
import { Key } from "../../engine/base/bytes.ts";
import type { PlacementCall } from "../../engine/placement/types.ts";
import {
  GetMembersRequest,
  GetRegionRequest,
  RequestHeader,
} from "../../engine/protocol/gen/pdpb.ts";
import type { PdReply } from "../../engine/protocol/services.ts";
import { pick } from "../base/random.ts";
import { countOutcome } from "../checkers/history.ts";
import { RUST_USER_AGENT } from "../checkers/lookups.ts";
import type { Machine } from "../kernel/world.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { type Script, ScriptClient } from "./script-client.ts";

const ATTEMPTS = 10;
const RECONNECTION_INTERVAL_US = 1_000_000;
/** The client's default, and two that a program may choose. */
const TIMEOUTS_MS = [2000, 500, 400];
/** A reconnection has no deadline. Its connection breaks after this time in place of one. */
const CONNECTION_US = 25_000_000;

export const RUST_LOOKUPS: WorkloadDefinition<Counts<"rustLookups">> = {
  count: ({ rustLookups = 0 }) => rustLookups,
  client: (context) =>
    new ScriptClient(context, (client) => {
      const connection = new Connection(
        client,
        context.index % 2 ? "grpc-go/1.54.0" : RUST_USER_AGENT,
      );
      return client.operate(context.thinkUs, function* ({ number, random }) {
        const key = Key(`${pick(random, ["a", "k", "s"])}/${client.name}/${number}`);
        const isFound = yield* connection.lookUp(key, pick(random, TIMEOUTS_MS));
        countOutcome(client.world, client.name, "lookup", isFound ? "ok" : "refused");
      });
    }),
};

class Connection {
  readonly #client: ScriptClient;
  readonly #userAgent: string;
  #leader: Machine | undefined;
  #connectedUs = Number.NEGATIVE_INFINITY;

  constructor(client: ScriptClient, userAgent: string) {
    this.#client = client;
    this.#userAgent = userAgent;
  }

  /** Returns whether one of the attempts has got a route. */
  *lookUp(regionKey: Key, timeoutMs: number): Script<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const header = RequestHeader.make({ clusterId: this.#client.clusterId });
      const request = GetRegionRequest.make({ header, regionKey });
      const reply =
        this.#leader &&
        (yield* this.#call(this.#leader, { method: "GetRegion", request }, timeoutMs));
      if (reply?.method === "GetRegion" && reply.response.region !== undefined) return true;
      const isDue = this.#client.world.timeUs > this.#connectedUs + RECONNECTION_INTERVAL_US;
      if (isDue && !(yield* this.#reconnect())) return false;
    }
    return false;
  }

  /** Asks the members for the leader, and then the leader itself. */
  *#reconnect(): Script<boolean> {
    const { world } = this.#client;
    // The member that has just failed comes last.
    const others = world.members.filter((member) => member !== this.#leader);
    for (const member of [...others, ...(this.#leader ? [this.#leader] : [])]) {
      const leader = yield* this.#leaderNamedBy(member);
      if (leader === undefined) continue;
      if ((yield* this.#leaderNamedBy(leader)) === undefined) return false;
      [this.#leader, this.#connectedUs] = [leader, world.timeUs];
      return true;
    }
    return false;
  }

  *#leaderNamedBy(member: Machine): Script<Machine | undefined> {
    const call = { method: "GetMembers", request: GetMembersRequest.make() } as const;
    const reply = yield* this.#call(member, call, Number.POSITIVE_INFINITY);
    if (reply?.method !== "GetMembers") return undefined;
    const { header, leader } = reply.response;
    this.#client.clusterId ||= header?.clusterId ?? 0n;
    // The members' ids count from 1, and 0 stands for no leader.
    return this.#client.world.members[Number(leader?.memberId ?? 0n) - 1];
  }

  *#call(member: Machine, call: PlacementCall, timeoutMs: number): Script<PdReply | undefined> {
    const caller = { userAgent: this.#userAgent, timeoutMs };
    const timeoutUs = Math.min(timeoutMs * 1000, CONNECTION_US);
    const outcome = yield* this.#client.call(member, { ...call, caller }, timeoutUs);
    return outcome.type === "reply" ? (outcome.reply as PdReply) : undefined;
  }
}
