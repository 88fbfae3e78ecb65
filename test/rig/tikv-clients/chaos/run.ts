/**
 * Takes several clients through every kind of fault on one cluster of `rutile chaos`. The command
 * leaves to chance which faults act. Here each is aimed at a trial until it has acted.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { splitAt } from "../../../../bench/cluster/split.ts";
import { Cluster } from "../../../../chaos/cluster/cluster.ts";
import { CATALOG } from "../../../../chaos/faults/catalog.ts";
import { weightAt } from "../../../../chaos/faults/choices.ts";
import type { Draw } from "../../../../chaos/faults/draws.ts";
import { type Acted, Injector } from "../../../../chaos/faults/injector.ts";
import { GROUPS, type Kind, KINDS, sizeFor } from "../../../../chaos/faults/kinds.ts";
import { Workspace } from "../../../../chaos/processes/workspace.ts";
import { type Intercept, isSuccess } from "../../../../chaos/relay/exchange.ts";
import { Key } from "../../../../engine/base/bytes.ts";
import { pick, pickWeighted, type Random, randomOf } from "../../../../sim/base/random.ts";
import { requestOf } from "../../../../sim/frontends/proptest/calls/requests.ts";
import type { RealClient } from "../real-client.ts";
import { appends } from "./appends.ts";
import { type Auditor, connectAuditor } from "./audit.ts";
import { startTsOf } from "./defects.ts";
import type { Attempt, Outage } from "./history.ts";
import { OutageProbe } from "./outage-probe.ts";
import { Program } from "./program.ts";
import { registers } from "./registers.ts";
import { type Round, Trial } from "./trial.ts";

export interface Plan {
  readonly clients: readonly RealClient[];
  readonly isRaw: boolean;
  readonly kinds: readonly Kind[];
  readonly seed: string;
  /** Whether each kind acts in only one mode, and a fault of nodes once, on all nodes. */
  readonly isShort: boolean;
  readonly onActed: ((acted: Acted) => void) | undefined;
}

const NODE_FAULTS: readonly Kind[] = [...GROUPS.crashes, ...GROUPS.pauses, ...GROUPS.blackouts];
/** These take long and exclude each other, so each is aimed at only one mode of a client. */
const SLOW: readonly Kind[] = ["merge", "move", ...GROUPS.elections, ...NODE_FAULTS];
/** The last region stays empty, because stores up to 0.13.0 do not protect scans in it. */
export const BORDERS: readonly Key[] = ["m", "zz"].map(Key);
/** The next kind begins when at most so many trials still wait for their fault. */
const MAX_AIMED = 6;
/**
 * And when at most so many run. On a busy machine more would overload the relays, and never
 * recover.
 */
const MAX_RUNNING = 24;
const ACTS_WITHIN_MS = 60_000;

export function applies(kind: Kind, client: RealClient, mode: string, isRaw: boolean): boolean {
  if (kind === "store-error") return client.language === "Go";
  if (kind === "partial-batch") return mode === "batch-put";
  if (kind === "late-write") return isRaw;
  if (kind === "late-commit") return !isRaw;
  if (kind === "lost-lock") return mode.includes("pessimistic");
  // The other transactions hold no lock before the request that commits them.
  if (kind === "cut-off" || kind === "rollback") return /pessimistic|^optimistic$/.test(mode);
  return true;
}

