/** The faults that are in progress. */
import { assert } from "../../../engine/base/assert.ts";
import type { Outcome } from "../../relay/exchange.ts";
import { type ActName, CATALOG, type Kind } from "../catalog.ts";
import { choiceOf } from "../choices.ts";
import type { Act, Action } from "./action.ts";
import * as calls from "./call-faults.ts";
import { stopNodes } from "./node-faults.ts";
import * as regions from "./region-faults.ts";

const ACTS: Readonly<Record<ActName, Act>> = { ...calls, ...regions, stopNodes };

export class Running {
  readonly #onError: (error: unknown) => void;
  readonly #work = new Map<Promise<unknown>, Kind>();
  /** By identity, the holds in progress. */
  readonly #held = new Map<string, Promise<unknown>>();

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  /** False while another fault has the resource of this kind. */
  allows(kind: Kind): boolean {
    const { resource } = CATALOG[kind];
    if (resource === undefined) return true;
    return ![...this.#work.values()].some((other) => CATALOG[other].resource === resource);
  }

  /** A repeat waits for this hold of its request, so that it does not overtake the request. */
  holdOf(identity: string): Promise<unknown> | undefined {
    return this.#held.get(identity);
  }

  act(action: Action): Promise<Outcome> {
    const { fault, target } = action;
    const choice = choiceOf(fault, target);
    assert(choice !== undefined, "a drawn fault can act at its request");
    assert(this.allows(fault.kind), "two faults never share a resource");
    const acting = Promise.resolve(ACTS[choice.action](action));
    const ended = this.track(acting, fault.kind);
    if (choice.action === "hold") {
      const { identity } = target;
      this.#held.set(identity, ended);
      void ended.then(() => this.#held.delete(identity));
    }
    return acting;
  }

  /** The kind's resource is taken until the work ends. The result never rejects. */
  track(work: Promise<unknown>, kind: Kind): Promise<unknown> {
    const tracked: Promise<unknown> = work
      .catch(this.#onError)
      .finally(() => this.#work.delete(tracked));
    this.#work.set(tracked, kind);
    return tracked;
  }

  async ended(): Promise<void> {
    while (this.#work.size > 0) await Promise.all(this.#work.keys());
  }
}
