/** Carries out the steps of a deployment's operator, as the manual describes them. */
import { unreachable } from "../../../engine/base/assert.ts";
import { loadOf } from "../../../engine/placement/catalog/registry.ts";
import type { PlacementState } from "../../../engine/placement/index.ts";
import { bundleEdits, editRules } from "../../../engine/placement/policy/rules.ts";
import { StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { isJoined } from "../../../engine/store/query.ts";
import { isDrawn } from "../../base/decisions/decisions.ts";
import { counted } from "../../base/labels.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import {
  absences,
  type Bounds,
  type Deployment,
  namesAt,
  retire,
  serversOf,
  type Step,
} from "../../cluster/deployment.ts";
import { later } from "../../cluster/later.ts";
import { goneServers } from "../../cluster/left-out.ts";
import { machineCalled } from "../../cluster/targets.ts";
import { STEP_DUE } from "../../faults/deployments.ts";
import { injectFault } from "../../faults/fault-event.ts";
import { PRODUCTION_STOP, stopServer } from "../../faults/planned-stops.ts";
import { isAlive } from "../../kernel/inbox.ts";
import { crash, startLater } from "../../kernel/machines/process.ts";
import { on } from "../../kernel/run-state.ts";
import { failSimulator } from "../../kernel/simulator-error.ts";
import type { Machine, StoreMachine, World } from "../../kernel/world.ts";
import { Ctl, Refusal } from "./ctl.ts";
import { type StepOutcome, timeText } from "./downtime.ts";
import type { Meter } from "./meter.ts";
import { unsatisfiedRegions } from "./setup.ts";

type StepOf<Type> = Extract<Step, { readonly type: Type }>;

/** Schedules the steps. The result gains an entry when a step begins, which then changes. */
export function startSteps(
  world: World,
  deployment: Deployment,
  meter: Meter,
): readonly StepOutcome[] {
  const outcomes: StepOutcome[] = [];
  const ctl = new Ctl(world, meter.node);
  const perform = async (step: Step): Promise<void> => {
    const fromUs = world.timeUs;
    const [fromMs, text] = [(fromUs - world.trace.originUs) / 1000, step.text];
    const at = outcomes.push({ text, fromMs, lastsMs: undefined, state: "unfinished", detail: "" });
    const onEnd = meter.beginStep(text);
    const update = (change: Partial<StepOutcome>): void =>
      void (outcomes[at - 1] = { ...outcomes[at - 1]!, ...change });
    const end = (state: "done" | "refused", detail: string): void => {
      onEnd();
      update({ state, detail, lastsMs: (world.timeUs - fromUs) / 1000 });
      narrateNow(world, "phase", `the step "${text}" is ${state}${detail && `: ${detail}`}`);
    };
    // The step's own line comes first in the log.
    await ctl.sleep(0);
    const operator = new Operator(world, deployment, ctl, (detail) => update({ detail }));
    try {
      end("done", (await operator.perform(step)).join("; "));
    } catch (error) {
      if (error instanceof Refusal) end("refused", error.message);
      else failSimulator(world, error);
    }
  };
  on(world, STEP_DUE, (_, number) => {
    const step = deployment.steps[number - 1];
    if (step !== undefined) void perform(step);
    else narrateNow(world, "fault", `the scenario has no step ${number}`);
  });
  for (const [i, { atMs, text }] of deployment.steps.entries()) {
    const name = `fault/step ${i + 1}`;
    if (!isDrawn(world.decisions, name)) continue;
    const event = { type: "operator_step", step: i + 1, text } as const;
    later(world, atMs * 1000, "step", () => injectFault(world, name, event, 0));
  }
  return outcomes;
}

/**
 * Fails a run whose maintenance has not taken place, because its downtime then says nothing about
 * that maintenance. An unfinished step counts only if the run has had its whole duration.
 */
export function judgeSteps(
  world: World,
  outcomes: readonly StepOutcome[],
  { failedSteps = 0 }: Bounds,
  isWhole: boolean,
): void {
  if (outcomes.length === 0) return;
  const failed = outcomes.filter(
    ({ state }) => state === "refused" || (isWhole && state !== "done"),
  );
  const excess = failed[failedSteps];
  if (excess === undefined) return passed(world, checkName("failedSteps"));
  const { text, fromMs, state, detail } = excess;
  const remedy =
    state === "refused" ? "change the plan" : "change the plan or lengthen the duration";
  violated(
    world,
    checkName("failedSteps"),
    `the step "${text}" at ${timeText(fromMs)} is ${state}${detail && `: ${detail}`}; ${remedy}, or set bounds.failedSteps to ${failed.length}`,
    {},
  );
}

/** Performs one step. Its methods resolve to warnings, and reject with a `Refusal`. */
class Operator {
  readonly #world: World;
  readonly #deployment: Deployment;
  readonly #ctl: Ctl;
  /** Is told what the step waits for. */
  readonly #onWait: (text: string) => void;

  constructor(world: World, deployment: Deployment, ctl: Ctl, onWait: (text: string) => void) {
    this.#world = world;
    this.#deployment = deployment;
    this.#ctl = ctl;
    this.#onWait = onWait;
  }

  perform(step: Step): Promise<readonly string[]> {
    switch (step.type) {
      case "add-store":
        return this.#addStore(step);
      case "remove-store":
        return this.#removeStores(step);
      case "restart":
        return this.#restart(step, step.target);
      case "rolling-restart":
        return this.#restartAll(step);
      case "set-rules":
        return this.#setRules(step);
      default:
        return unreachable(step);
    }
  }

