/**
 * Checks each event of a client's watches against what its streams have received, and each move of
 * its GC barrier against what the watches have delivered.
 */
import { escaped } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import { watchedKeyspace } from "../../cluster/keyspaces.ts";
import type { World } from "../../kernel/world.ts";
import type { Delivery } from "../feed.ts";
import { subscriptionsOf } from "../feed-streams.ts";
import { passed, violated } from "../verdict.ts";
import { unresolvedKey } from "./resolved-ranges.ts";
import { barrierScopeProblem, transactionSafePoint } from "../safe-points.ts";

/** Mutable: a watch that the barrier must protect. */
interface Hold {
  readonly position: bigint;
  readonly untilUs: number;
  isPassed: boolean;
}

export class WatchSteps {
  readonly #world: World;
  readonly #holds = new Map<Delivery, Hold>();

  constructor(world: World) {
    this.#world = world;
  }

  onPdCall({ method, request }: PdCall): void {
    if (method !== "SetGCBarrier" && method !== "DeleteGCBarrier") return;
    const { id } = watchedKeyspace(this.#world);
    const problem = barrierScopeProblem(request.keyspaceScope, id);
    if (problem !== undefined) violated(this.#world, "watch steps", problem, { nodes: [] });
    const barrierTs = method === "SetGCBarrier" ? request.barrierTs : MAX_TIMESTAMP;
    for (const hold of this.#holds.values()) {
      if (barrierTs <= hold.position || this.#world.timeUs >= hold.untilUs) continue;
      hold.isPassed ||= hold.position >= transactionSafePoint(this.#world, id);
    }
  }

  /** Call before the event is added to `watch`. GC is held back for it until `heldUntilUs`. */
  onEvent(watch: Delivery, position: bigint, heldUntilUs: number): void {
    const { client, what, range, resolvedTs } = watch;
    const fail = (problem: string): void =>
      violated(this.#world, "watch steps", `${what} ${problem}`, { nodes: [client] });
    // Only the next event shows that the watch was still running when the barrier moved.
    if (this.#holds.get(watch)?.isPassed === true)
      return fail(`stood at ${resolvedTs} when its GC barrier was moved past it or removed`);
    this.#holds.set(watch, { position, untilUs: heldUntilUs, isPassed: false });
    const key = unresolvedKey(subscriptionsOf(this.#world, client), range, resolvedTs, position);
    if (key === undefined) passed(this.#world, "watch steps");
    else fail(`advances to ${position}, which no store has resolved for "${escaped(key)}"`);
  }

  /** Called when a watch starts, and again whenever it resumes. */
  onStart(watch: Delivery): void {
    this.#holds.delete(watch);
  }
}
