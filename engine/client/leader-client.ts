/**
 * How a store calls the placement driver: it finds the leader among the members, follows it when it
 * changes, and gives a call up after a few seconds. It uses callbacks, not promises, so that the
 * simulator can run it within one event.
 */
import type { LogEffect } from "../base/log.ts";
import { GetMembersRequest } from "../protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../protocol/services.ts";
import { UNAVAILABLE } from "../protocol/status.ts";
import type { Answer, CallFailure } from "./ports.ts";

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
  log(level: LogEffect["level"], message: string, fields: LogEffect["fields"]): void;
}

/** Undefined if no leader answered. The call may have been carried out. */
type Done = (reply: PdReply | undefined) => void;

const LOOKUP_TIMEOUT_MS = 1000;
const ATTEMPT_TIMEOUT_MS = 3000;
const CALL_TIMEOUT_MS = 5000;
const RETRY_MS = 100;
/** Members join and leave, so the list is refreshed even while the leader answers. */
const REFRESH_MS = 10_000;

export class LeaderClient {
  readonly #ports: LeaderPorts;
  readonly #endpoints: Set<string>;
  #leader: string | undefined;
  /** The calls that wait for the lookup in progress. */
  readonly #waiting: ((leader: string | undefined) => void)[] = [];
  #refreshAtMs = 0;
  #logged: string | undefined = "";
  #closed = false;

  constructor(ports: LeaderPorts, endpoints: readonly string[]) {
    this.#ports = ports;
    this.#endpoints = new Set(endpoints);
  }

  call(call: PdCall, done: Done): void {
    const nowMs = this.#ports.nowMs();
    if (this.#leader !== undefined && nowMs >= this.#refreshAtMs)
      this.#getMembers(this.#leader, () => undefined);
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
    this.#withLeader((leader) => {
      const leftMs = deadlineMs - ports.nowMs();
      if (leader === undefined || leftMs <= 0) return retry();
      const timeoutMs = isHeartbeat ? CALL_TIMEOUT_MS : Math.min(ATTEMPT_TIMEOUT_MS, leftMs);
      ports.call(leader, call, timeoutMs, (answer) => {
        if (answer.ok) return done(answer.reply);
        if (mayHaveMoved(answer)) {
          if (this.#leader === leader) this.#leader = undefined;
          return retry();
        }
        const { code, message } = answer;
        ports.log("error", "the placement driver refused a call", {
          method: call.method,
          code,
          message,
        });
        done(undefined);
      });
    });
  }

  /** Asks all members at once, as some may be down. The first that names a leader decides. */
  #withLeader(run: (leader: string | undefined) => void): void {
    if (this.#leader !== undefined) return run(this.#leader);
    if (this.#waiting.push(run) > 1) return;
    let unanswered = this.#endpoints.size;
    if (unanswered === 0) this.#found(undefined);
    for (const endpoint of this.#endpoints) {
      this.#getMembers(endpoint, (leader) => {
        if (unanswered === 0) return;
        unanswered = leader === undefined ? unanswered - 1 : 0;
        if (unanswered === 0) this.#found(leader);
      });
    }
  }

  #found(leader: string | undefined): void {
    this.#leader = this.#closed ? undefined : leader;
    if (!this.#closed && leader !== this.#logged) {
      this.#logged = leader;
      const members = [...this.#endpoints].join(",");
      if (leader === undefined)
        this.#ports.log("warn", "no leader of the placement driver answers", { members });
      else this.#ports.log("info", "found the leader of the placement driver", { leader });
    }
    for (const run of this.#waiting.splice(0)) run(this.#leader);
  }

  #getMembers(endpoint: string, done: (leader: string | undefined) => void): void {
    this.#refreshAtMs = this.#ports.nowMs() + REFRESH_MS;
    const call: PdCall = { method: "GetMembers", request: GetMembersRequest.make() };
    this.#ports.call(endpoint, call, LOOKUP_TIMEOUT_MS, (answer) => {
      if (!answer.ok || answer.reply.method !== "GetMembers") return done(undefined);
      const { header, leader, members } = answer.reply.response;
      if ((header?.clusterId ?? 0n) === 0n) return done(undefined);
      for (const url of members.flatMap(({ clientUrls }) => clientUrls))
        this.#endpoints.add(endpointOf(url));
      done(leader?.clientUrls.map(endpointOf)[0]);
    });
  }
}

const mayHaveMoved = ({ reason, code, message }: CallFailure): boolean =>
  reason !== "refused" || code === UNAVAILABLE || /not? leader/.test(message);

const endpointOf = (url: string): string => url.replace(/^https?:\/\//, "").replace(/\/$/, "");