  async #addStore({ target }: StepOf<"add-store">): Promise<readonly string[]> {
    const world = this.#world;
    const machine = machineCalled(world, target)!;
    if (absences(world).get(machine) === "lost") throw new Refusal(`the host of ${target} is lost`);
    if (absences(world).get(machine) !== "spare") throw new Refusal(`${target} was added already`);
    absences(world).delete(machine);
    goneServers(world).delete(machine);
    machine.status = "down";
    startLater(world, machine, 0);
    await this.#serving([machine]);
    return [];
  }

  async #removeStores(step: StepOf<"remove-store">): Promise<readonly string[]> {
    const [world, ctl] = [this.#world, this.#ctl];
    const stores = this.#machinesAt(step.target).filter(
      (one): one is StoreMachine => one.kind === "store" && one.id !== 0,
    );
    if (stores.length === 0) throw new Refusal(`${step.target} is not in the cluster`);
    const { isLost } = step;
    const change = { type: "remove_stores", stores: stores.map(({ id }) => id), isLost } as const;
    const warnings = await ctl.approve(step, () => change, this.#onWait);
    for (const store of change.stores)
      await ctl.order({ type: "set_store_state", store, state: "offline", destroyed: isLost });
    await this.#untilLeader(({ catalog, leadership }) => {
      const leaving = stores.filter((store) => {
        if (catalog.stores.find(({ id }) => id === store.id)?.state !== StoreState.Tombstone)
          return true;
        crash(world, store, "process");
        retire(world, store, "removed");
        return false;
      });
      const left = leaving.map(
        ({ name, id }) =>
          `${name} has ${counted(loadOf(leadership!.registry, id).peers, "replica")} left`,
      );
      return left.join(", ") || undefined;
    });
    return warnings;
  }

  /** As `may-stop`, SIGTERM, a start and `serving`. */
  async #restart(
    step: StepOf<"restart" | "rolling-restart">,
    target: string,
  ): Promise<readonly string[]> {
    const world = this.#world;
    const machines = this.#machinesAt(target).filter((one) => !absences(world).has(one));
    if (machines.length === 0) throw new Refusal(`${target} is not in the cluster`);
    const stores = machines.flatMap((one) => (one.kind === "store" ? one.id : []));
    const members = machines.flatMap((one) =>
      one.kind === "placement" ? one.config.members.find(({ id }) => id === one.id)!.name : [],
    );
    const about = (text: string): string =>
      step.type === "restart" ? text : `${target} may not be stopped: ${text}`;
    await this.#ctl
      .approve(
        step,
        () => ({ type: "stop", stores, members }),
        (text) => this.#onWait(about(text)),
      )
      .catch((error: unknown) => {
        throw error instanceof Refusal ? new Refusal(about(error.message)) : error;
      });
    narrateNow(world, "phase", `the operator stops ${machines.map(({ name }) => name).join(", ")}`);
    const running = machines.filter(isAlive);
    const starts = new Map(running.map((one) => [one, one.starts]));
    for (const one of running) stopServer(world, one, step.downMs * 1000, PRODUCTION_STOP);
    await this.#serving(machines, starts);
    return [];
  }

  /** Restarts host after host, and leaves out those whose servers are all gone. */
  async #restartAll(step: StepOf<"rolling-restart">): Promise<readonly string[]> {
    const hosts = new Set(serversOf(this.#deployment).map(({ host }) => `host ${host}`));
    for (const host of hosts) {
      if (this.#machinesAt(host).some((one) => !absences(this.#world).has(one)))
        await this.#restart(step, host);
    }
    return [];
  }

  async #setRules(step: StepOf<"set-rules">): Promise<readonly string[]> {
    const edits = step.rules.flatMap(bundleEdits);
    const warnings = await this.#ctl.approve(
      step,
      ({ stores, rules: before }) => {
        const rules = editRules(before, edits);
        if (typeof rules === "string") throw new Refusal(rules);
        return { type: "set_rules", rules, stores };
      },
      this.#onWait,
    );
    await this.#ctl.order({ type: "change_policy", changes: [{ type: "edit_rules", edits }] });
    await this.#untilLeader(() => unsatisfiedRegions(this.#world, this.#ctl.leader!));
    return warnings;
  }

  #machinesAt(target: string): readonly Machine[] {
    return namesAt(this.#deployment, target).map((name) => machineCalled(this.#world, name)!);
  }

  #untilLeader(lack: (state: PlacementState) => string | undefined): Promise<void> {
    return this.#ctl.until(() => {
      const state = this.#ctl.leader?.state;
      return state === undefined ? "the placement driver has no leader" : lack(state);
    }, this.#onWait);
  }

  /** Waits until each server has joined, in a later process than the one that `starts` names. */
  #serving(machines: readonly Machine[], starts?: ReadonlyMap<Machine, number>): Promise<void> {
    const serves = (one: Machine): boolean =>
      one.status === "up" &&
      one.starts !== starts?.get(one) &&
      (one.kind === "store" ? isJoined(one.state!) : this.#ctl.leader !== undefined);
    return this.#ctl.until(() => {
      const late = machines.find((one) => !serves(one));
      return late && `${late.name} does not serve`;
    }, this.#onWait);
  }
}
