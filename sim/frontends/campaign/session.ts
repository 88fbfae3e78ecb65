/**
 * A campaign under way: lanes that run one seed after another, each until the time is up or the
 * seeds are. Every run is written down before it counts. Whoever interrupts loses only what is
 * under way, and the same command goes on.
 */
import { type Host, refuse } from "../batch/host.ts";
import { differenceOf, isSame, run, tellDifference } from "../batch/determinism.ts";
import { clearLine } from "../batch/progress.ts";
import type { Job, Summary } from "../batch/summary.ts";
import type { Workers } from "../batch/workers.ts";
import { wholeRun } from "../../base/decisions/schedule.ts";
import { Book } from "./book.ts";
import { durationText, runsText } from "./duration.ts";
import type { CampaignFiles } from "../batch/campaign-files.ts";
import { type Header, JOURNAL_VERSION, type Run } from "./journal.ts";
import { nameOf } from "./ledger.ts";
import { NO_LAST, runNameIn } from "./plan.ts";
import { progressOf, type Progress, type Campaign } from "./progress.ts";
import { reportOf } from "./report.ts";
import { reportsIn, writeReport } from "./report-files.ts";
import { tellLedger, verdictOf } from "./tell.ts";
import { type Turn, Turns } from "./turns.ts";

/**
 * Runs that are repeated in one fresh process, and wait for that until there are as many: the first
 * dozen costs three times what the others do, while the code is being compiled.
 */
const REPEATS = 32;
/** How often one sees how far it is, where one can, and how often the report is written. */
const TICK_MS = 1000;
const REPORT_MS = 30_000;
/** The description of a failure is cut to this length. */
const TEXT_LENGTH = 4000;

/** Runs a campaign; gives the exit status: 0 where every run passed, 1, or 2 where it cannot be. */
export async function runCampaign(command: Campaign, host: Host): Promise<number> {
  const { directory, plan } = command;
  const opened = host.campaigns.open(directory);
  if (!opened.ok) return refuse(host, opened.problem, 2);
  const { files } = opened;
  const [build, origin] = [host.campaigns.build(), host.campaigns.origin()];
  const header: Header = { type: "campaign", version: JOURNAL_VERSION, build, plan, origin };
  const begun = Book.open(header, files);
  const status = begun.ok
    ? await new Session(command, begun.book, files, host).run()
    : refuse(host, `${directory}: ${begun.problem}`, 2);
  files.close();
  return status;
}

/** Mutable. */
class Session {
  readonly #command: Campaign;
  readonly #book: Book;
  readonly #turns: Turns;
  readonly #files: CampaignFiles;
  readonly #host: Host;
  readonly #progress: Progress;
  readonly #pools: Set<Workers> = new Set();
  /** Names of runs that are being repeated. */
  readonly #repeating: Set<string> = new Set();
  /** For each run that is to be repeated, this holds the jobs that its worker had done before. */
  readonly #before: Map<string, readonly Job[]> = new Map();
  readonly #spentBefore: number;
  readonly #startMs: number;
  #reportedMs: number;
  /** Nothing more is to be begun or written down. */
  #stopped = false;
  #problem: string | undefined;
  #stop: () => void = () => undefined;

  constructor(command: Campaign, book: Book, files: CampaignFiles, host: Host) {
    this.#command = command;
    this.#book = book;
    this.#turns = new Turns(command.plan, command.weights, command.early, command.reserve);
    this.#files = files;
    this.#host = host;
    this.#spentBefore = book.ledger.spentSeconds;
    this.#startMs = host.elapsedMs();
    this.#reportedMs = this.#startMs;
    this.#progress = progressOf(host, command, book.ledger);
  }

