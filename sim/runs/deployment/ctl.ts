/** What `rutile ctl` does for an operator's step: its check of redundancy, and its orders to PD. */
import { gatherEvidence, mayPass, type Probes } from "../../../client/core/redundancy.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import { checkRedundancy } from "../../../engine/placement/admin/redundancy/check.ts";
import type { Change, Layout } from "../../../engine/placement/admin/redundancy/types.ts";
import type { AdminOrder } from "../../../engine/placement/types.ts";
import { order } from "../../cluster/admin.ts";
import type { Step } from "../../cluster/deployment.ts";
import { later } from "../../cluster/later.ts";
import { stoppingServers } from "../../kernel/connections.ts";
import { PLACEMENT_STEPPED } from "../../kernel/events.ts";
import { withStoreNames } from "../../kernel/names.ts";
import { on } from "../../kernel/run-state.ts";
import type { PlacementMachine, World } from "../../kernel/world.ts";
import { layoutOf, newestLeader, probesOf } from "../recovery-time/operator-probes.ts";
import { problemOf } from "./groups.ts";

/** A command has ended without doing what it was asked. */
export class Refusal extends Error {}

/** The defaults of `rutile ctl`: its `--timeout`, and the pause between two checks. */
export const TIMEOUT_MS = 10_000;
const RETRY_MS = 500;
const NO_LEADER = "the placement driver has no leader";

/** None of its promises settles after the safety phase, so a step then stays unfinished. */
export class Ctl {
  readonly #world: World;
  /** The node that the commands run on. */
  readonly #node: number;

  constructor(world: World, node: number) {
    this.#world = world;
    this.#node = node;
  }

  get leader(): PlacementMachine | undefined {
    const leader = newestLeader(this.#world);
    return leader && problemOf(this.#world, leader, this.#node) !== "is cut off"
      ? leader
      : undefined;
  }

  sleep(ms: number): Promise<void> {
    const world = this.#world;
    return new Promise((resolve) =>
      later(world, ms * 1000, "operator", () => {
        world.needsDrain = true;
        resolve();
      }),
    );
  }

  /** Waits until `lack` returns nothing, and shows `onLack` whatever else it returns. */
  async until(lack: () => string | undefined, onLack: (text: string) => void): Promise<void> {
    for (let text = lack(); text !== undefined; text = lack()) {
      onLack(text);
      await this.sleep(RETRY_MS);
    }
  }

  /**
   * Resolves to the warnings of the check once it approves, and rejects with its objection. A stop
   * is checked again for the whole wait, as `may-stop` does. Any other change is checked again only
   * while its objections may pass.
   */
  async approve(
    { waitMs, isForced }: Pick<Step, "waitMs" | "isForced">,
    changeOf: (layout: Layout) => Change,
    onWait: (objection: string) => void,
  ): Promise<readonly string[]> {
    if (isForced) return [];
    const world = this.#world;
    const deadlineUs = world.timeUs + waitMs * 1000;
    // Quiet time is skipped only up to a planned action.
    later(world, waitMs * 1000, "limit of a wait", () => undefined);
    for (; ; await this.sleep(RETRY_MS)) {
      const { leader } = this;
      const layout = leader && layoutOf(leader.state!);
      let [objection, isWorthWaiting] = [NO_LEADER, true];
      if (leader !== undefined && layout !== undefined) {
        const change = changeOf(layout);
        const evidence = await gatherEvidence(change, layout, this.#probes(leader));
        // Nothing may be changed once the faults have ended.
        await this.sleep(0);
        const decision = checkRedundancy(change, layout, evidence);
        const [first] = decision.objections;
        if (first === undefined) return [...decision.losses, ...decision.warnings];
        objection = withStoreNames(world, first.text);
        isWorthWaiting = change.type === "stop" || mayPass(decision);
      }
      if (!isWorthWaiting || world.timeUs >= deadlineUs) throw new Refusal(objection);
      onWait(objection);
    }
  }

  /** Gives an order that takes long, and does not wait for its answer. */
  post(what: AdminOrder): void {
    const { leader } = this;
    if (leader !== undefined) order(this.#world, leader, what);
  }

  /** Repeats the order while no leader answers it, and rejects if PD refuses it. */
  async order(what: AdminOrder): Promise<void> {
    const world = this.#world;
    const deadlineUs = world.timeUs + TIMEOUT_MS * 1000;
    while (world.timeUs < deadlineUs) {
      const { leader } = this;
      const problem = leader === undefined ? NO_LEADER : await this.#send(leader, what);
      if (problem === "") return;
      if (problem !== NO_LEADER && this.leader === leader)
        throw new Refusal(withStoreNames(world, problem));
      await this.sleep(RETRY_MS);
    }
    throw new Refusal(NO_LEADER);
  }

  /** Resolves to the reason of a refusal, which is empty if the order was carried out. */
  #send(leader: PlacementMachine, what: AdminOrder): Promise<string> {
    const world = this.#world;
    const ticket = leader.nextTicket as Ticket;
    const { promise, resolve } = Promise.withResolvers<string>();
    const unsubscribe = on(world, PLACEMENT_STEPPED, (_, { machine, effects }) => {
      for (const effect of machine === leader ? effects : []) {
        if (effect.type !== "admin_done" || effect.ticket !== ticket) continue;
        world.needsDrain = true;
        resolve(effect.ok ? "" : effect.message);
      }
    });
    order(world, leader, what);
    const silence = this.sleep(TIMEOUT_MS / 2).then(() => NO_LEADER);
    return Promise.race([promise, silence]).finally(unsubscribe);
  }

  #probes(leader: PlacementMachine): Probes {
    const world = this.#world;
    return {
      ...probesOf(world, leader, this.#node),
      store: (id) => {
        const store = world.stores.find((one) => one.id === id);
        const problem = store === undefined ? "is lost" : problemOf(world, store, this.#node);
        const isStopping =
          store !== undefined &&
          stoppingServers(world).get(store)?.incarnation === store.incarnation;
        return Promise.resolve({
          isServing: problem === undefined || problem === "has a full disk",
          problem: problem ?? (isStopping ? "is stopping" : undefined),
        });
      },
    };
  }
}
