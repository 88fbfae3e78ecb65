/**
 * A client of the short runs is a generator that waits for one reply at a time. Each of its
 * requests is a pending input, so a run can stop it between any two. The first attempts of
 * requests are checked here.
 */
import type { Context, GetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvUnaryMethods } from "../../../engine/protocol/services.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { below, pick, quickRandom, type Random } from "../../base/random.ts";
import { noteRead } from "../../checkers/merges.ts";
import { show } from "../../checkers/protocol/match.ts";
import { checkName, type CheckName, passed, violated } from "../../checkers/verdict.ts";
import { perRun, type PerRun } from "../../kernel/run-state.ts";
import { type Fields, storeCall, type StoreMethod } from "../../workloads/protocol/store-round.ts";
import { issueTimestamp } from "../raft/placement.ts";
import { contextOf } from "../raft/registers.ts";
import type { Node } from "../raft/stores.ts";
import type { Cluster } from "./cluster.ts";
import type { Range } from "./placement.ts";

export const FIRST_ATTEMPTS: CheckName = checkName("first attempts");

type Resume = (reply?: TikvReply) => void;
export type Script<Result = void> = Generator<
  (resume: Resume) => void,
  Result,
  TikvReply | undefined
>;
export type ResponseOf<M extends StoreMethod> = TikvUnaryMethods[M]["response"];

export const runningClients: PerRun<Set<Client>> = perRun(() => new Set());

export class Client {
  readonly cluster: Cluster;
  readonly kind: string;
  readonly name: string;
  readonly range: Range;
  readonly random: Random;
  /** GC does not pass this timestamp while the client runs. */
  oldestTs: bigint;
  /** Whether it runs without faults, and without another client in its range. */
  isAlone = false;
  /** Whether a job changes the leader, the version or the replicas that it uses. */
  hasRivalJob = false;
  lastAnswer = "nothing";

  constructor(cluster: Cluster, kind: string, range: Range, random: Random) {
    [this.cluster, this.name, this.range] = [cluster, `the ${kind} at ${range.key}`, range];
    this.kind = kind;
    this.random = quickRandom().reseed(random.int32(), 0);
    this.oldestTs = this.timestamp();
  }

  run(script: Script): void {
    const running = runningClients(this.cluster.world).add(this);
    const resume: Resume = (reply) => {
      const next = script.next(reply);
      if (next.done === true) running.delete(this);
      else next.value(resume);
    };
    resume();
  }

  timestamp(): bigint {
    return issueTimestamp(this.cluster.pd, this.cluster.timeUs);
  }

  oneIn(count: number): boolean {
    return below(this.random, count) === 0;
  }

  /** Returns a unique value. Some are too long to be stored inline. */
  value(): Uint8Array {
    const words = new BigUint64Array(this.oneIn(3) ? 40 : 1).fill(this.timestamp());
    return new Uint8Array(words.buffer);
  }

  verify(check: CheckName, holds: boolean, problem: () => string): void {
    if (holds) passed(this.cluster.world, check);
    else violated(this.cluster.world, check, `${this.name} ${problem()}`, {});
  }

  *sleep(): Script {
    yield (resume) => this.cluster.sleepers.push(resume);
  }

  /** Waits for a store that takes itself for the leader. It may have been deposed. */
  *leader(range: Range = this.range): Script<Node> {
    for (;;) {
      const leaders = this.cluster.nodes.filter(
        (node) => range.replicaOn(node)?.raft.role === "leader",
      );
      if (leaders.length > 0) return pick(this.random, leaders);
      yield* this.sleep();
    }
  }

  callOf<M extends StoreMethod>(
    node: Node,
    method: M,
    fields: Fields<M>,
    range: Range = this.range,
  ): TikvCall {
    return storeCall(method, fields, contextOf(range.replicaOn(node)!));
  }

  /** Sends one request. Returns undefined if its result is unknown. */
  *attempt<M extends StoreMethod>(node: Node, call: TikvCall): Script<ResponseOf<M> | undefined> {
    const { cluster } = this;
    const [sentUs, issuedTs] = [cluster.timeUs, cluster.pd.lastTs];
    this.lastAnswer = `no answer to ${call.method} from ${node.machine.name}`;
    const reply = yield (resume) => cluster.call(node, call, resume);
    if (reply !== undefined) noteRead(cluster.world, call, { type: "reply", reply }, issuedTs);
    const { regionError, error, errors } = (reply?.response ?? {}) as Partial<GetResponse> & {
      errors?: unknown[];
    };
    const failure =
      reply === undefined ? "no reply" : (regionError?.message ?? (error || errors?.[0]));
    if (failure !== undefined)
      this.lastAnswer = `${show(failure)} for ${call.method} from ${node.machine.name}`;
    if (this.isAlone && !this.hasRivalJob) {
      // A client learns its fence from such an error.
      const isExpected = failure === undefined || regionError?.staleCommand?.fence !== undefined;
      this.verify(
        FIRST_ATTEMPTS,
        isExpected,
        () => `gets ${this.lastAnswer}, without a fault or a rival`,
      );
      const { context } = call.request as { context: Context };
      const waitedUs = cluster.timeUs - sentUs;
      // A follower learns of a commit from the next heartbeat, and ticks drive an upload.
      const mayWait = context.replicaRead || call.method === "KvImport";
      this.verify(
        FIRST_ATTEMPTS,
        waitedUs === 0 || mayWait,
        () => `waits ${waitedUs} us for a timer in ${call.method}, without a fault or a rival`,
      );
    }
    return regionError?.undeterminedResult ? undefined : reply?.response;
  }

  /** Repeats a request until a leader executes it, or finds its flashback not prepared. */
  *send<M extends StoreMethod>(
    method: M,
    fields: Fields<M>,
    range: Range = this.range,
  ): Script<ResponseOf<M>> {
    for (let isRetryRequest = false; ; isRetryRequest = true) {
      const node = yield* this.leader(range);
      const call = this.callOf(node, method, { ...fields, context: { isRetryRequest } }, range);
      const response = yield* this.attempt<M>(node, call);
      const error = (response as Partial<GetResponse> | undefined)?.regionError;
      if (response && (error === undefined || error.flashbackNotPrepared)) return response;
      yield* this.sleep();
    }
  }
}