  async run(): Promise<number> {
    const { jobs, directory, seconds, plan } = this.#command;
    const { ledger } = this.#book;
    if (ledger.runs > 0) {
      const had = `${runsText(ledger.runs)} in ${durationText(this.#spentBefore)}`;
      this.#host.write(`resuming ${directory}: ${had} so far\n`);
    } else if (plan.last === NO_LAST) {
      this.#host.write(`seeds from ${plan.first} on (--seeds A..B runs certain ones)\n`);
    }
    if (this.#spentBefore >= seconds) {
      this.#host.write(
        `its time limit of ${durationText(seconds)} is reached; raise it to continue\n`,
      );
    }
    let interrupted = false;
    const stopped = new Promise<void>((resolve) => {
      this.#stop = () => {
        this.#stopped = true;
        resolve();
      };
    });
    this.#host.campaigns.onInterrupt(() => {
      interrupted = true;
      this.#stop();
    });
    const endTicks = this.#host.campaigns.every(TICK_MS, () => this.#tick());
    const workers = this.#startWorkers(jobs);
    const lanes = Array.from({ length: jobs }, () => this.#lane(workers));
    await Promise.race([Promise.all(lanes), stopped]);
    this.#stopped = true;
    endTicks();
    for (const pool of this.#pools) pool.stop();
    clearLine(this.#host);
    if (interrupted) this.#host.write("\ninterrupted; run the same command to resume\n");
    return this.#finish();
  }

  #finish(): number {
    const { directory } = this.#command;
    this.#check(this.#report());
    this.#host.write(tellLedger(this.#book.ledger, this.#book.header.plan));
    // No verdict: runs are missing that were to be written down.
    if (this.#problem !== undefined) return refuse(this.#host, this.#problem, 2);
    this.#host.write(reportsIn(directory));
    const { ledger } = this.#book;
    this.#host.write(`${verdictOf(ledger)} wall=${this.#seconds().toFixed(1)}s\n`);
    return ledger.failed === 0 ? 0 : 1;
  }

  async #lane(workers: Workers): Promise<void> {
    let turn: Turn | undefined;
    while (!this.#stopped) {
      if (this.#toRepeat().length >= REPEATS) await this.#repeat();
      turn = this.#hasTime() ? this.#turns.next(this.#book.ledger, turn?.scenario) : undefined;
      if (turn !== undefined) await this.#runOne(turn, workers);
      else if (this.#toRepeat().length > 0) await this.#repeat();
      else return;
    }
  }

  async #runOne(turn: Turn, workers: Workers): Promise<void> {
    const summary = await this.#run({ ...this.#jobOf(turn), tally: true }, workers);
    if (summary === undefined) return;
    const { trace, virtualSeconds, events, operations, check, text } = summary;
    const wallSeconds = toMs(summary.wallSeconds);
    const failure = summary.passed ? undefined : { check, text: text.slice(0, TEXT_LENGTH) };
    const excused = summary.excused.length > 0;
    const figures = { trace, wallSeconds, virtualSeconds, events, operations, excused };
    const line = { ...turn, at: this.#seconds(), ...figures, failure };
    this.#check(this.#book.addRun(line, summary.tally ?? []));
    const name = nameOf(turn);
    if (this.#book.ledger.toRepeat.has(name)) this.#before.set(name, summary.before ?? []);
    this.#turns.ended(turn);
    this.#progress.ran({ ...turn, failure });
  }

  #toRepeat(): Run[] {
    return [...this.#book.ledger.toRepeat.values()].filter(
      (one) => !this.#repeating.has(nameOf(one)),
    );
  }

  /** Does some runs twice more, the last ones first, in a process that has done nothing else. */
  async #repeat(): Promise<void> {
    const runs = this.#toRepeat().slice(0, REPEATS).toReversed();
    for (const one of runs) this.#repeating.add(nameOf(one));
    const { ledger } = this.#book;
    const fresh = (): Workers => this.#startWorkers(1);
    const workers = fresh();
    for (const { scenario, seed, trace } of runs) {
      const job = this.#jobOf({ scenario, seed });
      const again = await this.#run({ ...job, twice: true }, workers);
      if (again === undefined) return;
      const key = nameOf({ scenario, seed });
      const first = { trace, before: this.#before.get(key) ?? [] };
      this.#before.delete(key);
      const difference = isSame(first, again)
        ? ""
        : await differenceOf(job, first, again, fresh, ledger.differing + 1);
      if (this.#stopped) return;
      this.#check(this.#book.addAgain({ scenario, seed, at: this.#seconds(), difference }));
      if (difference === "") continue;
      const name = runNameIn(this.#command.plan, { scenario, seed });
      this.#progress.differed(tellDifference(name, difference));
    }
    workers.end();
    this.#pools.delete(workers);
  }

  /** Where one run takes long, people see how far the others are. */
  #tick(): void {
    this.#progress.tick();
    const nowMs = this.#host.elapsedMs();
    if (nowMs - this.#reportedMs < REPORT_MS) return;
    this.#reportedMs = nowMs;
    this.#check(this.#report());
  }

  /** Ends the campaign where something could not be written. */
  #check(problem: string | undefined): void {
    if (problem !== undefined) this.#fail(`cannot write in ${this.#command.directory}: ${problem}`);
  }

  #fail(problem: string): void {
    this.#problem ??= problem;
    this.#stop();
  }

  /** What a worker makes of a job; undefined where the campaign has ended in the meantime. */
  async #run(job: Job, workers: Workers): Promise<Summary | undefined> {
    const summary = await run(workers, job);
    const { otherBuild } = summary;
    if (otherBuild !== undefined) {
      this.#fail(
        `the code changed while the campaign ran: this is build ${otherBuild} now, not ` +
          `${job.build}. Nothing of it was counted; use another --dir`,
      );
    }
    return this.#stopped ? undefined : summary;
  }

  #report(): string | undefined {
    const { header, ledger } = this.#book;
    const report = reportOf([header], ledger);
    return this.#files.sync() ?? writeReport(report, this.#files, this.#host.campaigns);
  }

  #jobOf({ scenario, seed }: Turn): Job {
    const schedule = wholeRun(this.#command.plan.byReference);
    return { scenario, seed: String(seed), schedule, build: this.#book.header.build };
  }

  #startWorkers(count: number): Workers {
    const workers = this.#host.startWorkers(count);
    if (this.#stopped) workers.stop();
    this.#pools.add(workers);
    return workers;
  }

  /** Returns the time that all sessions have spent together. */
  #seconds(): number {
    return toMs(this.#spentBefore + (this.#host.elapsedMs() - this.#startMs) / 1000);
  }

  #hasTime(): boolean {
    return this.#seconds() < this.#command.seconds;
  }
}

/** Seconds, to the millisecond. */
const toMs = (seconds: number): number => Math.round(seconds * 1000) / 1000;
