/**
 * What a cluster without faults must serve below and above its capacity (docs/design/requests.md).
 */
import type { ClientError } from "../../../client/core/errors.ts";
import { placedReplicas } from "../../cluster/replicas.ts";
import { serverOf } from "../../cluster/service/server.ts";
import { RAFT_MESSAGE_PRODUCED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { type CheckName, checkName, passed, skipped, violated } from "../verdict.ts";

export const SERVICE: CheckName = checkName("service under load");
export const ARRIVAL_ORDER: CheckName = checkName("order of arrival");
/** The least successes in a spike, as a share of the capacity. */
const MIN_SHARE = 0.6;
/** A call that shares the store with later ones takes longer than in order of arrival. */
const DEADLINE_RATIO = 2.5;
/** A call may also have to wait for a turn that has already begun. */
const SLACK_MS = 80;

export interface CallResult {
  readonly kind: string;
  /** Both count from the first call of its phase. */
  readonly startMs: number;
  readonly endMs: number;
  readonly isLowPriority?: boolean;
  readonly hasLongDeadline?: boolean;
  readonly error: ClientError | undefined;
}

const longest = (results: readonly CallResult[]): number =>
  Math.max(0, ...results.map(({ startMs, endMs }) => endMs - startMs));

/** The deadline of a load below the capacity, given its results in order of arrival. */
export const deadlineAfter = (inOrder: readonly CallResult[]): number =>
  Math.ceil(DEADLINE_RATIO * longest(inOrder) + SLACK_MS);

export class ServiceChecker {
  readonly #world: World;
  readonly #check: CheckName;
  #isDone = false;

  /** From now until `finish`, no replica of an existing region may time out on its leader. */
  constructor(world: World, check: CheckName) {
    this.#check = check;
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
    // Low priority gets only a few calls a second, so it is judged over a longer time.
    const progresses = results.some(
      ({ isLowPriority, error, endMs }) =>
        isLowPriority && error === undefined && endMs >= toMs / 4 && endMs < toMs,
    );
    this.#expect(progresses, "no call of low priority succeeds in a spike");
    const waiting = results.filter(({ hasLongDeadline }) => hasLongDeadline);
    this.#expectSuccess(waiting, "in spite of a long deadline");
  }

  /** `maxRatio` limits the time that the whole load takes. */
  compare(
    load: string,
    inOrder: readonly CallResult[],
    admitted: readonly CallResult[],
    maxRatio: number = Infinity,
  ): void {
    this.#expectSuccess(inOrder, `in order of arrival in ${load}`);
    const compared = `in order of arrival none takes more than ${Math.ceil(longest(inOrder))} ms`;
    this.#expectSuccess(admitted, `in ${load}, although ${compared}`);
    const tookMs = Math.round(longest(admitted));
    const isPrompt = tookMs <= deadlineAfter(inOrder);
    this.#expect(isPrompt, `a call takes ${tookMs} ms in ${load}, although ${compared}`);
    const [usualMs, ms] = [inOrder, admitted].map((all) => Math.round(all.at(-1)?.endMs ?? 0));
    const problem = `${load} takes ${ms} ms, and ${usualMs} ms in order of arrival`;
    this.#expect(maxRatio === Infinity || ms! <= maxRatio * usualMs! + SLACK_MS, problem);
  }

  /** A call without a deadline would otherwise fail only after the clients were stopped. */
  checkEnded(load: string, hasEnded: boolean): void {
    this.#expect(
      hasEnded,
      `calls still wait in ${load}, long after they would in order of arrival`,
    );
  }

  /** All calls have ended, and their clean-ups have had time. */
  checkRemains(lockedKeys: readonly string[]): void {
    this.#expect(lockedKeys.length === 0, `the lock on "${lockedKeys[0]}" has no owner`);
    for (const store of this.#world.stores) {
      const { admission } = serverOf(this.#world, store).requests;
      const { waiting, waitingBytes } = admission!.statistics();
      const problem = `${store.name} still counts ${waiting} waiting requests of ${waitingBytes} bytes`;
      this.#expect(waiting === 0 && waitingBytes === 0, problem);
    }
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
    if (world.phase !== "safety") skipped(world, this.#check, "the clients were stopped");
    else if (holds) passed(world, this.#check);
    else violated(world, this.#check, problem, { nodes: world.stores.map(({ name }) => name) });
  }
}
