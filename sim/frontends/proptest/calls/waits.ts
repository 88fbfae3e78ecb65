/** The faults at calls that are in progress: what ends each, and how much time they have taken. */
import { exemptHeartbeats } from "../../../checkers/heartbeats.ts";
import { later } from "../../../cluster/later.ts";
import { reschedule } from "../../../kernel/event-queue.ts";
import type { Client, World, WorldEvent } from "../../../kernel/world.ts";
import type { Request } from "./requests.ts";

/** A request that a store has answered. */
export interface Access extends Request {
  readonly hasWritten: boolean;
}

export interface Wait {
  /** Ends it now. Later calls do nothing. */
  readonly end: () => void;
}

export type Condition = (access: Access) => boolean;

export class Waits {
  readonly #world: World;
  readonly #open = new Map<Wait, Condition | undefined>();
  #backoffs = 0;
  #sinceUs = 0;
  #endedUs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  get isWaiting(): boolean {
    return this.#open.size > 0;
  }

  /** The time in which at least one wait was open. */
  get totalUs(): number {
    return this.#endedUs + (this.isWaiting ? this.#world.timeUs - this.#sinceUs : 0);
  }

  /** Whether a fault is in progress, and not only the back-off that follows one. */
  get isStalling(): boolean {
    return this.#open.size > this.#backoffs;
  }

  beginBackoff(lastsUs: number): void {
    this.#backoffs += 1;
    this.begin(lastsUs, () => (this.#backoffs -= 1));
  }

  /** Calls `onEnd` after `lastsUs`, or at the first access that meets the condition. */
  begin(lastsUs: number, onEnd?: () => void, condition?: Condition): Wait {
    const world = this.#world;
    const end = (): void => {
      if (!this.#open.delete(wait)) return;
      if (!this.isWaiting) this.#endedUs += world.timeUs - this.#sinceUs;
      world.needsDrain = true;
      onEnd?.();
    };
    const wait = { end };
    if (!this.isWaiting) this.#sinceUs = world.timeUs;
    this.#open.set(wait, condition);
    later(world, lastsUs, "end of a wait", end);
    return wait;
  }

  notify(access: Access): void {
    for (const [wait, condition] of this.#open) if (condition?.(access) === true) wait.end();
  }

  /** Also ends the waits that begin because others end. */
  endAll(): void {
    for (const wait of this.#open.keys()) wait.end();
  }
}

/** Pauses a client for `lastsUs`. Returns the function that resumes it earlier. */
export function pauseClient(world: World, client: Client, lastsUs: number): () => void {
  const { pausedClients, queue } = world;
  const untilUs = world.timeUs + lastsUs;
  pausedClients.set(client, Math.max(untilUs, pausedClients.get(client) ?? 0));
  exemptHeartbeats(world, client, untilUs);
  return () => {
    if (pausedClients.get(client) !== untilUs) return;
    pausedClients.delete(client);
    reschedule(queue, (event, us) =>
      us === untilUs && receiverOf(event) === client ? world.timeUs : us,
    );
  };
}

/** The client whose pause would postpone the event. */
export function receiverOf(event: WorldEvent): Client | undefined {
  if (event.type === "wake") return event.client;
  if (event.type !== "answer" && event.type !== "deadline") return undefined;
  return event.call.owner.type === "client" ? event.call.owner.client : undefined;
}
