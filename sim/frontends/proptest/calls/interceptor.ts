/**
 * Stands between a process's client library and the network, and triggers the fault of each request
 * at its moment. It only drops and delays messages: every error comes from the library itself.
 */
import type { CallOptions, Clock, FeedStream } from "../../../../client/core/ports.ts";
import type { Context } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { PdCall, TikvCall } from "../../../../engine/protocol/services.ts";
import { narrateNow } from "../../../base/trace/trace.ts";
import { later } from "../../../cluster/later.ts";
import type { Client, Outcome, World } from "../../../kernel/world.ts";
import type { Send } from "../../../workloads/async-client.ts";
import { callOf } from "../../../workloads/calls.ts";
import { isWrite } from "./catalog.ts";
import { type CallFaults, callFaults } from "./call-faults.ts";
import type { AimedFault, Target } from "./choices.ts";
import { reachedIn } from "./outcomes.ts";
import { ProcessFaults } from "./process-faults.ts";
import {
  describeRequest,
  hasSucceeded,
  type Request,
  requestOf,
  type ResponseFields,
} from "./requests.ts";

type Call = TikvCall | PdCall;

const LOST: Outcome = { type: "lost" };
const WATCH: Request = { kind: "watch", keys: [], tables: [] };
const UNLIMITED: CallOptions = { timeoutMs: Infinity, signal: undefined };
/** A delayed write arrives after the next access to one of its keys, or else after this time. */
const LATE_US = 1_000_000;
/** The time for one part of a divided batch, whose region may need an election first. */
const PART_MS = 500;
/** A write that was held reaches the store before the request that has released it. */
const HEAD_START_MS = 2;
/** After a region error, the servers may need their timers before a retry can succeed. */
const RETRY_US = 100_000;

const isAborted = ({ signal }: CallOptions): boolean => signal?.aborted === true;

export class Interceptor {
  readonly process: ProcessFaults;
  readonly #world: World;
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #faults: CallFaults;
  /** By start timestamp, the transactions that are prewritten and need a commit to take effect. */
  readonly #prewritten = new Map<bigint, Request>();
  /** A batch whose region was split, until the library has sent its parts. */
  #divided: { readonly fault: AimedFault; readonly batch: Request } | undefined;

  constructor(world: World, client: Client, clock: Clock) {
    this.#world = world;
    this.#client = client;
    this.#clock = clock;
    this.#faults = callFaults(world);
    this.process = new ProcessFaults(world, client);
  }

