/**
 * Finds the leader of the placement driver for the client library. The client stays with the first
 * cluster that it reaches, and follows the changes of its members.
 */
import type { PdCall, PdReply, TikvCall } from "../../../engine/protocol/services.ts";
import { UNAUTHENTICATED, UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import type { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import { describeFailures, type Lookup, Members, REFRESH_MEMBERS_MS } from "./members.ts";
import type { Answer, CallOptions, Ports } from "../ports.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";
import {
  getMembers,
  isSuspect,
  LOOKUP_TIMEOUT_MS,
  lookupOf,
  searchLeader,
} from "./leader-search.ts";
import { Background, FAILOVER_MS, orUnknown } from "../calls/background.ts";
import { UnansweredCalls } from "./unanswered-calls.ts";
import { eitherOf } from "../calls/signals.ts";
import { mayBeWrongNode } from "../calls/wrong-node.ts";

const PROBE_PAUSE_MS = 500;

type TimestampRange = readonly [least: bigint, greatest: bigint];

const widened = (range: TimestampRange | undefined, ts: bigint): TimestampRange => [
  range !== undefined && range[0] < ts ? range[0] : ts,
  range !== undefined && range[1] > ts ? range[1] : ts,
];

/** The timestamp at which a call reads or locks. Calls that only end a transaction have none. */
export function startTsOf({ method, request }: TikvCall): bigint | undefined {
  if (method === "KvGet" || method === "KvBatchGet" || method === "KvScan") return request.version;
  if (method === "KvPrewrite" || method === "KvPessimisticLock") return request.startVersion;
  return method === "Coprocessor" ? request.startTs : undefined;
}

/** Clients of one transport may share one, and then stay with the same cluster. */
export class LeaderFinder {
  readonly #ports: Ports;
  readonly #members: Members;
  readonly #searches = new SharedLookups<"leader", string>();
  /** The members whose last call got no reply, oldest first. A search asks them last. */
  readonly #silent = new Set<string>();
  readonly #unanswered: UnansweredCalls;
  readonly #probes: Background<"leader">;
  #leader: string | undefined;
  #isRefreshing = false;
  #hasSeveralMembers = false;
  #isBootstrapped: boolean | undefined;
  /** The timestamps from a cluster that the client may still leave, and from those it has left. */
  #provisional: TimestampRange | undefined;
  #void: TimestampRange | undefined;

  constructor(ports: Ports, endpoints: readonly string[]) {
    this.#ports = ports;
    this.#members = new Members(endpoints);
    this.#probes = new Background(ports, FAILOVER_MS);
    this.#unanswered = new UnansweredCalls(ports.clock, (slow) => this.#lookBeyond(slow));
  }

  /** 0 until a leader has been found. */
  get cluster(): bigint {
    return this.#members.cluster;
  }

  /** The last leader found, unless a call to it has failed since. */
  get leader(): string | undefined {
    return this.#leader;
  }

  /** Calls `leader`. The call ends early once another member of the client's cluster leads. */
  send(leader: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    const { transport } = this.#ports;
    if (this.#isBootstrapped !== true || !this.#hasSeveralMembers)
      return transport.pd(leader, call, options);
    const { timeoutMs, signal } = options;
    return this.#unanswered.watch(leader, (replaced) =>
      transport.pd(leader, call, { timeoutMs, signal: eitherOf(replaced, signal) }),
    );
  }

  /** A call to `endpoint` has failed, or its reply was an error. */
  noteFailure(backoff: Backoff, endpoint: string, answer: Answer<unknown>, problem: string): void {
    if (mayBeWrongNode(problem)) this.#ports.transport.reconnect?.(endpoint);
    if (!answer.ok && answer.reason !== "refused" && backoff.isAbandoned) {
      // A caller that stops waiting proves nothing, so a probe decides.
      this.#probes.start("leader", (own) => this.#probe(own, endpoint));
    } else if (answer.ok || (answer.code !== UNIMPLEMENTED && answer.reason !== "cancelled")) {
      this.#noteAnswer(endpoint, answer);
      if (endpoint === this.#leader) this.#leader = undefined;
    }
  }

  /**
   * A cluster that has only ever said that it has no store holds nothing of the client's, and
   * `recover-pd` may replace its id. The client may leave it for another.
   */
  noteBootstrapped(isBootstrapped: boolean): void {
    this.#isBootstrapped ||= isBootstrapped;
  }

  noteTimestamp(ts: bigint): void {
    if (this.#isBootstrapped !== true) this.#provisional = widened(this.#provisional, ts);
  }

  /** A timestamp of a cluster that the client has left may lie before this one's last commits. */
  checkTimestamp(call: TikvCall): void {
    if (this.#void === undefined) return;
    const ts = startTsOf(call);
    if (ts === undefined || ts < this.#void[0] || ts > this.#void[1]) return;
    throw new ClientError("expired", `timestamp ${ts} is from before the recovery of PD`);
  }

  /** Why an answer with this cluster id does not count, if so. */
  mismatch(cluster: bigint): string | undefined {
    return this.#members.mismatch(cluster);
  }

  /** Returns the leader's address. Concurrent callers share one search. */
  find(backoff: Backoff): Promise<string> {
    return this.#searches.run(backoff, "leader", (own) => this.#search(own));
  }

  /** Asks `suspect` first, and goes on while the others name a silent member as their leader. */
  async #probe(backoff: Backoff, suspect: string): Promise<void> {
    for (let first = suspect; ;) {
      const asked = first;
      first = await this.#searches.run(backoff, "leader", (own) => this.#search(own, asked));
      if (!this.#silent.has(first)) return;
      await this.#ports.clock.sleep(PROBE_PAUSE_MS, undefined);
    }
  }

  /** Only a member's word about itself counts, because a follower may name a former leader. */
  #lookBeyond(suspect: string): void {
    const options = { timeoutMs: LOOKUP_TIMEOUT_MS, signal: undefined };
    for (const endpoint of this.#members.endpoints()) {
      if (endpoint === suspect) continue;
      const asking = this.#ports.transport.pd(endpoint, getMembers(), options).then((answer) => {
        const found = lookupOf(answer, this.#members);
        if (found.type !== "leader" || found.leader !== endpoint) return;
        this.#leader = endpoint;
        this.#silent.add(suspect);
        this.#unanswered.endAllAt(suspect);
      });
      void orUnknown(asking);
    }
  }

  #noteAnswer(endpoint: string, answer: Answer<unknown>): void {
    this.#silent.delete(endpoint);
    if (!answer.ok && answer.reason !== "refused") this.#silent.add(endpoint);
  }

  /** Asks the members, one after another, until one names the leader. */
  async #search(backoff: Backoff, first?: string): Promise<string> {
    if (this.#members.endpoints().length === 0)
      throw new ClientError("misuse", "the list of PD endpoints is empty");
    const failures = new Map<string, string>();
    const { database } = this.#ports;
    const problem = (): string =>
      database === undefined
        ? `cannot find the PD leader (${describeFailures(failures)})`
        : `${database}: ${[...failures.values()].join("; ")}`;
    for (;;) {
      const leader = await this.#round(
        failures.size === 0 ? first : undefined,
        async (endpoint) => {
          const timeoutMs = backoff.timeoutMs(LOOKUP_TIMEOUT_MS);
          const found = await this.#ask(endpoint, { timeoutMs, signal: backoff.signal });
          if (found.type === "leader") return found;
          if (backoff.isAbandoned) this.#probes.start("leader", (own) => this.find(own));
          // The other callers must not get this one's abort as the cause of their timeouts.
          if (backoff.signal?.aborted === true) backoff.giveUp();
          failures.set(endpoint, found.problem);
          backoff.noteFailure(problem());
          return found;
        },
      );
      if (leader !== undefined) return leader;
      await backoff.wait("placement_rpc", problem());
    }
  }

  /** Members are asked in turn, so the order of the endpoints decides which cluster is reached. */
  #round(
    first: string | undefined,
    ask: (endpoint: string) => Promise<Lookup>,
  ): Promise<string | undefined> {
    const endpoints = (): string[] => {
      const all = this.#members.endpoints();
      for (const one of this.#silent) if (!all.includes(one)) this.#silent.delete(one);
      return [first ?? [], all.filter((one) => !this.#silent.has(one)), [...this.#silent]].flat();
    };
    return new Promise((resolve, reject) => {
      searchLeader(
        { endpoints, concurrency: 1, ask: (one, done) => void ask(one).then(done, reject) },
        resolve,
      );
    });
  }

  async #ask(endpoint: string, options: CallOptions): Promise<Lookup> {
    const { transport } = this.#ports;
    const answer = await transport.pd(endpoint, getMembers(), options);
    this.#noteAnswer(endpoint, answer);
    // The client's TLS options are wrong, which no retry changes.
    if (!answer.ok && answer.code === UNAUTHENTICATED && this.cluster === 0n)
      throw new ClientError("refused", answer.message);
    const found = this.#read(answer);
    if (isSuspect(answer, found)) transport.reconnect?.(endpoint);
    return found;
  }

  #read(answer: Answer<PdReply>): Lookup {
    const { transport } = this.#ports;
    if (!answer.ok || answer.reply.method !== "GetMembers") return lookupOf(answer, this.#members);
    const { response } = answer.reply;
    const isFirst = this.cluster === 0n;
    const cluster = response.header?.clusterId ?? 0n;
    if (this.#isBootstrapped === false && cluster !== 0n && cluster !== this.cluster) {
      this.#members.cluster = cluster;
      this.#isBootstrapped = undefined;
      this.#void = this.#provisional;
    }
    const found = this.#members.read(response);
    if (found.type !== "leader") return found;
    this.#members.cluster = found.cluster;
    this.#leader = found.leader;
    this.#hasSeveralMembers = response.members.length > 1;
    if (isFirst) transport.repeat?.(REFRESH_MEMBERS_MS, () => void this.#refresh());
    return found;
  }

  /** An idle client must know the new members before the last of the old ones leaves. */
  async #refresh(): Promise<void> {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    await this.#round(this.#leader, async (endpoint) => {
      const found = await this.#ask(endpoint, { timeoutMs: LOOKUP_TIMEOUT_MS, signal: undefined });
      if (found.type !== "leader" && endpoint === this.#leader) this.#leader = undefined;
      return found;
    });
    this.#isRefreshing = false;
  }
}
