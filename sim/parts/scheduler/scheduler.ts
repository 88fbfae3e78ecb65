/**
 * PD's scheduler, with hundreds of regions on models of stores (docs/design/simulator.md#parts).
 */
import { loadOf } from "../../../engine/placement/catalog/registry.ts";
import { isServing, type PlacementConfig } from "../../../engine/placement/index.ts";
import { seededDraws, seededLater } from "../../base/decisions/decisions.ts";
import { below, pick, pickWeighted, type Random, sample } from "../../base/random.ts";
import { LOAD_SPLITS } from "../../checkers/load-splits.ts";
import { verify } from "../../checkers/published-step.ts";
import { placementProblem } from "../../checkers/resources/placement-accounting.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { later } from "../../cluster/later.ts";
import { runUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";
import { type PartRun, partSetting, type Step } from "../part.ts";
import { Member, type Sample } from "./member.ts";
import { evidenceProblem, offerProblem, ranksProblem, surplusProblem } from "./reports.ts";
import { checkOf, restProblem } from "./rest.ts";
import { keyAt, KEYS, ROUND_MS, Stores } from "./stores.ts";

/** What a scenario does to the cluster. */
export interface SchedulerEvents {
  readonly config: (random: Random) => Partial<PlacementConfig>;
  /** By kind: a weight, and what returns the text of the step. */
  readonly actions: Readonly<Record<string, readonly [number, Action]>>;
  /** Ends the faults under which the goals of scheduling cannot be met. */
  readonly heal: Action;
  /** Valid requests and orders that no action sends. They are only tried on a copy. */
  readonly samples: readonly Sample[];
}

export type Action = (random: Random, stores: Stores, member: Member) => string;

export const ZONES: readonly string[] = ["a", "b", "c"];
/** Longer than any pause of a scheduler. */
const QUIET_US = 15_000_000;
const WITHIN_US = 600_000_000;
/** The longest extension of that time, for each region. */
const EXTENSION_US = 6_000_000;

/**
 * Returns whether balancing is late after `us`, given the sizes of the stores. Store limits pace
 * the moves, so the time is extended while a store gets smaller than ever, up to a bound.
 */
export function balanceDeadline(
  regions: number,
): (us: number, sizes: ReadonlyMap<number, number>) => boolean {
  const smallest = new Map<number, number>();
  let deadlineUs = WITHIN_US;
  return (us, sizes) => {
    for (const [id, size] of sizes) {
      if (size >= (smallest.get(id) ?? Infinity)) continue;
      smallest.set(id, size);
      deadlineUs = Math.max(deadlineUs, us + 4 * QUIET_US);
    }
    return us > Math.min(deadlineUs, WITHIN_US + regions * EXTENSION_US);
  };
}

export function schedulerPart(world: World, events: SchedulerEvents): PartRun {
  const { config, actions, heal, samples } = events;
  const first = seededDraws(world.decisions, "scheduler");
  const member = new Member(world, config(first));
  const stores = new Stores(member);
  const count = partSetting(world, "regions", 100, [10, 30, 250]);
  const reports = seededLater(world.decisions, "rare reports");
  const stops = seededLater(world.decisions, "planned stops");
  const round = (): void => {
    // A tick runs one scheduler, and PD expects five in a round.
    for (const _ of [1, 2]) member.step({ type: "tick" });
    member.sync();
    if (isServing(member.state) && stores.all.length === 0) {
      create(stores, count, first);
      member.trySamples(samples);
      verify(member, "convergence", surplusProblem(member, stores));
    }
    if (isServing(member.state)) stores.round();
    member.sync();
    if (isServing(member.state) && reports() < 0.03) {
      verify(member, LOAD_SPLITS, offerProblem(member, reports));
      verify(member, "disaster recovery", evidenceProblem(member, reports));
    }
    if (isServing(member.state) && stops() < 0.03)
      verify(member, "leader transfers", ranksProblem(member, stops));
    later(world, ROUND_MS * 1000, "round", round);
  };
  round();
  const weighted = Object.entries(actions).map(
    ([kind, [weight, act]]) =>
      [weight * partSetting(world, kind, 1, [0, 4]), { kind, act }] as const,
  );
  const wait = { kind: "wait", act: (): string => "" };
  const step = (random: Random): Step => {
    stores.random.reseed(random.int32(), 0);
    const { kind, act } = isServing(member.state)
      ? pickWeighted(random, [[1, wait], ...weighted])
      : wait;
    if (below(random, 4) === 0)
      verify(member, "accounting", placementProblem(member.state, undefined));
    return [kind, `${act(random, stores, member)} (${stores.regions.size} regions)`];
  };
  const finish = async (): Promise<void> => {
    const [startUs, isLate] = [world.timeUs, balanceDeadline(stores.regions.size)];
    await runUntil(world, world.timeUs + 5_000_000);
    if (world.checks.violation === undefined) heal(first, stores, member);
    while (world.checks.violation === undefined) {
      const sinceMs = member.now.monotonicMs;
      await runUntil(world, world.timeUs + QUIET_US);
      const problem = restProblem(member, stores, sinceMs);
      if (problem === undefined) return passed(world, "balance");
      const { registry } = member.state.leadership!;
      const sizes = new Map(stores.all.map(({ id }) => [id, loadOf(registry, id).size]));
      const us = world.timeUs - startUs;
      if (isLate(us, sizes))
        violated(world, checkOf(problem), `after ${us / 1e6} s, ${problem}`, {});
    }
  };
  return { steps: 40, meanGapUs: 1_000_000, step, finish };
}

/** Regions start with a replica in each zone. */
function create(stores: Stores, count: number, random: Random): void {
  for (const zone of [...ZONES, ...sample(random, ZONES, below(random, 4))])
    stores.addHost(zone, 2 ** 40);
  for (let i = 0; i < count; i++) {
    const [startKey, endKey] = [i, i + 1].map((n) => keyAt(Math.floor((n * KEYS) / count)));
    const spread = ZONES.map((zone) =>
      pick(
        random,
        stores.all.filter((one) => one.zone === zone),
      ),
    );
    const peers = spread.map(({ id }) => ({ storeId: id }));
    const fields = {
      startKey: startKey!,
      endKey: endKey!,
      regionEpoch: { version: 2, confVer: 1 },
    };
    stores.addRegion(
      fields,
      peers,
      pick(random, spread).id,
      pick(random, [1, 15, 40, 60, 90, 130]),
    );
  }
}