export class Run {
  readonly trials: Trial[] = [];
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #workspace = new Workspace();
  readonly #cluster = new Cluster(this.#workspace);
  readonly #injector = new Injector(this.#cluster, (acted) => this.#onActed(acted));
  readonly #outages: Outage[] = [];
  readonly #probe = new OutageProbe(this.#cluster);
  /** The trials that the fault of their round is aimed at. */
  readonly #aimed = new Set<Trial>();
  /** By the site and number of a drawn fault, its trial. */
  readonly #drawn = new Map<string, Trial>();
  /** By a transaction's start timestamp, its trial. Some of its requests name no key. */
  readonly #owners = new Map<bigint | undefined, Trial>();
  readonly #running: Promise<void>[] = [];
  #ended = 0;
  #programs: readonly Program[] = [];
  #auditor: Auditor | undefined;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#random = randomOf(plan.seed);
  }

  /** Afterwards the faults have ended, and the trials can be judged. */
  async inject(): Promise<void> {
    const { kinds, isShort } = this.#plan;
    await this.#open();
    this.#probe.start();
    this.#injector.start(this.#draw);
    for (const kind of kinds.filter((one) => !SLOW.includes(one))) {
      const trials = this.#programs.flatMap((program) =>
        this.#modesOf(program, kind).map((mode) =>
          this.#start(program, mode, { kind, endMs: Infinity }),
        ),
      );
      for (const trial of trials) this.#aimed.add(trial);
      await this.#cluster.waitFor(() => this.#aimed.size <= MAX_AIMED, ACTS_WITHIN_MS);
      await this.#cluster.waitFor(() => this.trials.length - this.#ended <= MAX_RUNNING, Infinity);
    }
    await this.#cluster.waitFor(() => this.#aimed.size === 0, ACTS_WITHIN_MS);
    for (const kind of kinds.filter((one) => SLOW.includes(one))) {
      const groups =
        isShort && NODE_FAULTS.includes(kind) ? [this.#programs] : this.#programs.map((p) => [p]);
      for (const programs of groups) await this.#slowRound(kind, programs);
    }
    await Promise.all(this.#running);
    await this.#injector.heal();
    await this.#cluster.ready();
    for (const program of this.#programs)
      for (const mode of this.#modesOf(program))
        this.#start(program, mode, { kind: undefined, endMs: 0 });
    await Promise.all(this.#running);
    if (this.#cluster.problem !== undefined) throw new Error(this.#cluster.problem);
  }

  async close(): Promise<void> {
    this.#probe.stop();
    for (const program of this.#programs) program.end();
    await this.#auditor?.close();
    await this.#cluster.close();
    void this.#injector.heal();
    this.#workspace.clear();
  }

  async #open(): Promise<void> {
    const { clients, isRaw } = this.#plan;
    await this.#cluster.open(sizeFor(KINDS), this.#intercept);
    const { pd } = this.#cluster;
    this.#programs = clients.map((client) => new Program(client, isRaw, pd));
    await splitAt({ pds: [{ address: await this.#leaderAddress() }] }, BORDERS, isRaw);
    this.#auditor = connectAuditor(pd, isRaw);
    for (const { client, connected, ending } of this.#programs) {
      const { outcome, text: why } = await connected;
      if (outcome !== "ok") throw new Error(`${client.name} has not connected: ${ending ?? why}`);
    }
  }

  async #leaderAddress(): Promise<string> {
    let url: string | undefined;
    await this.#cluster.waitFor(async () => {
      url = (await this.#cluster.api<{ client_urls: readonly string[] }>("leader"))?.client_urls[0];
      return url !== undefined;
    }, ACTS_WITHIN_MS);
    if (url === undefined) throw new Error("PD has no leader");
    return new URL(url).host;
  }

  #modesOf({ client }: Program, kind?: Kind): readonly string[] {
    const { isRaw, isShort } = this.#plan;
    const all = isRaw ? client.rawModes : client.commitModes;
    if (kind === undefined) return all;
    const modes = all.filter((mode) => applies(kind, client, mode, isRaw));
    return isShort && modes.length > 0 ? [pick(this.#random, modes)] : modes;
  }

  #start(program: Program, mode: string, round: Round): Trial {
    const { language } = program.client;
    const id = this.trials.length;
    const [outages, { observed }] = [this.#outages, this.#probe];
    const history = { language, mode, id, calls: [], attempts: [], outages, observed };
    const workload = this.#plan.isRaw ? registers : appends;
    const trial = new Trial(program, round, history, workload, this.#auditor!);
    this.trials.push(trial);
    this.#running.push(trial.run().finally(() => (this.#ended += 1)));
    return trial;
  }

  /** The programs work in all their modes while the fault acts at a request of one. */
  async #slowRound(kind: Kind, programs: readonly Program[]): Promise<void> {
    const round: Round = { kind, endMs: Infinity };
    const first = this.#running.length;
    const trials = programs.flatMap((program) =>
      this.#modesOf(program, kind).map((mode) => this.#start(program, mode, round)),
    );
    const outage = { kind, fromMs: performance.now(), toMs: Infinity };
    this.#outages.push(outage);
    this.#aimed.add(pick(this.#random, trials));
    await this.#cluster.waitFor(() => round.acted !== undefined, ACTS_WITHIN_MS);
    await sleep((round.acted?.fault.seconds ?? 0) * 1000);
    // Other trials may wait for locks to expire, so the next round does not wait for them.
    await Promise.race(this.#running.slice(first));
    const nodes = [...this.#cluster.members, ...this.#cluster.stores];
    const isUp = (): boolean => nodes.every(({ process }) => process?.listening());
    await this.#cluster.waitFor(isUp, ACTS_WITHIN_MS);
    await this.#cluster.ready();
    outage.toMs = performance.now();
  }

  #trialOf(keys: readonly string[]): Trial | undefined {
    return this.trials[Number(/^[az]\/(\d+)\//.exec(keys[0] ?? "")?.[1])];
  }

  readonly #draw: Draw = ({ site, number, target, allows }) => {
    const trial = this.#trialOf(target.request.keys);
    if (trial === undefined || !this.#aimed.has(trial) || trial.isAudited) return undefined;
    const kind = trial.round.kind!;
    const needsAll = this.#plan.isShort && NODE_FAULTS.includes(kind);
    const choices = CATALOG[kind].choices
      .filter(({ variant }) => !needsAll || variant === "all")
      .map((one) => [Math.ceil(1000 * weightAt(one, target)), one] as const)
      .filter(([weight]) => weight > 0);
    // Not always the first request that can have the fault.
    if (!allows(kind) || choices.every(([weight]) => weight < 1200 * this.#random()))
      return undefined;
    const { moment, variant, seconds: all = [0] } = pickWeighted(this.#random, choices);
    const seconds = this.#plan.isShort ? Math.min(...all) : pick(this.#random, all);
    const fault = { kind, site, number, moment, variant, seconds };
    this.#drawn.set(`${fault.site} ${fault.number}`, trial);
    return fault;
  };

  #onActed(acted: Acted): void {
    const trial = this.#drawn.get(`${acted.fault.site} ${acted.fault.number}`)!;
    const { kind, seconds } = acted.fault;
    this.#aimed.delete(trial);
    trial.round.acted = acted;
    this.#plan.onActed?.(acted);
    trial.round.endMs = performance.now() + (SLOW.includes(kind) ? seconds * 1000 : 0);
  }

  readonly #intercept: Intercept = async (exchange) => {
    const { call } = exchange;
    const keys = requestOf(call)?.keys ?? [];
    const fromMs = performance.now();
    const attempt: Attempt = { call, keys, fromMs, toMs: Infinity, answer: "nothing" };
    const startTs = startTsOf(attempt);
    const trial = this.#trialOf(keys) ?? this.#owners.get(startTs);
    if (trial !== undefined && startTs !== undefined) this.#owners.set(startTs, trial);
    trial?.history.attempts.push(attempt);
    const outcome = await this.#injector.intercept(exchange);
    attempt.toMs = performance.now();
    if (outcome.ok && exchange.isOpen()) {
      attempt.answer = isSuccess(outcome) ? "success" : "refusal";
      attempt.response = outcome.response;
    }
    return outcome;
  };
}
