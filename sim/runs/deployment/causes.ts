/** The faults and steps of a deployment's run, which explain its downtime. */
import { FOREVER_US } from "../../faults/definition.ts";
import type { World } from "../../kernel/world.ts";
import type { Phase } from "./downtime.ts";

/** Mutable: the end of a step is set when it is known. */
interface Cause {
  readonly text: string;
  toUs: number;
}

const NAMED_CAUSES = 3;

export class Causes {
  /** Whether a fault has begun that lasts forever. */
  hasPermanent = false;
  /** When the last of the other faults so far ends. */
  temporaryUntilUs = 0;
  readonly #world: World;
  readonly #all: Cause[] = [];
  #steps = 0;

  constructor(world: World) {
    this.#world = world;
  }

  get hasOpenStep(): boolean {
    return this.#steps > 0;
  }

  get phase(): Phase {
    if (this.#all.length === 0) return "before";
    const isActive = this.hasPermanent || this.hasOpenStep;
    return isActive || this.#world.timeUs < this.temporaryUntilUs ? "during" : "after";
  }

  addFault(text: string, lastsUs: number): void {
    const { timeUs } = this.#world;
    this.#all.push({ text, toUs: timeUs + lastsUs });
    if (lastsUs === FOREVER_US) this.hasPermanent = true;
    else this.temporaryUntilUs = Math.max(this.temporaryUntilUs, timeUs + lastsUs);
  }

  /** Returns what to call when the step ends. */
  addStep(text: string): () => void {
    const cause = { text: `the step "${text}"`, toUs: Infinity };
    this.#all.push(cause);
    this.#steps += 1;
    return () => {
      cause.toUs = this.#world.timeUs;
      this.#steps -= 1;
    };
  }

  /**
   * The faults and steps that were in effect at some time since `fromUs`. Of many, it names those
   * that mention one of `servers`, and otherwise the first.
   */
  since(fromUs: number, servers: readonly string[] = []): string {
    const active = this.#all.filter(({ toUs }) => toUs >= fromUs).map(({ text }) => text);
    const mentions = (text: string): number =>
      Number(text.match(/\b(store|pd) \d+/g)?.some((name) => servers.includes(name)) === true);
    const chosen = active.toSorted((a, b) => mentions(b) - mentions(a)).slice(0, NAMED_CAUSES);
    const more = active.length - chosen.length;
    const named = (more > 0 ? chosen : active).join(", and ");
    return more > 0 ? `${named}, and ${more} more` : named || "no fault or step was in effect";
  }
}
