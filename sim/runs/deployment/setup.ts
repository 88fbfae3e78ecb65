/** Brings a new cluster into the state of one that has been in use: split, placed and balanced. */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { scan } from "../../../engine/placement/catalog/registry.ts";
import { bundleEdits, type RuleSet } from "../../../engine/placement/policy/rules.ts";
import type { PolicyChange } from "../../../engine/placement/policy/policy.ts";
import { inspect } from "../../../engine/placement/admin/queries.ts";
import { isReplicated } from "../../../engine/placement/admin/region-queries.ts";
import { isJoined } from "../../../engine/store/query.ts";
import { counted } from "../../base/labels.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { violated } from "../../checkers/verdict.ts";
import { readClock } from "../../clock/clock.ts";
import { absences, type Deployment } from "../../cluster/deployment.ts";
import { isOver, pollUntil, runUntil } from "../../kernel/loop.ts";
import type { PlacementMachine, World } from "../../kernel/world.ts";
import { electionUs } from "../recovery-time/elections.ts";
import { newestLeader, rulesOf, settled } from "../recovery-time/operator-probes.ts";
import { Ctl, Refusal } from "./ctl.ts";
import { currentRegions } from "./groups.ts";
import { skip } from "./quiet-time.ts";

const POLL_US = 100_000;
/** The limit of each stage of the setup. */
const STAGE_US = 600_000_000;
/**
 * The setup ends at a multiple of this time. The times in a schedule are absolute, so the end must
 * seldom move when shrinking changes the delays of messages.
 */
const GRAIN_US = 10_000_000;
/** The printable ASCII characters, over which the borders of the regions are spread. */
const [FIRST_CHARACTER, CHARACTERS] = [0x21, 94];

/**
 * Resolves to the rules in force, or to undefined if the run has failed. `scheduledUs` returns when
 * PD last ran an operator. PD is at rest once every store has reported since then.
 */
export async function setUp(
  world: World,
  deployment: Deployment,
  scheduledUs: () => number,
  maySkip: boolean,
): Promise<RuleSet | undefined> {
  const ctl = new Ctl(world, world.network.size - 1);
  const stage = async (goal: string, isDone: () => boolean): Promise<void> => {
    await pollUntil(world, isDone, POLL_US, STAGE_US);
    if (!isOver(world) && !isDone())
      violated(world, "convergence", `the setup has waited 10 minutes until ${goal}`, {});
  };
  const order = async (...what: Parameters<Ctl["order"]>): Promise<void> => {
    const sending = ctl.order(...what).catch((error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
      violated(world, "workload", `PD refuses the setup: ${error.message}`, {});
    });
    await settled(world, sending);
  };
  const rest = async (): Promise<void> => {
    const fromUs = world.timeUs;
    const restUs = deployment.store.storeHeartbeatMs * 1000 + electionUs(world);
    const isAtRest = (): boolean => world.timeUs - Math.max(fromUs, scheduledUs()) >= restUs;
    await pollUntil(world, isAtRest, POLL_US, STAGE_US);
  };
  const stores = world.stores.filter((store) => !absences(world).has(store));
  await stage(
    "all stores have joined",
    () => ctl.leader !== undefined && stores.every(({ state }) => state && isJoined(state)),
  );
  await order({ type: "change_policy", changes: changesOf(deployment) });
  // Splitting a region that has one replica would cost snapshots for each new region.
  await rest();
  if (deployment.regions > 1) {
    const keys = bordersOf(deployment.regions);
    const isSplit = (): boolean => {
      const starts = new Set(currentRegions(world).map(({ startKey }) => startKey));
      return keys.every((key) => starts.has(key));
    };
    ctl.post({ type: "split_regions", keys });
    await stage("the regions are split", isSplit);
    await rest();
    ctl.post({ type: "scatter_regions", regions: { start: EMPTY_KEY, end: EMPTY_KEY }, group: "" });
    await rest();
  }
  const priorities = deployment.members.map(({ leaderPriority = 0 }) => leaderPriority);
  await stage(
    "a member of the highest priority leads PD",
    () => priorities[(ctl.leader?.id ?? 0) - 1] === Math.max(...priorities),
  );
  const endUs = Math.ceil(world.timeUs / GRAIN_US) * GRAIN_US;
  if (maySkip && !isOver(world)) skip(world, endUs - world.timeUs);
  else if (!isOver(world)) await runUntil(world, endUs);
  await stage("PD has a leader", () => ctl.leader !== undefined);
  if (isOver(world)) return undefined;
  const leader = newestLeader(world)!;
  const regions = counted(currentRegions(world).length, "region");
  const placed = unsatisfiedRegions(world, leader) ?? "all satisfy the rules";
  narrateNow(world, "phase", `the cluster has ${regions}; ${placed}; ${leader.name} leads PD`);
  return rulesOf(leader.state!);
}

/** Says how many regions do not satisfy the rules, as PD's leader sees them, if there are any. */
export function unsatisfiedRegions(world: World, leader: PlacementMachine): string | undefined {
  const context = inspect(leader.state!, readClock(leader.clock, world.timeUs));
  if (context === undefined) return "the placement driver has no leader";
  const regions = scan(context.leadership.registry, EMPTY_KEY, EMPTY_KEY, Infinity);
  const { length } = regions.filter((info) => !isReplicated(context, info));
  return length === 0
    ? undefined
    : `${length} of ${regions.length} regions do not satisfy the rules`;
}

/** The regions stand for full ones, which PD would not merge. */
function changesOf({ rules, members }: Deployment): readonly PolicyChange[] {
  const labels = [{ key: "merge_option", value: "deny", ttlMs: 0, startMs: 0 }];
  const ranges = [{ startKey: EMPTY_KEY, endKey: EMPTY_KEY }];
  const edits = rules.flatMap(bundleEdits);
  return [
    { type: "edit_label_rules", set: [{ id: "simulated", index: 0, labels, ranges }], remove: [] },
    ...members.flatMap(({ leaderPriority: priority }, i) =>
      priority === undefined
        ? []
        : ({ type: "set_leader_priority", member: i + 1, priority } as const),
    ),
    ...(edits.length === 0 ? [] : [{ type: "edit_rules", edits } as const]),
  ];
}

const bordersOf = (regions: number): readonly Key[] =>
  Array.from({ length: regions - 1 }, (_, i) => {
    const place = Math.floor(((i + 1) * CHARACTERS ** 2) / regions);
    const digits = [Math.floor(place / CHARACTERS), place % CHARACTERS];
    return encodeMemcomparable(
      String.fromCharCode(...digits.map((digit) => FIRST_CHARACTER + digit)) as Key,
    );
  });
