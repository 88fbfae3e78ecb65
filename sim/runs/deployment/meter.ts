/**
 * Measures the downtime of a deployment, and judges it by the scenario's bounds. The probers time
 * calls, and the health of the groups gives the periods without redundancy or a quorum. Both look
 * again whenever a fault begins or ends, a server starts or stops, or a group changes.
 */
import type { RuleSet } from "../../../engine/placement/policy/rules.ts";
import { counted } from "../../base/labels.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import {
  type Deployment,
  proberNames,
  TIME_BOUNDS,
  type TimeBound,
} from "../../cluster/deployment.ts";
import { FAULT_INJECTED } from "../../faults/definition.ts";
import { EVENT_HANDLED, PLACEMENT_STEPPED, REPLICA_CHANGED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { rulesOf } from "../recovery-time/operator-probes.ts";
import { Causes } from "./causes.ts";
import {
  type CallKind,
  type Downtime,
  FIGURE_NAMES,
  lengthMs,
  lengthText,
  type Period,
  periodText,
  timeText,
  type Verdict,
} from "./downtime.ts";
import { currentRegions, type GroupHealth, healthOfGroups } from "./groups.ts";
import { Pacer } from "./pacer.ts";
import { verdictOf } from "./verdict.ts";
import { ZoneMeter } from "./zone-meter.ts";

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
const NAMED_REGIONS = 4;
/** A wait is an outage if it is longer than this and four of the longest round trips. */
const OUTAGE_MS = 500;

export class Meter {
  readonly causes: Causes;
  /**
   * When a fault or step last began or ended, a server started or stopped, or PD's leader changed.
   */
  upsetUs: number = -Infinity;
  /** The same, or when a region last changed. */
  disturbedUs: number;
  readonly #world: World;
  readonly #deployment: Deployment;
  readonly #zones: readonly ZoneMeter[];
  readonly #pacer: Pacer;
  readonly #reduced: { regions?: Impairment; placement?: Impairment } = {};
  readonly #quorums: Impairment[] = [];
  readonly #verdicts: { readonly start: Verdict; end?: Verdict };
  #rules: RuleSet;
  #health: readonly GroupHealth[] = [];
  #lookedUs: number;
  /** Set if the faults have ended while nothing was in effect but those that last forever. */
  #isLasting = false;

  /** `rules` are those in force now. */
  constructor(world: World, deployment: Deployment, rules: RuleSet) {
    this.#world = world;
    this.#deployment = deployment;
    this.#rules = rules;
    this.#lookedUs = this.disturbedUs = world.timeUs;
    this.causes = new Causes(world);
    this.#verdicts = { start: verdictOf(world, deployment, rules, []) };
    const { clientZones, roundTripsMs } = deployment;
    this.#zones = proberNames(deployment).map(
      (name, i) =>
        new ZoneMeter(world, {
          name,
          zone: clientZones[i],
          isOneOfMany: clientZones.length > 1,
          outageUs: 1000 * (OUTAGE_MS + 4 * Math.max(0, ...roundTripsMs.values())),
          causes: this.causes,
          onLongest: () => this.judge(false),
        }),
    );
    this.#pacer = new Pacer(world, () => this.look());
    this.#watch();
  }

  /** The operator works in the first zone with clients. */
  get node(): number {
    return this.#zones[0]!.prober.node;
  }

  /** Whether a group lacks a quorum that no end of a fault can give back. */
  get isLostForGood(): boolean {
    return this.#lostForGood !== undefined;
  }

  get lacksQuorum(): boolean {
    return this.#quorums.some(({ groups }) => groups.length > 0);
  }

  /** When each probe began that still waits. */
  get waitsSinceUs(): readonly number[] {
    return this.#zones.flatMap(({ prober }) => [...prober.waiting].map(({ fromUs }) => fromUs));
  }

  get figures(): Omit<Downtime, "steps" | "skipped"> {
    const { placement } = this.#reduced;
    const lost = this.#lostForGood;
    return {
      startMs: this.#world.trace.originUs / 1000,
      ...this.#bounded,
      placementReduced: placement && this.#periodOf(placement),
      clients: this.#zones.map((zone) => ({
        ...zone.figures(this.#endUs),
        ...(lost && { writesUnavailable: lost, readsUnavailable: lost }),
      })),
      verdicts: this.#verdicts,
    };
  }

  /** Returns what to call when the step ends. */
  beginStep(text: string): () => void {
    const end = this.causes.addStep(text);
    this.#forgetGap();
    return () => {
      end();
      this.#disturb(0);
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
    for (const { prober } of this.#zones) prober.follow(regions);
    const clients = this.#zones.map(({ prober }) => prober.node);
    const health = (this.#health = healthOfGroups(world, regions, this.#rules, clients));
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
   * only such faults keep away is counted as lost for good. So is a call that has waited since
   * `overdueUs`, which is undefined if a schedule has ended the faults early.
   */
  end(overdueUs: number | undefined): void {
    this.look();
    const { hasPermanent, hasOpenStep, temporaryUntilUs } = this.causes;
    const isSettled = this.#world.timeUs >= temporaryUntilUs;
    const health = hasPermanent && isSettled ? this.#health : [];
    this.#verdicts.end = verdictOf(this.#world, this.#deployment, this.#rules, health);
    if (overdueUs !== undefined)
      for (const zone of this.#zones) zone.noteCutShort(overdueUs, hasPermanent);
    if (hasOpenStep || !isSettled) return;
    this.#isLasting = overdueUs !== undefined;
    if (!hasPermanent) return;
    for (const one of [...Object.values(this.#reduced), ...this.#quorums])
      one.groups = one.groups.map((group) => ({ ...group, isLostForGood: !group.hasQuorum }));
  }

  /**
   * Fails the run if a figure exceeds its bound, or a quorum is lost for good. Unless `isFinal`, a
   * period that can still end is left to do so, and the failure then has its whole length.
   */
  judge(isFinal: boolean): void {
    const world = this.#world;
    const [figures, { bounds }] = [this.#bounded, this.#deployment];
    const isKnown = (one: Period): boolean => isFinal || !one.isOpen || one.isForGood === true;
    for (const name of TIME_BOUNDS) {
      const [boundMs, period] = [bounds[name], figures[name]];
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
    const { lostQuorums: most } = bounds;
    if (most === undefined) return;
    const excess = figures.lostQuorums[most];
    if (excess === undefined) passed(world, checkName("lostQuorums"));
    else if (isKnown(excess)) {
      const text = `lost quorum number ${most + 1}: ${lengthText(excess)}, ${periodText(excess)}`;
      violated(world, checkName("lostQuorums"), text, {});
    }
  }

  /** The time between two faults or steps has turned out not to be after them. */
  #forgetGap(): void {
    for (const { prober } of this.#zones)
      for (const latencies of Object.values(prober.latencies)) latencies.forget("after");
  }

  /** 0 stands for PD, and so for all groups. */
  #disturb(group: number): void {
    this.disturbedUs = this.#world.timeUs;
    if (group === 0) this.upsetUs = this.disturbedUs;
    this.#pacer.disturb();
    for (const { prober } of this.#zones) prober.disturb(group);
  }

  #watch(): void {
    const [world, pacer] = [this.#world, this.#pacer];
    const disturb = (group: number = 0): void => this.#disturb(group);
    on(world, FAULT_INJECTED, (_, type, text, lastsUs) => {
      // The operator adds its steps, because it knows when they end. No probe waits for a client.
      if (!NO_CAUSES.includes(type)) {
        this.causes.addFault(text, lastsUs);
        this.#forgetGap();
      }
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

  get #bounded(): Pick<Downtime, TimeBound | "lostQuorums"> {
    const { regions } = this.#reduced;
    const longest = (kind: CallKind): Period | undefined =>
      this.#lostForGood ??
      this.#zones
        .map((zone) => zone.unavailable(kind))
        .reduce((a, b) => (lengthMs(b) > lengthMs(a) ? b : a));
    return {
      writesUnavailable: longest("commit"),
      readsUnavailable: longest("read"),
      redundancyReduced: regions && this.#periodOf(regions),
      lostQuorums: this.#quorums.map((one) => this.#periodOf(one)),
    };
  }

  get #lostForGood(): Period | undefined {
    const lost = this.#quorums.find(({ groups }) => groups.some((one) => one.isLostForGood));
    return lost && this.#periodOf(lost);
  }

  #periodOf({ fromUs, lastsUs, groups, subject, cause }: Impairment): Period {
    const isOpen = groups.length > 0;
    return {
      fromMs: (fromUs - this.#world.trace.originUs) / 1000,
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
    const [subject, cause] = [groupsText(groups), this.causes.since(timeUs, impaired)];
    return { fromUs: timeUs, cause, subject, lastsUs: 0, groups };
  }
}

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
