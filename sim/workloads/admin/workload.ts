/**
 * An administrator who gives one order at a time and checks its result. Acknowledged policy changes
 * survive failover, invalid commands change nothing, and a successful operator has done its job.
 */
import { finishedOperators, inspect } from "../../../engine/placement/admin/queries.ts";
import type { OperatorRequest } from "../../../engine/placement/admin-types.ts";
import type { CallContext } from "../../../engine/placement/answer.ts";
import { all, byId } from "../../../engine/placement/catalog/registry.ts";
import {
  lastOperator,
  runningOperator,
} from "../../../engine/placement/schedule/operators/controller.ts";
import type { OperatorPlan } from "../../../engine/placement/schedule/operators/operator.ts";
import type { AdminOrder, PlacementEffect } from "../../../engine/placement/types.ts";
import { StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { readClock } from "../../clock/clock.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { later } from "../../cluster/later.ts";
import type { PlacementMachine, World } from "../../kernel/world.ts";
import { below, between, chance, pick, type Random, sample } from "../../base/random.ts";
import { membersText } from "../../base/trace/region-text.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { problemsAtRest } from "./at-rest.ts";
import { drawBorder, drawRequest, isCarriedOut } from "./operators.ts";
import { drawChanges, INVALID_CHANGES, type PolicyValues, readPolicy } from "./policy.ts";
import { leaderOf, order, orderLeader } from "../../cluster/admin.ts";
import { leftOutOf } from "../../cluster/left-out.ts";
import { on } from "../../kernel/run-state.ts";
import { PLACEMENT_STEPPED } from "../../kernel/events.ts";
import { precondition } from "../../checkers/preconditions.ts";

const MAX_POSSIBLE = 64;

interface Command {
  readonly order: AdminOrder;
  /** Called after the step that acknowledges it, if the member still leads. */
  readonly accepted: (context: CallContext) => void;
}

interface Pending extends Command {
  readonly member: PlacementMachine;
  readonly incarnation: number;
  readonly ticket: number;
}

export class AdminWorkload {
  readonly #world: World;
  readonly #random: Random;
  #pending: Pending | undefined;
  /** Stores that have become tombstones: `remove_tombstones` deletes their policies. */
  readonly #tombstones = new Set<string>();
  /** What the policy may be. A change that was not acknowledged may have been applied. */
  #possible: readonly PolicyValues[] = [];
  /** Accepted operators by region. */
  readonly #operators = new Map<
    number,
    { readonly plan: OperatorPlan; readonly request: OperatorRequest }
  >();

  constructor(world: World) {
    this.#world = world;
    this.#random = seededDraws(world.decisions, "administrator");
    on(world, PLACEMENT_STEPPED, (_, { machine, effects }) => this.#afterStep(machine, effects));
    this.#act();
    changePriorities(world, seededDraws(world.decisions, "leader priorities"));
  }

  /** Call when scheduling has come to rest. */
  finish(): void {
    const world = this.#world;
    const context = this.#inspect(leaderOf(world));
    const isHealed = context !== undefined && leftOutOf(world).size === 0;
    precondition(world, "administration", "all servers are healed", isHealed);
    if (!isHealed) return;
    if (this.#possible.length > 0) this.#checkPolicy(context, this.#possible);
    const problems = [...problemsAtRest(world, context)];
    if (this.#isWaiting()) problems.push(`${this.#pending?.order.type} has no answer`);
    this.#check(problems.length === 0, problems.join("; "));
  }

  #act(): void {
    const world = this.#world;
    later(world, between(this.#random, 20_000, 300_000), "administrator", () => this.#act());
    const member = leaderOf(world);
    const context = this.#inspect(member);
    if (member === undefined || context === undefined || this.#isWaiting()) return;
    if (!world.stores.every((store) => context.catalog.stores.some(({ id }) => id === store.id)))
      return;
    const command = chance(this.#random, 600_000)
      ? this.#policyCommand(context)
      : this.#regionCommand(context);
    this.#pending = {
      ...command,
      member,
      incarnation: member.incarnation,
      ticket: member.nextTicket,
    };
    order(world, member, command.order);
  }

  #policyCommand(context: CallContext): Command {
    const random = this.#random;
    if (this.#possible.length === 0) this.#possible = [readPolicy(context)];
    const drawn = sample(random, drawChanges(this.#world, random, context), between(random, 1, 3));
    const changes = drawn.map(({ change }) => change);
    if (chance(random, 150_000)) {
      const invalid = pick(random, INVALID_CHANGES);
      return {
        order: { type: "change_policy", changes: [...changes, invalid] },
        accepted: () =>
          this.#check(false, `PD accepts the invalid change ${JSON.stringify(invalid)}`),
      };
    }
    const changed = this.#possible.map((old) =>
      drawn.reduce((values, { sets }) => ({ ...values, ...sets }), old),
    );
    // Each unacknowledged change doubles the possibilities. A command without effect settles them.
    if (changed.length >= MAX_POSSIBLE) {
      return {
        order: { type: "change_policy", changes: [{ type: "remove_tombstones" }] },
        accepted: (after) => this.#checkPolicy(after, this.#possible),
      };
    }
    this.#possible = [...this.#possible, ...changed];
    return {
      order: { type: "change_policy", changes },
      accepted: (after) => this.#checkPolicy(after, changed),
    };
  }

  #regionCommand(context: CallContext): Command {
    const random = this.#random;
    const known = [...all(context.leadership.registry)];
    const kind = below(random, 8);
    if (kind === 0 || known.length === 0) {
      const key = drawBorder(random);
      return {
        order: { type: "split_regions", keys: [key] },
        accepted: ({ leadership }) =>
          this.#check(
            [...all(leadership.registry)].some(({ region }) => region.startKey === key),
            "no region starts at the key of an acknowledged split",
          ),
      };
    }
    const info = pick(random, known);
    const region = info.region.id;
    if (kind === 1) {
      return {
        order: { type: "cancel_operator", region },
        accepted: ({ leadership }) =>
          this.#check(
            runningOperator(leadership, region)?.plan.kind !== "admin",
            `the cancelled operator of region ${region} still runs`,
          ),
      };
    }
    const request = drawRequest(this.#world, random, info);
    return {
      order: { type: "add_operator", region, request },
      accepted: ({ leadership }) => {
        const plan = runningOperator(leadership, region)?.plan;
        if (plan?.description === `admin-${request.type}`)
          this.#operators.set(region, { plan, request });
      },
    };
  }

  #afterStep(member: PlacementMachine, effects: readonly PlacementEffect[]): void {
    const context = this.#inspect(member);
    for (const { id, state } of member.state?.catalog.stores ?? [])
      if (state === StoreState.Tombstone) this.#tombstones.add(String(id));
    const pending = this.#isWaiting() ? this.#pending : undefined;
    for (const effect of effects) {
      if (effect.type !== "admin_done" || pending?.member !== member) continue;
      if (effect.ticket !== pending.ticket) continue;
      this.#pending = undefined;
      const text = `${describeOrder(pending.order)}: ${effect.ok ? "ok" : effect.message}`;
      narrateNow(this.#world, "client", `administrator: ${text}`);
      if (effect.ok && context !== undefined) pending.accepted(context);
    }
    if (context === undefined) return;
    for (const [region, { plan, request }] of this.#operators) {
      const operator = lastOperator(context.leadership, region);
      if (operator?.plan === plan && operator.status === "running") continue;
      this.#operators.delete(region);
      const ended = finishedOperators(context).find((one) => one.plan === plan);
      const info = byId(context.leadership.registry, region);
      if (ended?.status !== "success" || info === undefined) continue;
      this.#check(
        isCarriedOut(request, info),
        `${JSON.stringify(request)} succeeded, and region ${region} is on ${membersText(info.region)}`,
      );
    }
  }

  #checkPolicy(context: CallContext, expected: readonly PolicyValues[]): void {
    const found = readPolicy(context);
    const isRemoved = (name: string, value: PolicyValues[string]): boolean =>
      name === "evicted"
        ? found[name] === "" && this.#tombstones.has(String(value))
        : found[name] === undefined && this.#tombstones.has(name.split("/")[1] ?? "");
    const differences = expected.map((values) =>
      Object.entries(values).flatMap(([name, value]) =>
        found[name] === value || isRemoved(name, value)
          ? []
          : `${name} is "${found[name]}", not "${value}"`,
      ),
    );
    this.#check(
      differences.some(({ length }) => length === 0),
      `the policy is not as acknowledged: ${differences[0]?.join(", ")}`,
    );
    this.#possible = [found];
  }

  #isWaiting(): boolean {
    return (
      this.#pending !== undefined && this.#pending.member.incarnation === this.#pending.incarnation
    );
  }

  #inspect(member: PlacementMachine | undefined): CallContext | undefined {
    return member?.state && inspect(member.state, readClock(member.clock, this.#world.timeUs));
  }

  #check(holds: boolean, problem: string): void {
    if (holds) passed(this.#world, "administration");
    else violated(this.#world, "administration", problem, {});
  }
}

/** `checkers/leader-choice.ts` judges what follows. */
function changePriorities(world: World, random: Random): void {
  later(world, between(random, 1_000_000, 8_000_000), "administrator", () => {
    const [member, priority] = [pick(random, world.members).id, between(random, 0, 4) - 1];
    const change = { type: "set_leader_priority", member, priority } as const;
    orderLeader(world, { type: "change_policy", changes: [change] });
    changePriorities(world, random);
  });
}

function describeOrder(what: AdminOrder): string {
  if (what.type === "change_policy") return what.changes.map(({ type }) => type).join(", ");
  return what.type === "add_operator" ? `${what.request.type} in region ${what.region}` : what.type;
}