  send(call: Call, options: CallOptions, send: Send): Promise<Outcome> {
    // The outage of another client of the process must not reach an embedded database.
    if (this.#faults.isEmbedded) this.process.reconnect();
    // The connection is refused at once. Silence would add the library's probes for a new leader.
    if (this.process.isCutOff) return Promise.resolve(LOST);
    const request = this.#requestOf(call);
    if (request === undefined) return send(call, options);
    return this.#send(call, this.#faults.withCaller(request), options, send);
  }

  /** Each message with changes counts as the answer to a request. */
  watch(stream: FeedStream): FeedStream {
    const request = { ...WATCH, isEmbedded: this.#faults.isEmbedded };
    return {
      send: (message) => stream.send(message),
      cancel: () => stream.cancel(),
      receive: async () => {
        const answer = await stream.receive();
        const fault = answer.ok && answer.reply.events.length > 0 && this.#faultAt(request);
        if (fault) await this.#atAnswer(fault, request, UNLIMITED);
        return answer;
      },
    };
  }

  noteSleep(): void {
    if (!this.#faults.isOn) return;
    const { tables } = this.process.lastWrite;
    const sleep = this.#faults.withCaller({ kind: "sleep", keys: [], tables });
    const fault = this.process.isCutOff ? undefined : this.#faultAt(sleep);
    if (fault !== undefined) void this.#atAnswer(fault, sleep, UNLIMITED);
  }

  /** Returns the pause that a request to an outside service must wait for, if it has one. */
  beforeFetch(): Promise<void> | undefined {
    const request = this.#faults.withCaller({ kind: "fetch", keys: [], tables: [] });
    const fault = this.process.isCutOff ? undefined : this.#faultAt(request);
    return fault && this.process.apply(fault, request, UNLIMITED).then(() => this.#whenRunning());
  }

  /** A commit request counts only if it decides its transaction. */
  #requestOf(call: Call): Request | undefined {
    if (
      call.method === "KvPessimisticLock" ||
      (call.method === "KvPrewrite" && !call.request.tryOnePc)
    )
      this.process.noteLock(call.request.lockTtl);
    if (call.method !== "KvCommit") return requestOf(call);
    return this.#prewritten.get(call.request.startVersion);
  }

  #faultAt(request: Request, held: Target["held"] = "none"): AimedFault | undefined {
    return this.#faults.isOn ? this.#faults.faultAt(this.#client, request, held) : undefined;
  }

  async #send(call: Call, request: Request, options: CallOptions, send: Send): Promise<Outcome> {
    const { process } = this;
    if (this.#divided !== undefined && (await this.#cutsAtPart(request))) return LOST;
    const held = this.#faults.heldWrites.meet(request);
    if (held === "rival") await this.#clock.sleep(HEAD_START_MS, options.signal);
    const fault = this.#faultAt(request, held);
    if (fault?.strike.moment === "request") {
      const { action } = fault.strike;
      if (action === "late") this.#delay(fault, call, request, send);
      else if (action === "split") await this.#split(fault, call, request, options, send);
      else await process.apply(fault, request, options);
      // A write counts only once it has taken effect.
      if (action === "crash" && !isWrite(request)) this.#noteUse(request, fault);
      await this.#whenRunning();
    }
    if (process.isCutOff || isAborted(options)) return LOST;
    const outcome = await send(call, options);
    this.#noteOutcome(call, request, outcome, fault);
    if (fault === undefined || fault.strike.moment === "request") return outcome;
    if (!isAborted(options)) await this.#atAnswer(fault, request, options);
    return process.isCutOff ? LOST : outcome;
  }

  async #atAnswer(fault: AimedFault, request: Request, options: CallOptions): Promise<void> {
    const apply = (): Promise<void> => this.process.apply(fault, request, options);
    if (fault.strike.moment === "after")
      return later(this.#world, 0, "after an answer", () => void apply());
    await apply();
    await this.#whenRunning();
  }

  /** The timers of a paused process wait, and those of a crashed one never fire. */
  #whenRunning(): Promise<void> {
    return this.#clock.sleep(0, undefined);
  }

  #delay(fault: AimedFault, call: Call, request: Request, send: Send): void {
    const deliver = (): void => {
      if (!this.#faults.isOn || this.process.isCutOff) return;
      const text = `${this.#client.name}: its delayed ${describeRequest(request)} arrives`;
      narrateNow(this.#world, "fault", text);
      void send(call, UNLIMITED).then((outcome) =>
        this.#noteOutcome(call, request, outcome, fault),
      );
    };
    const own = new Set(request.keys);
    const isMet = ({ keys }: Request): boolean => keys.some((key) => own.has(key));
    if (this.process.announce(fault))
      this.process.cutOff(fault, () => this.#faults.waits.begin(LATE_US, deliver, isMet));
  }

  /** Splits the region before the batch's greatest key, so that the library must divide it. */
  async #split(
    fault: AimedFault,
    call: Call,
    batch: Request,
    options: CallOptions,
    send: Send,
  ): Promise<void> {
    if (batch.keys.length < 2 || !this.process.announce(fault)) return;
    const { context } = call.request as { readonly context: Context };
    const splitKeys = [batch.keys.reduce((a, b) => (a > b ? a : b))];
    await send(callOf("SplitRegion", context, { splitKeys, isRawKv: true }), options);
    this.#divided = { fault, batch };
  }

  /** The part with the batch's first key is written. The outage then begins at the other one. */
  async #cutsAtPart({ kind, keys }: Request): Promise<boolean> {
    if (this.#divided === undefined || kind !== "write") return false;
    const { fault, batch } = this.#divided;
    if (batch.keys.indexOf(keys[0]!) <= 0) return false;
    this.#divided = undefined;
    await this.#clock.sleep(PART_MS, undefined);
    if (this.#faults.isOn && !this.process.isCutOff) this.process.cutOff(fault);
    return this.process.isCutOff;
  }

  #noteUse(request: Request, fault: AimedFault | undefined): void {
    this.#faults.noteUse(reachedIn(this.#world), this.#client, request, fault);
  }

  #noteOutcome(
    call: Call,
    request: Request,
    outcome: Outcome,
    fault: AimedFault | undefined,
  ): void {
    if (outcome.type !== "reply" || call.method === "Tso") return;
    const response = outcome.reply.response as ResponseFields;
    if (response.regionError !== undefined) {
      this.#faults.busyUntilUs = Math.max(this.#faults.busyUntilUs, this.#world.timeUs + RETRY_US);
      return;
    }
    const hasWritten = isWrite(request) && hasSucceeded(response);
    const isUndecided = response.minCommitTs === 0n && response.onePcCommitTs === 0n;
    if (hasWritten && call.method === "KvPrewrite" && isUndecided) {
      this.#prewritten.set(call.request.startVersion, { ...request, kind: "commit" });
      return;
    }
    if (hasWritten && call.method === "KvCommit")
      this.#prewritten.delete(call.request.startVersion);
    if (hasWritten || !isWrite(request)) this.#noteUse(request, fault);
    this.process.noteAccess({ ...request, hasWritten });
  }
}
