/**
 * Slows down the processes that only poll while a fault makes the program wait. A call takes 40 s
 * to fail, and the polls of that time would cost ten times as much as the rest of a short run.
 */
import { narrateNow } from "../../../base/trace/trace.ts";
import type { Client, World } from "../../../kernel/world.ts";
import { pauseClient, type Waits } from "./waits.ts";

/**
 * A process polls if it sleeps so often after a read, or so often at all, while nothing changes.
 */
const MIN_POLLS = 2;
const MIN_SLEEPS = 100;
/** A pause is this many times as long as nothing has changed. */
const GROWTH = 4;
/** The last part of a wait runs at full speed, so that others find a lease that has expired. */
const LAST_US = 500_000;

interface Poller {
  hasRead: boolean;
  polls: number;
  sleeps: number;
  resume?: () => void;
}

export class Polling {
  isEnabled = true;
  readonly #world: World;
  readonly #waits: Waits;
  readonly #pollers = new Map<Client, Poller>();
  readonly #reported = new Set<string>();
  #changedUs = 0;

  constructor(world: World, waits: Waits) {
    this.#world = world;
    this.#waits = waits;
  }

  get unchangedUs(): number {
    return this.#world.timeUs - this.#changedUs;
  }

  /** Something was written, or a fault has begun or ended. Resumes all pollers. */
  noteChange(): void {
    for (const { resume } of this.#pollers.values()) resume?.();
    this.#pollers.clear();
    this.#changedUs = this.#world.timeUs;
  }

  noteRead(client: Client): void {
    this.#pollerOf(client).hasRead = true;
  }

  /** The process has no call in progress, and begins to sleep. */
  noteSleep(client: Client, ms: number): void {
    if (!this.isEnabled) return;
    const world = this.#world;
    if (!this.#waits.isWaiting || (world.pausedClients.get(client) ?? 0) > world.timeUs) return;
    const poller = this.#pollerOf(client);
    poller.polls += Number(poller.hasRead);
    poller.sleeps += 1;
    poller.hasRead = false;
    if (poller.polls < MIN_POLLS && poller.sleeps < MIN_SLEEPS) return;
    const leftUs = this.#waits.nextEndUs - LAST_US - world.timeUs;
    const lastsUs = Math.min(GROWTH * this.unchangedUs, leftUs);
    if (!(lastsUs > 2000 * Math.max(1, ms))) return;
    poller.resume = pauseClient(world, client, lastsUs);
    if (this.#reported.has(client.name)) return;
    this.#reported.add(client.name);
    const text = "sleeps longer whenever it only polls during a fault";
    narrateNow(world, "client", `${client.name} ${text}`);
  }

  #pollerOf(client: Client): Poller {
    const poller = this.#pollers.get(client) ?? { hasRead: false, polls: 0, sleeps: 0 };
    this.#pollers.set(client, poller);
    return poller;
  }
}
