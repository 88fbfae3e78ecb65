/** Numbers the requests of a run's processes, and decides which of them have a fault. */
import { isDrawn } from "../../../base/decisions/decisions.ts";
import { isRequestFault } from "../../../faults/requests.ts";
import { type PerRun, perRun } from "../../../kernel/run-state.ts";
import type { Client, World } from "../../../kernel/world.ts";
import type { CallFaultName } from "../faults.ts";
import type { AimedFault, Target } from "./choices.ts";
import { type Draw, drawingFaults } from "./draws.ts";
import { HeldWrites } from "./held-writes.ts";
import { Polling } from "./polling.ts";
import { describeRequest, type Request, siteOf } from "./requests.ts";
import { type Access, Waits } from "./waits.ts";

/** Mutable: the requests of one process and site. */
interface Counts {
  number: number;
  rank: number;
  repeats: number;
  /** The program's number of writes at the last request. */
  writes: number;
}

const STALLING: readonly CallFaultName[] = ["call-failures", "call-pauses", "old-snapshots"];

export class CallFaults {
  readonly waits: Waits;
  readonly polling: Polling;
  readonly heldWrites: HeldWrites = new HeldWrites();
  /** By process, ends the faults of its current life. */
  readonly lives: Map<string, () => void> = new Map();
  /** Whether the run has such faults, and whether they may begin now. */
  isEnabled = false;
  isOn = false;
  /** Until then the locks of crashed processes could make another call time out. */
  lockedUntilUs = 0;
  /** Until then the servers have work that only their timers start. */
  busyUntilUs = 0;
  readonly #world: World;
  readonly #counts = new Map<string, Counts>();
  readonly #sinceWrite = new Map<string, number>();
  #planned: readonly AimedFault[] = [];
  #draws: readonly Draw[] = [];
  #onTarget: ((target: Target) => void) | undefined;
  #writes = 0;

  constructor(world: World) {
    this.#world = world;
    this.waits = new Waits(world);
    this.polling = new Polling(world, this.waits);
  }

  /** Must precede the first process. */
  enable(names: readonly CallFaultName[], onTarget?: (target: Target) => void): void {
    const { decisions } = this.#world;
    const { strikes } = decisions.schedule;
    this.#planned = strikes.filter((one): one is AimedFault => isRequestFault(one.strike));
    this.#draws = names
      .filter((name) => isDrawn(decisions, `fault/${name}`))
      .map((name) => drawingFaults(decisions, name));
    this.#onTarget = onTarget;
    // A crash delays no other process. Its long wait may pause one only if another fault could too.
    this.polling.isEnabled =
      !names.includes("call-crashes") || names.some((name) => STALLING.includes(name));
    this.isEnabled = names.length + this.#planned.length > 0;
  }

  start(): void {
    this.isOn = this.isEnabled;
  }

  /** Ends all faults. One wait may remain, for the locks of crashed processes to expire. */
  stop(): void {
    if (!this.isOn) return;
    this.isOn = false;
    this.waits.endAll();
    this.polling.noteChange();
    const lockedUs = this.lockedUntilUs - this.#world.timeUs;
    if (lockedUs > 0) this.waits.begin(lockedUs, () => this.polling.noteChange());
  }

  /** Counts the request, and returns its fault if it has one. */
  faultAt(client: Client, request: Request, held: Target["held"]): AimedFault | undefined {
    const target = this.#count(client, request, held);
    this.#onTarget?.(target);
    const { site, number } = target;
    const planned = this.#planned.find(
      ({ strike }) =>
        strike.number === number && strike.site === site && strike.client === client.name,
    );
    if (planned !== undefined)
      return { ...planned, strike: { ...planned.strike, request: describeRequest(request) } };
    return this.#draws.reduce<AimedFault | undefined>(
      (one, draw) => one ?? draw(target),
      undefined,
    );
  }

  noteAccess(client: Client, access: Access): void {
    if (access.hasWritten) {
      this.#writes += 1;
      this.#sinceWrite.set(client.name, 0);
      this.polling.noteChange();
    } else this.polling.noteRead(client);
    this.waits.notify(access);
  }

  #count({ name: client, guest }: Client, request: Request, held: Target["held"]): Target {
    const site = siteOf(request);
    const id = `${client}/${site}`;
    const counts = this.#counts.get(id) ?? { number: 0, rank: 0, repeats: 0, writes: -1 };
    this.#counts.set(id, counts);
    counts.number += 1;
    counts.repeats = counts.writes === this.#writes ? counts.repeats + 1 : 0;
    if (counts.repeats === 0) counts.rank += 1;
    counts.writes = this.#writes;
    const { number, rank, repeats } = counts;
    const sinceWrite = this.#sinceWrite.get(client) ?? Infinity;
    this.#sinceWrite.set(client, sinceWrite + 1);
    const canCrash = guest?.crash !== undefined;
    return {
      client,
      site,
      number,
      rank,
      repeats,
      sinceWrite,
      request,
      canCrash,
      held,
      atUs: this.#world.timeUs,
    };
  }
}

export const callFaults: PerRun<CallFaults> = perRun((world) => new CallFaults(world));
