/**
 * Measures the downtime of a deployment, and judges it by the scenario's bounds. The prober times
 * calls, and the health of the groups gives the periods without redundancy or a quorum. Both look
 * again whenever a fault begins or ends, a server starts or stops, or a group changes.
 */
import type { RuleSet } from "../../../engine/placement/policy/rules.ts";
import { counted } from "../../base/labels.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { type Bounds, TIME_BOUNDS } from "../../cluster/deployment.ts";
import { FAULT_INJECTED, FOREVER_US } from "../../faults/definition.ts";
import { EVENT_HANDLED, PLACEMENT_STEPPED, REPLICA_CHANGED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { rulesOf } from "../recovery-time/operator-probes.ts";
import {
  type Downtime,
  FIGURE_NAMES,
  lengthMs,
  lengthText,
  type Period,
  periodText,
  timeText,
} from "./downtime.ts";
import { currentRegions, type GroupHealth, healthOfGroups } from "./groups.ts";
import { Pacer } from "./pacer.ts";
import { Prober, type Wait } from "./prober.ts";

/** A fault or a step. Mutable: the end of a step is set when it is known. */
export interface Cause {
  readonly text: string;
  readonly fromUs: number;
  toUs: number;
}

/** Mutable: the time for which some groups were impaired, over one period or several. */
interface Impairment {
  readonly fromUs: number;
  readonly cause: string;
  subject: string;
  lastsUs: number;
  /** The groups that were impaired at the last look. */
  groups: readonly GroupHealth[];
}

const NO_CAUSES: readonly string[] = ["operator_step", "pause_client", "crash_client"];
const NAMED_CAUSES = 3;
const NAMED_REGIONS = 4;

export class Meter {
  readonly causes: Cause[] = [];
  readonly startUs: number;
  readonly #world: World;
  readonly #bounds: Bounds;
  readonly #prober: Prober;
  readonly #longest: { write?: Period; read?: Period } = {};
  readonly #reduced: { regions?: Impairment; placement?: Impairment } = {};
  readonly #quorums: Impairment[] = [];
  #rules: RuleSet;
  #lookedUs: number;
  #disturbedUs: number;
  /** Set if the duration has ended while nothing was in effect but faults that last forever. */
  #isLasting = false;

  /** `rules` are those in force now. */
  constructor(world: World, bounds: Bounds, rules: RuleSet) {
    this.#world = world;
    this.#bounds = bounds;
    this.#rules = rules;
    this.startUs = this.#lookedUs = this.#disturbedUs = world.timeUs;
    this.#prober = new Prober(world, (wait) => this.#noteWait(wait));
    this.#watch(new Pacer(world, () => this.look()));
  }

  /** The node from which the cluster is observed. */
  get node(): number {
    return this.#prober.node;
  }

  /** Whether a group lacks a quorum that no end of a fault can give back. */
  get isLostForGood(): boolean {
    return this.#quorums.some(({ groups }) => groups.some((one) => one.isLostForGood));
  }

  /**
   * When the cluster was last disturbed, or a probe began that still waits. While all groups have a
   * quorum, a wait may end by any timer, so that a skip would lengthen it.
   */
  get activeUs(): number {
    if (this.isWaiting && this.#quorums.every(({ groups }) => groups.length === 0))
      return this.#world.timeUs;
    return Math.max(this.#disturbedUs, ...[...this.#prober.waiting].map(({ fromUs }) => fromUs));
  }

  get isWaiting(): boolean {
    return this.#prober.waiting.size > 0;
  }

  get figures(): Omit<Downtime, "steps"> {
    const { regions, placement } = this.#reduced;
    return {
      startMs: this.startUs / 1000,
      writesUnavailable: this.#unavailable("write"),
      readsUnavailable: this.#unavailable("read"),
      redundancyReduced: regions && this.#periodOf(regions),
      placementReduced: placement && this.#periodOf(placement),
      lostQuorums: this.#quorums.map((one) => this.#periodOf(one)),
    };
  }

  /** Accounts for the time since the last look, and notes which groups are impaired now. */
  look(): void {
    const world = this.#world;
    const reduced = this.#reduced;
    const impairments = [...Object.values(reduced), ...this.#quorums];
    const open = impairments.filter(({ groups }) => groups.length > 0);
    for (const one of open) one.lastsUs += world.timeUs - this.#lookedUs;
    this.#lookedUs = world.timeUs;
    const regions = currentRegions(world);
    this.#prober.follow(regions);
    const health = healthOfGroups(world, regions, this.#rules, this.node);
    for (const name of ["regions", "placement"] as const) {
      const groups = health.filter(
        ({ group, working, wanted }) =>
          (group === 0) === (name === "placement") && working < wanted,
      );
      if (groups.length > 0) reduced[name] ??= this.#impairment(groups);
      if (reduced[name] !== undefined) reduced[name].groups = groups;
    }
    const lacking = new Map(health.flatMap((one) => (one.hasQuorum ? [] : [[one.group, one]])));
    for (const loss of this.#quorums) {
      loss.groups = loss.groups.flatMap(({ group }) => lacking.get(group) ?? []);
      for (const { group } of loss.groups) lacking.delete(group);
    }
    if (lacking.size > 0) this.#quorums.push(this.#impairment([...lacking.values()]));
    if (this.isLostForGood || open.some(({ groups }) => groups.length === 0)) this.judge(false);
  }

  /**
   * Takes the last look. The recovery mends even a partition that lasts forever, so a quorum that
   * only such faults keep away is counted as lost for good. `isWhole` is false if a schedule has
   * shortened the duration.
   */
  end(isWhole: boolean): void {
    this.look();
    const { timeUs } = this.#world;
    const active = this.causes.filter(({ toUs }) => toUs >= timeUs);
    if (active.some(({ fromUs, toUs }) => toUs - fromUs !== FOREVER_US)) return;
    this.#isLasting = isWhole;
    if (active.length === 0) return;
    for (const one of [...Object.values(this.#reduced), ...this.#quorums])
      one.groups = one.groups.map((group) => ({ ...group, isLostForGood: !group.hasQuorum }));
  }

  /**
   * Fails the run if a figure exceeds its bound, or a quorum is lost for good. Unless `isFinal`, a
   * period that can still end is left to do so, and the failure then has its whole length.
   */
  judge(isFinal: boolean): void {
    const world = this.#world;
    const { figures } = this;
    const isKnown = (one: Period): boolean => isFinal || !one.isOpen || one.isForGood === true;
    for (const name of TIME_BOUNDS) {
      const [boundMs, period] = [this.#bounds[name], figures[name]];
      if (boundMs === undefined || (period !== undefined && !isKnown(period))) continue;
      const isExceeded = lengthMs(period) > boundMs;
      const isUndecided = name === "redundancyReduced" && this.#isLasting && period?.isOpen;
      if (period === undefined || !(isExceeded || isUndecided)) passed(world, checkName(name));
      else {
        const figure = `${FIGURE_NAMES[name]}: ${lengthText(period)}, and the bound is ${timeText(boundMs)}`;
        const remedy = isExceeded ? "" : ", so the duration is too short to judge it";
        violated(world, checkName(name), `${figure}${remedy}; ${periodText(period)}`, {});
      }
    }
    const lost = figures.lostQuorums.find(({ isForGood }) => isForGood);
    if (lost !== undefined) {
      const text = `a quorum is lost for good, ${periodText(lost)}`;
      return violated(world, checkName("lostQuorums"), text, {});
    }
    const { lostQuorums: most } = this.#bounds;
    if (most === undefined) return;
    const excess = figures.lostQuorums[most];
    if (excess === undefined) passed(world, checkName("lostQuorums"));
    else if (isKnown(excess)) {
      const text = `lost quorum number ${most + 1}: ${lengthText(excess)}, ${periodText(excess)}`;
      violated(world, checkName("lostQuorums"), text, {});
    }
  }

  #watch(pacer: Pacer): void {
    const world = this.#world;
    const disturb = (group?: number): void => {
      this.#disturbedUs = world.timeUs;
      pacer.disturb();
      this.#prober.disturb(group);
    };
    on(world, FAULT_INJECTED, (_, type, text, lastsUs) => {
      // The operator adds its steps, because it knows when they end. No probe waits for a client.
      if (!NO_CAUSES.includes(type))
        this.causes.push({ text, fromUs: world.timeUs, toUs: world.timeUs + lastsUs });
      disturb();
    });
    const statuses = world.servers.map(({ status }) => status);
    on(world, EVENT_HANDLED, (_, event) => {
      // A server that stops by itself does so in its turn, or when its disk answers.
      if (event.type === "message" || event.type === "tick") return;
      let hasChanged = event.type === "action" && event.name.startsWith("end of ");
      for (const { node, status } of world.servers) {
        hasChanged ||= statuses[node] !== status;
        statuses[node] = status;
      }
      if (hasChanged) disturb();
    });
    on(world, REPLICA_CHANGED, (_world, _machine, before, { region, raft }) => {
      const leads = raft.role === "leader";
      if (before === undefined) return;
      if (before.region !== region) pacer.disturb();
      if (leads !== (before.raft.role === "leader") || (leads && before.region !== region))
        disturb(region.id);
    });
    on(world, PLACEMENT_STEPPED, (_, { before, after }) => {
      if (before.raft.role !== after.raft.role) disturb(0);
      if (after.raft.role !== "leader" || before.catalog.policy === after.catalog.policy) return;
      this.#rules = rulesOf(after) ?? this.#rules;
      pacer.disturb();
    });
  }

  #noteWait(wait: Wait): void {
    const lastsMs = (this.#world.timeUs - wait.fromUs) / 1000;
    let isLonger = false;
    for (const kind of ["write", "read"] as const) {
      if (!affects(wait, kind) || lastsMs <= (this.#longest[kind]?.lastsMs ?? 0)) continue;
      this.#longest[kind] = this.#periodOfWait(wait);
      isLonger = true;
    }
    if (isLonger) this.judge(false);
  }

  /** The longest wait so far, which may be one that goes on. */
  #unavailable(kind: "write" | "read"): Period | undefined {
    const lost = this.#quorums.find(({ groups }) => groups.some((one) => one.isLostForGood));
    if (lost !== undefined) return this.#periodOf(lost);
    const oldest = this.#prober.waiting.values().find((wait) => affects(wait, kind));
    const open = oldest && ({ ...this.#periodOfWait(oldest), isOpen: true } as const);
    return lengthMs(open) > lengthMs(this.#longest[kind]) ? open : this.#longest[kind];
  }

  #periodOfWait({ group, fromUs }: Wait): Period {
    return {
      fromMs: (fromUs - this.startUs) / 1000,
      lastsMs: (this.#world.timeUs - fromUs) / 1000,
      subject: group === 0 ? "timestamps, which every transaction needs" : `region ${group}`,
      cause: this.#causeSince(fromUs),
    };
  }

  #periodOf({ fromUs, lastsUs, groups, subject, cause }: Impairment): Period {
    const isOpen = groups.length > 0;
    return {
      fromMs: (fromUs - this.startUs) / 1000,
      lastsMs: (lastsUs + (isOpen ? Math.max(0, this.#endUs - this.#lookedUs) : 0)) / 1000,
      ...(isOpen && { isOpen }),
      ...(groups.some((one) => one.isLostForGood) && { isForGood: true }),
      subject,
      cause,
    };
  }

  /** The health of the groups is not followed beyond the last look of the safety phase. */
  get #endUs(): number {
    return this.#world.phase === "safety" ? this.#world.timeUs : this.#lookedUs;
  }

  #impairment(groups: readonly GroupHealth[]): Impairment {
    const { timeUs } = this.#world;
    const impaired = groups.flatMap(({ servers }) => servers);
    const [subject, cause] = [groupsText(groups), this.#causeSince(timeUs, impaired)];
    return { fromUs: timeUs, cause, subject, lastsUs: 0, groups };
  }

  /**
   * The faults and steps that were in effect at some time since `fromUs`. Of many, it names those
   * that mention one of `servers`, and otherwise the first.
   */
  #causeSince(fromUs: number, servers: readonly string[] = []): string {
    const active = this.causes.filter(({ toUs }) => toUs >= fromUs).map(({ text }) => text);
    const mentions = (text: string): number =>
      Number(text.match(/\b(store|pd) \d+/g)?.some((name) => servers.includes(name)) === true);
    const chosen = active.toSorted((a, b) => mentions(b) - mentions(a)).slice(0, NAMED_CAUSES);
    const more = active.length - chosen.length;
    const named = (more > 0 ? chosen : active).join(", and ");
    return more > 0 ? `${named}, and ${more} more` : named || "no fault or step was in effect";
  }
}

const affects = ({ kind }: Wait, what: "write" | "read"): boolean =>
  kind === what || kind === "timestamp";

/** As in `PD and regions 4, 9 with 1 of 3 voters (store 1 is down, store 2 is down)`. */
function groupsText(groups: readonly GroupHealth[]): string {
  const regions = groups.flatMap(({ group }) => (group === 0 ? [] : group)).sort((a, b) => a - b);
  const ids = `region${regions.length === 1 ? "" : "s"} ${regions.join(", ")}`;
  const names = [
    ...(regions.length < groups.length ? ["PD"] : []),
    ...(regions.length === 0
      ? []
      : [regions.length > NAMED_REGIONS ? counted(regions.length, "region") : ids]),
  ];
  const { working, wanted } = groups.reduce((a, b) => (b.working < a.working ? b : a));
  const problems = [...new Set(groups.flatMap((one) => one.problems))].sort().join(", ");
  return `${names.join(" and ")} with ${working} of ${wanted} voters${problems && ` (${problems})`}`;
}
