/**
 * When the clients of a zone can commit, computed from a plan alone. It shares no code with the
 * simulator. A commit needs a quorum of PD and one of the region, which has a voter in each zone.
 * The plan leaves open which stores those are, who leads, and how long a stop takes. So
 * `isPossible` assumes the best, and `isCertain` the worst.
 */
import { type Plan, type PlannedFault, ZONES } from "./generate.ts";

interface Node {
  readonly zone: string;
  /** The targets that include it. */
  readonly names: readonly string[];
}

/** A stop first hands over its leaders, and then answers its last calls. */
const STOP_SECONDS = 24;
const HALTS: readonly string[] = ["crash", "power-loss", "pause"];

export class Model {
  readonly #plan: Plan;
  /** By zone, the stores that may hold its voter. */
  readonly #stores: readonly (readonly Node[])[];
  readonly #members: readonly Node[];
  readonly #client: Node;

  constructor(plan: Plan, clientZone: string) {
    const added = plan.steps.flatMap((one) =>
      one.type === "add-store" ? { zone: one.zone, names: [`zone ${one.zone}`] } : [],
    );
    const stores = [...nodesOf("store", plan.stores), ...added];
    this.#plan = plan;
    this.#stores = ZONES.map((zone) => stores.filter((one) => one.zone === zone));
    this.#members = nodesOf("pd", plan.members);
    this.#client = { zone: clientZone, names: [`zone ${clientZone}`] };
  }

  /** Whether both groups can have a leader that the clients reach. */
  isPossible(second: number): boolean {
    const runs = (node: Node): boolean => !this.#isDown(node, second, "surely");
    const isNear = (node: Node): boolean => runs(node) && this.#reaches(this.#client, node, second);
    const serves = (voters: readonly Node[]): boolean =>
      this.#leaders(voters, runs, second).some(isNear);
    // PD's leader issues timestamps under its lease, for up to a second after it has lost its
    // quorum.
    const ran = (node: Node): boolean => !this.#isDown(node, second - 1, "surely");
    const hasLease = this.#leaders(this.#members, ran, second - 1).some(isNear);
    return (hasLease || serves(this.#members)) && this.#placements().some(serves);
  }

  /** Whether both groups have a leader, and all who may lead reach the clients and each other. */
  isCertain(second: number): boolean {
    const mayRun = (node: Node): boolean => !this.#isDown(node, second, "surely");
    const works = (node: Node): boolean => !this.#isDown(node, second, "maybe");
    const groups = [this.#members, ...this.#placements()];
    const involved = [this.#client, ...groups.flatMap((one) => this.#leaders(one, mayRun, second))];
    return (
      groups.every((voters) => this.#leaders(voters, works, second).length > 0) &&
      involved.every((a) => involved.every((b) => this.#reaches(a, b, second)))
    );
  }

  #placements(): readonly (readonly Node[])[] {
    const [a = [], b = [], c = []] = this.#stores;
    return a.flatMap((x) => b.flatMap((y) => c.map((z) => [x, y, z])));
  }

  /** The voters that reach a majority. */
  #leaders(voters: readonly Node[], isUp: (node: Node) => boolean, second: number): Node[] {
    const up = voters.filter(isUp);
    return up.filter(
      (one) => 2 * up.filter((other) => this.#reaches(one, other, second)).length > voters.length,
    );
  }

  #reaches(a: Node, b: Node, second: number): boolean {
    return this.#faultsAt(second).every((fault) => {
      if (fault.type === "partition") return strikes(fault, a) === strikes(fault, b);
      return (
        fault.type !== "cut-link" || a.zone === b.zone || !strikes(fault, a) || !strikes(fault, b)
      );
    });
  }

  /** A full disk may leave room for a while, and a fault may end a stop early or hold it up. */
  #isDown(node: Node, second: number, how: "surely" | "maybe"): boolean {
    const kinds = how === "surely" ? HALTS : [...HALTS, "full-disk"];
    if (this.#faultsAt(second).some((one) => kinds.includes(one.type) && strikes(one, node)))
      return true;
    const own = this.#plan.faults.filter((one) => kinds.includes(one.type) && strikes(one, node));
    return this.#plan.steps.some((step) => {
      if (step.type !== "restart" || !node.names.includes(step.target)) return false;
      const stoppedBy = Math.max(step.at, ...own.map(({ at, lasts }) => at + lasts)) + STOP_SECONDS;
      return how === "surely"
        ? second >= stoppedBy && second < step.at + step.lasts && own.length === 0
        : second >= step.at && second < stoppedBy + step.lasts;
    });
  }

  #faultsAt(second: number): readonly PlannedFault[] {
    return this.#plan.faults.filter(({ at, lasts }) => second >= at && second < at + lasts);
  }
}

const strikes = ({ target }: PlannedFault, { names }: Node): boolean =>
  target.some((name) => names.includes(name));

/** Servers are numbered in the order of the zones, and dealt to the hosts of their zone. */
const nodesOf = (kind: string, counts: readonly number[]): Node[] =>
  ZONES.flatMap((zone, i) => Array.from({ length: counts[i]! }, (_, host) => ({ zone, host }))).map(
    ({ zone, host }, i) => ({
      zone,
      names: [`${kind} ${i + 1}`, `host ${zone}-${host + 1}`, `zone ${zone}`],
    }),
  );
