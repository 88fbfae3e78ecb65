/** Tells whether the operations of a scenario file have had next to no answers. */
import { isClient } from "../../cluster/roles.ts";
import { CALL_ENDED, PACKET_SENT } from "../../kernel/events.ts";
import { nameOf } from "../../kernel/names.ts";
import { on } from "../../kernel/run-state.ts";
import type { Call, World } from "../../kernel/world.ts";

/** So many answers are enough, however many operations have failed. */
const ENOUGH = 20;

/**
 * Counts the operations that return, and also the replies that clients get, because an operation
 * may catch its errors, or outlast the run.
 */
export class Answers {
  readonly operations = { begun: 0, ended: 0, returned: 0 };
  readonly #calls = { store: { begun: 0, returned: 0 }, placement: { begun: 0, returned: 0 } };

  watch(world: World): void {
    const countsOf = ({ from, to }: Call): { begun: number; returned: number } | undefined =>
      isClient(nameOf(world, from)) ? this.#calls[to.kind] : undefined;
    on(world, PACKET_SENT, (_world, _packet, _copies, carried) => {
      const counts = carried.type === "request" && "call" in carried && countsOf(carried.call);
      if (counts) counts.begun += 1;
    });
    on(world, CALL_ENDED, (_, call, outcome) => {
      const counts = countsOf(call);
      if (counts === undefined || outcome.type !== "reply") return;
      const { regionError } = outcome.reply.response as { readonly regionError?: object };
      if (regionError === undefined && call.request.method !== "GetMembers") counts.returned += 1;
    });
  }

  get areTooFew(): boolean {
    const { begun, ended, returned } = this.operations;
    const { store, placement } = this.#calls;
    const calls = store.begun > 0 ? store : placement;
    const judged = calls.returned >= ENOUGH ? ended : begun;
    return returned < Math.min(ENOUGH, judged / 10) || (calls.begun > 0 && calls.returned === 0);
  }
}
