/**
 * A client that finds the store for a commit as TiKV's clients for Rust and Python do, which skip
 * the keys if that fails. The check `lookups` fails if a server could have prevented that.
 * Every second client has no traits, and must never be sent to the stand-in.
 */
import { Key } from "../../engine/base/bytes.ts";
import { recognizeClient } from "../../engine/protocol/clients.ts";
import { Context, PrewriteRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { PrewriteResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Peer } from "../../engine/protocol/gen/metapb.ts";
import type * as pd from "../../engine/protocol/gen/pdpb.ts";
import { TIKV_SERVICE } from "../../engine/protocol/services.ts";
import { STAND_IN_ID } from "../../engine/service/safe-lookups/stand-in.ts";
import { pick, type Random } from "../base/random.ts";
import { countOutcome } from "../checkers/history.ts";
import { checkName, passed, violated } from "../checkers/verdict.ts";
import { acceptsConnections, serverAt } from "../cluster/service/safe-lookups.ts";
import type { Machine } from "../kernel/world.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { type Failure, RustConnection } from "./rust-connection.ts";
import { type Script, ScriptClient } from "./script-client.ts";

const LOOKUPS = checkName("lookups");
const PYTHON = recognizeClient({ "user-agent": "tonic/0.10.2" }).traits;
/** The client's default, and two that a program may choose. */
const TIMEOUTS_MS = [2000, 500, 200];
/** A call to a store that gets a region error is repeated so often, each time with a lookup. */
const REPEATS = 10;

export const RUST_LOOKUPS: WorkloadDefinition<Counts<"rustLookups">> = {
  count: ({ rustLookups = 0 }) => rustLookups,
  client: (context) =>
    new ScriptClient(context, (client) => {
      const committer = new Committer(client, context.index % 2 === 0);
      return client.operate(context.thinkUs, function* ({ number, random }) {
        const key = Key(`${pick(random, ["a", "k", "s"])}/${client.name}/${number}`);
        const isSent = yield* committer.commit(key, pick(random, TIMEOUTS_MS), random);
        countOutcome(client.world, client.name, "lookup", isSent ? "ok" : "refused");
      });
    }),
};

class Committer {
  readonly #client: ScriptClient;
  readonly #skipsKeys: boolean;
  readonly #pd: RustConnection;
  #isConnected = false;

  constructor(client: ScriptClient, skipsKeys: boolean) {
    this.#client = client;
    this.#skipsKeys = skipsKeys;
    this.#pd = new RustConnection(client, skipsKeys ? PYTHON : undefined);
  }

  /** Returns whether it has reached a store, and has got a commit timestamp. */
  *commit(regionKey: Key, timeoutMs: number, random: Random): Script<boolean> {
    this.#isConnected ||= yield* this.#pd.connect();
    for (let repeat = 0; this.#isConnected && repeat <= REPEATS; repeat++) {
      const wasDown = this.#downStores();
      const route = yield* this.#pd.retry<pd.GetRegionResponse>(
        "GetRegion",
        { regionKey },
        timeoutMs,
        ({ region }) => region !== undefined,
      );
      if (typeof route === "string") return yield* this.#skip(route);
      const leader = route.leader!;
      if (!this.#skipsKeys) {
        this.#judge(leader.storeId === STAND_IN_ID, "has no traits, but is sent to the stand-in");
        return true;
      }
      const named = this.#client.world.stores.find(({ id }) => id === leader.storeId);
      this.#judge(wasDown(named), "gets a route to a store that is down");
      // A follower's hint can name any peer.
      const peer = pick(random, [leader, leader, ...route.region!.peers.slice(0, 1)]);
      const reached = yield* this.#reach(peer, timeoutMs);
      if (reached === "store") return yield* this.#getsTimestamp();
      if (reached !== "standIn") return yield* this.#skip(reached);
    }
    return false;
  }

  /** Makes a first connection to the store of `peer`. */
  *#reach(peer: Peer, timeoutMs: number): Script<"store" | "standIn" | Failure> {
    const wasDown = this.#downStores();
    const fields = { storeId: peer.storeId };
    const found = yield* this.#pd.retry<pd.GetStoreResponse>("GetStore", fields, timeoutMs);
    if (typeof found === "string") return found;
    const server = serverAt(this.#client.world, found.store!.address);
    this.#judge(
      server === undefined || wasDown(server),
      "gets the address of a store that is down",
    );
    if (server?.kind !== "placement") return "store";
    const request = PrewriteRequest.make({ context: Context.make({ peer }) });
    const method = TIKV_SERVICE.methods.KvPrewrite;
    const answer = yield* this.#pd.call<PrewriteResponse>(server, method, request, timeoutMs);
    this.#judge(answer !== undefined && !answer.regionError, "is not refused by the stand-in");
    return "standIn";
  }

  *#skip(failure: Failure): Script<boolean> {
    if (!this.#skipsKeys) return false;
    const isPreventable = failure === "refused" || failure === "noLeader";
    this.#judge(isPreventable, `skips a key although a member runs: ${failure}`);
    const isAcknowledged = failure === "allMembersDown" && (yield* this.#getsTimestamp());
    this.#judge(isAcknowledged, "gets a timestamp for a commit that has skipped a key");
    return false;
  }

  *#getsTimestamp(): Script<boolean> {
    return typeof (yield* this.#pd.retry("Tso", { count: 1 }, Infinity)) !== "string";
  }

  /** The result tells whether a store has been down from now until it is asked. */
  #downStores(): (server: Machine | undefined) => boolean {
    const down = this.#client.world.stores.filter((store) => !acceptsConnections(store));
    const starts = new Map<Machine, number>(down.map((store) => [store, store.starts]));
    return (server) =>
      server !== undefined && starts.get(server) === server.starts && !acceptsConnections(server);
  }

  #judge(isWrong: boolean, problem: string): void {
    const { world, name } = this.#client;
    if (isWrong) violated(world, LOOKUPS, `${name} ${problem}`, { nodes: [name] });
    else passed(world, LOOKUPS);
  }
}
