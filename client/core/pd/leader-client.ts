/**
 * How a store calls the placement driver: it finds the leader among the members, follows it when it
 * changes, and gives a call up after a few seconds. It calls only the cluster that the calls name.
 * It uses callbacks, not promises, so that the
 * simulator can run it within one event.
 */
import type { LogEffect } from "../../../engine/base/log.ts";
import type { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { describeFailures, type Lookup, Members, REFRESH_MEMBERS_MS } from "./members.ts";
import type { Answer, CallFailure } from "../ports.ts";
import { isClusterMismatch, isNotPdLeader } from "../calls/error-texts.ts";
import {
  getMembers,
  isSuspect,
  LOOKUP_TIMEOUT_MS,
  lookupOf,
  searchLeader,
} from "./leader-search.ts";
import { mayBeWrongNode } from "../calls/wrong-node.ts";

export interface LeaderPorts {
  nowMs(): number;
  after(ms: number, run: () => void): void;
  /** Calls the member at `endpoint` (`host:port`), and later `done`, once. */
  call(
    endpoint: string,
    call: PdCall,
    timeoutMs: number,
    done: (answer: Answer<PdReply>) => void,
  ): void;
  /** As `Transport.reconnect`. */
  readonly reconnect?: (endpoint: string) => void;
  log(level: LogEffect["level"], message: string, fields: LogEffect["fields"]): void;
}

/** Undefined if no leader answered. The call may have been carried out. */
type Done = (reply: PdReply | undefined) => void;

/** A call that its member has not answered yet. */
interface Attempt {
  readonly leader: string;
  readonly sentMs: number;
  readonly repeat: () => void;
}

/**
 * While a call stays unanswered, the other members are asked at this interval whether one of them
 * leads. A member without power is silent, and a region's new leader commits
 * nothing in one phase until it has a timestamp.
 */
const SUSPECT_MS = 250;
const ATTEMPT_TIMEOUT_MS = 3000;
const CALL_TIMEOUT_MS = 5000;
const RETRY_MS = 100;
const OTHER_CLUSTER =
  "check --pd. If the placement driver has lost its data, run rutile ctl recover-pd";

export class LeaderClient {
  readonly #ports: LeaderPorts;
  readonly #members: Members;
  #leader: string | undefined;
  /** The leader of another cluster, if no endpoint belonged to this one at the last lookup. */
  #foreign: string | undefined;
  /** The calls that wait for the lookup in progress. */
  readonly #waiting: ((leader: string | undefined) => void)[] = [];
  /** Oldest first. Region heartbeats are not among them, because most get no answer. */
  readonly #unanswered = new Set<Attempt>();
  #isWatching = false;
  #refreshAtMs = 0;
  #logged: string | undefined = "";
  #closed = false;

  constructor(ports: LeaderPorts, endpoints: readonly string[]) {
    this.#ports = ports;
    this.#members = new Members(endpoints);
  }

  call(call: PdCall, done: Done): void {
    const nowMs = this.#ports.nowMs();
    const { header } = call.request as { readonly header?: RequestHeader };
    // A store asks that of another cluster too.
    if (call.method !== "IsBootstrapped")
      this.#members.cluster = header?.clusterId || this.#members.cluster;
    if (this.#leader !== undefined && nowMs >= this.#refreshAtMs) this.#refresh(this.#leader);
    this.#attempt(call, nowMs + CALL_TIMEOUT_MS, done);
  }

  close(): void {
    this.#closed = true;
    this.#leader = undefined;
  }

  #attempt(call: PdCall, deadlineMs: number, done: Done): void {
    if (this.#closed) return done(undefined);
    const ports = this.#ports;
    // A region's next heartbeat replaces a lost one.
    const isHeartbeat = call.method === "RegionHeartbeat";
    const retry = (): void => {
      if (isHeartbeat || this.#closed || ports.nowMs() + RETRY_MS > deadlineMs) done(undefined);
      else ports.after(RETRY_MS, () => this.#attempt(call, deadlineMs, done));
    };
    this.#withLeader((own) => {
      // With these two calls a starting store finds out what to tell the operator.
      const isProbe = call.method === "GetMembers" || call.method === "IsBootstrapped";
      const leader = own ?? (isProbe ? this.#foreign : undefined);
      const leftMs = deadlineMs - ports.nowMs();
      if (leader === undefined || leftMs <= 0) return retry();
      const timeoutMs = isHeartbeat ? CALL_TIMEOUT_MS : Math.min(ATTEMPT_TIMEOUT_MS, leftMs);
      const repeat = (): void => this.#attempt(call, deadlineMs, done);
      const attempt = { leader, sentMs: ports.nowMs(), repeat };
      if (!isHeartbeat) this.#unanswered.add(attempt);
      ports.call(leader, call, timeoutMs, (answer) => {
        if (!isHeartbeat && !this.#unanswered.delete(attempt)) return;
        if (answer.ok) return done(answer.reply);
        if (mayBeWrongNode(answer.message)) ports.reconnect?.(leader);
        if (mayHaveMoved(answer)) {
          if (this.#leader === leader) this.#leader = undefined;
          return retry();
        }
        const { code, message } = answer;
        if (this.#leader === leader && isClusterMismatch(message)) this.#leader = undefined;
        ports.log("error", "the placement driver refused a call", {
          method: call.method,
          code,
          message,
        });
        done(undefined);
      });
      this.#watch();
    });
  }

  /** One timer serves all calls, and runs only while some are unanswered. */
  #watch(): void {
    if (this.#isWatching || this.#closed || this.#unanswered.size === 0) return;
    this.#isWatching = true;
    this.#ports.after(SUSPECT_MS, () => {
      const [oldest] = this.#unanswered;
      if (oldest !== undefined && this.#ports.nowMs() - oldest.sentMs >= SUSPECT_MS / 2)
        this.#lookBeyond(oldest.leader);
      this.#isWatching = false;
      this.#watch();
    });
  }

  /** Only a member's word about itself counts, because a follower may name a former leader. */
  #lookBeyond(suspect: string): void {
    for (const endpoint of this.#closed ? [] : this.#members.endpoints()) {
      if (endpoint === suspect) continue;
      this.#getMembers(endpoint, (lookup) => {
        if (lookup.type !== "leader" || lookup.leader !== endpoint) return;
        const stranded = [...this.#unanswered].filter(({ leader }) => leader === suspect);
        if (stranded.length === 0) return;
        this.#found(endpoint, new Map([[endpoint, lookup]]));
        for (const attempt of stranded) if (this.#unanswered.delete(attempt)) attempt.repeat();
      });
    }
  }

  /** Asks all members at once, as some may be down. The first that names a leader decides. */
  #withLeader(run: (leader: string | undefined) => void): void {
    if (this.#leader !== undefined) return run(this.#leader);
    if (this.#waiting.push(run) > 1) return;
    const endpoints = this.#members.endpoints();
    const ask = this.#getMembers.bind(this);
    searchLeader({ endpoints: () => endpoints, concurrency: Infinity, ask }, (leader, lookups) =>
      this.#found(leader, lookups),
    );
  }

  #found(leader: string | undefined, lookups: ReadonlyMap<string, Lookup>): void {
    const foreign = [...lookups.values()].filter((lookup) => lookup.type === "other_cluster");
    this.#leader = this.#closed ? undefined : leader;
    this.#foreign =
      foreign.length === lookups.size ? foreign.find((one) => one.leader)?.leader : undefined;
    const outcome = leader ?? (foreign.length > 0 ? OTHER_CLUSTER : undefined);
    if (!this.#closed && outcome !== this.#logged) {
      this.#logged = outcome;
      if (leader === undefined) this.#logFailure(lookups, outcome);
      else this.#ports.log("info", "found the leader of the placement driver", { leader });
    }
    for (const run of this.#waiting.splice(0)) run(this.#leader);
  }

  #logFailure(lookups: ReadonlyMap<string, Lookup>, remedy: string | undefined): void {
    const failures = new Map<string, string>();
    for (const [endpoint, lookup] of lookups)
      if (lookup.type !== "leader") failures.set(endpoint, lookup.problem);
    this.#ports.log("warn", "no leader of the placement driver answers", {
      members: this.#members.endpoints().join(","),
      cause: describeFailures(failures),
      ...(remedy === undefined ? {} : { remedy }),
    });
  }

  #refresh(leader: string): void {
    this.#getMembers(leader, ({ type }) => {
      if (type === "other_cluster" && this.#leader === leader) this.#leader = undefined;
    });
  }

  #getMembers(endpoint: string, done: (lookup: Lookup) => void): void {
    this.#refreshAtMs = this.#ports.nowMs() + REFRESH_MEMBERS_MS;
    this.#ports.call(endpoint, getMembers(), LOOKUP_TIMEOUT_MS, (answer) => {
      const lookup = lookupOf(answer, this.#members);
      if (isSuspect(answer, lookup)) this.#ports.reconnect?.(endpoint);
      done(lookup);
    });
  }
}

const mayHaveMoved = ({ reason, code, message }: CallFailure): boolean =>
  reason !== "refused" || code === UNAVAILABLE || isNotPdLeader(message);
