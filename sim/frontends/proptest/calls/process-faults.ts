/**
 * Applies faults to one life of a process: it crashes, pauses, is cut off, or waits for a message.
 */
import { inRange, type Key } from "../../../../engine/base/bytes.ts";
import type { CallOptions } from "../../../../client/core/ports.ts";
import { type Line, narrateNow } from "../../../base/trace/trace.ts";
import { exemptHeartbeats } from "../../../checkers/heartbeats.ts";
import { isGone } from "../../../cluster/targets.ts";
import { injectFault } from "../../../faults/fault-event.ts";
import { type PerRun, perRun } from "../../../kernel/run-state.ts";
import type { Client, World } from "../../../kernel/world.ts";
import { isReadOrLock, isWrite } from "./catalog.ts";
import { type CallFaults, callFaults } from "./call-faults.ts";
import type { AimedFault } from "./choices.ts";
import { collectWithin } from "./garbage.ts";
import { type OpenCall, Outage } from "./outage.ts";
import type { CallLine } from "./reached.ts";
import { describeRequest, type Request } from "./requests.ts";
import { type Access, type Condition, pauseClient, type Wait } from "./waits.ts";

/** After a crash, the others may have to wait this long for the process's locks and leases. */
const TAKEOVER_US = 65_000_000;
/** Pessimistic locks live for 20 s, which is also the timeout of a read that meets them. */
const LOCKED_US = 20_000_000;
const MAX_READS = 100;
/** Shorter than any lock or default timeout. */
const EMBEDDED_PAUSE_US = 500_000;

/** By the line of a fault, where the program has made the call that it struck. */
export const faultSources: PerRun<Map<Line, CallLine["stack"]>> = perRun(() => new Map());

export class ProcessFaults {
  readonly open: Set<OpenCall> = new Set();
  /** The process's last write, which may have taken a lease. */
  lastWrite: Request = { kind: "write", keys: [], tables: [] };
  /** The longest time for which a lock of the process may outlive it. */
  #lockedUs = 0;
  readonly #world: World;
  readonly #client: Client;
  readonly #faults: CallFaults;
  /** The latest reads of the process since its last write. */
  #reads: readonly Request[] = [];
  #outage: Outage | undefined;
  #pause: Wait | undefined;

  constructor(world: World, client: Client) {
    this.#world = world;
    this.#client = client;
    this.#faults = callFaults(world);
    // A new life has the node of the last one, and so its links.
    this.#faults.lives.get(client.name)?.();
    this.#faults.lives.set(client.name, () => this.#outage?.end());
  }

  get isCutOff(): boolean {
    return this.#outage?.isOver === false;
  }

  reconnect(): void {
    this.#outage?.end();
  }

  noteAccess(access: Access): void {
    if (access.hasWritten) {
      this.lastWrite = access;
      this.#reads = [];
    } else if (!isWrite(access)) this.#reads = [...this.#reads.slice(1 - MAX_READS), access];
    this.#faults.noteAccess(this.#client, access);
  }

  noteLock(ttlMs: number): void {
    this.#lockedUs = Math.max(this.#lockedUs, Math.min(LOCKED_US, ttlMs * 1000));
  }

  endCall(call: OpenCall, error: unknown): void {
    this.open.delete(call);
    this.#outage?.noteEnd(call, error);
  }

  /** Logs the fault. Returns false if it can no longer happen. */
  announce({ name, strike, lastsUs, stack }: AimedFault): boolean {
    const [world, client] = [this.#world, this.#client];
    if (!this.#faults.isOn || this.isCutOff || isGone(world, client)) return false;
    if (strike.action === "crash" && client.guest?.crash === undefined) return false;
    this.#faults.noteChange();
    const at = world.trace.lines.length;
    if (!injectFault(world, name, strike, lastsUs)) return false;
    if (stack !== undefined) faultSources(world).set(world.trace.lines[at]!, stack);
    return true;
  }

  cutOff(fault: AimedFault, onEnd?: () => void): void {
    this.#outage = new Outage(this.#world, this.#client, fault, this.open, onEnd);
  }

  /** Resolves when the message may go on. Only a hold takes time. */
  async apply(fault: AimedFault, request: Request, options: CallOptions): Promise<void> {
    const { action, moment } = fault.strike;
    const isInCall = request.isEmbedded === true && moment === "after" && this.open.size > 0;
    // The store would go on without the process, and the call would time out.
    if (isInCall && action === "pause")
      fault = { ...fault, lastsUs: Math.min(fault.lastsUs, EMBEDDED_PAUSE_US) };
    if (!this.announce(fault)) return;
    if (action === "hold") await this.#hold(fault, request, options);
    else if (action === "crash") this.#crash(fault);
    else if (action === "pause" || action === "collect") this.#beginPause(fault, request);
    else this.cutOff(fault);
  }

  #crash({ lastsUs }: AimedFault): void {
    this.#client.guest?.crash?.(lastsUs);
    this.#faults.waits.begin(TAKEOVER_US);
    const untilUs = this.#world.timeUs + this.#lockedUs;
    this.#faults.lockedUntilUs = Math.max(this.#faults.lockedUntilUs, untilUs);
  }

  #beginPause(fault: AimedFault, request: Request): void {
    const [world, client] = [this.#world, this.#client];
    this.#pause?.end();
    const resume = pauseClient(world, client, fault.lastsUs);
    const onEnd = (): void => {
      resume();
      this.#noteEnd(`${client.name} resumes`);
    };
    this.#pause = this.#faults.waits.begin(fault.lastsUs, onEnd, this.#condition(fault, request));
    if (fault.strike.action === "collect") collectWithin(world, fault.lastsUs);
  }

  /** A hold takes at most half of the request's time, so that it only changes the order. */
  #hold(fault: AimedFault, request: Request, { timeoutMs, signal }: CallOptions): Promise<void> {
    const lastsUs = Math.min(fault.lastsUs, Math.floor(timeoutMs * 500));
    const held = fault.strike.until === "rival" ? this.#faults.heldWrites : undefined;
    return new Promise((resolve) => {
      const onEnd = (): void => {
        held?.remove(request);
        signal?.removeEventListener("abort", end);
        this.#noteEnd(`${this.#client.name}: its ${describeRequest(request)} goes on`);
        resolve();
      };
      const { end } = this.#faults.waits.begin(lastsUs, onEnd, this.#condition(fault, request));
      held?.add(request, end);
      signal?.addEventListener("abort", end);
      if (signal?.aborted === true) end();
    });
  }

  #noteEnd(text: string): void {
    const [world, client] = [this.#world, this.#client];
    this.#faults.noteChange();
    if (isGone(world, client)) return;
    exemptHeartbeats(world, client, world.timeUs);
    narrateNow(world, "client", text);
  }

  #condition({ strike: { until } }: AimedFault, request: Request): Condition {
    const own = new Set([...request.keys, ...this.lastWrite.keys]);
    const reads = [request, ...this.#reads];
    const isRelated = (key: Key): boolean =>
      reads.some(({ keys, range }) =>
        range ? inRange(key, range.start, range.end) : keys.includes(key),
      );
    return (access) => {
      const { hasWritten, keys } = access;
      if (!hasWritten) return until === "read" && isReadOrLock(access);
      if (until === "table") return keys.some(isRelated);
      return until === "write" || (until === "key" && keys.some((key) => own.has(key)));
    };
  }
}
