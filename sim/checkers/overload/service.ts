/** What a cluster without faults must serve before, during and after a spike (design note 030). */
import type { ClientError } from "../../../engine/client/errors.ts";
import { placedReplicas } from "../../cluster/replicas.ts";
import { RAFT_MESSAGE_PRODUCED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { checkName, passed, skipped, violated } from "../verdict.ts";

const CHECK = checkName("service under load");
/** The least successes in a spike, as a share of the capacity. */
const MIN_SHARE = 0.6;

export interface CallResult {
  readonly kind: string;
  /** Both count from the first call of its phase. */
  readonly startMs: number;
  readonly endMs: number;
  readonly isLowPriority: boolean;
  readonly hasLongDeadline: boolean;
  readonly error: ClientError | undefined;
}

export class ServiceChecker {
  readonly #world: World;
  #isDone = false;

  /** From now until `finish`, no replica of an existing region may time out on its leader. */
  constructor(world: World) {
    this.#world = world;
    const regions = new Set(placedReplicas(world).keys());
    on(world, RAFT_MESSAGE_PRODUCED, (_, { name }, region, _from, _to, message) => {
      // A transfer of the leadership has no pre-vote.
      if (!this.#isDone && message.type === "vote_request" && message.pre && regions.has(region))
        this.#expect(false, `${name} starts an election in region ${region} under load`);
    });
  }

  /** `refusals` counts the requests that stores have refused as overloaded meanwhile. */
  checkNormal(when: string, results: readonly CallResult[], refusals: number): void {
    this.#expect(refusals === 0, `${refusals} requests are refused ${when}`);
    this.#expectSuccess(results, when);
  }

  /** Judges the successes between the two times. `capacity` is in calls a second. */
  checkSpike(results: readonly CallResult[], capacity: number, fromMs: number, toMs: number): void {
    const served = results.filter(
      ({ error, endMs }) => error === undefined && endMs >= fromMs && endMs < toMs,
    );
    const share = (served.length * 1000) / (toMs - fromMs) / capacity;
    const percent = Math.round(100 * share);
    this.#expect(share >= MIN_SHARE, `successes in a spike are ${percent} % of the capacity`);
    // Its share is a few calls a second, so it is judged over a longer time.
    const progresses = results.some(
      ({ isLowPriority, error, endMs }) =>
        isLowPriority && error === undefined && endMs >= toMs / 4 && endMs < toMs,
    );
    this.#expect(progresses, "no call of low priority succeeds in a spike");
    const waiting = results.filter(({ hasLongDeadline }) => hasLongDeadline);
    this.#expectSuccess(waiting, "in spite of a long deadline");
  }

  finish(): void {
    this.#isDone = true;
  }

  #expectSuccess(results: readonly CallResult[], when: string): void {
    const failed = results.filter(({ error }) => error !== undefined);
    const example = `such as a ${failed[0]?.kind}: ${failed[0]?.error?.message}`;
    const problem = `${failed.length} of ${results.length} calls fail ${when}, ${example}`;
    this.#expect(failed.length === 0, problem);
  }

  #expect(holds: boolean, problem: string): void {
    const world = this.#world;
    if (world.phase !== "safety") skipped(world, CHECK, "the clients were stopped");
    else if (holds) passed(world, CHECK);
    else violated(world, CHECK, problem, { nodes: world.stores.map(({ name }) => name) });
  }
}
