/**
 * The `tidb-server` of one run. It runs below the playground's supervisor, and only on loopback.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { type NodeProcess, startNode } from "../../playground/node-process.ts";
import {
  TIDB_SETTINGS,
  TIDB_SUPERVISOR,
  tidbArguments,
  type TidbPlan,
} from "../../playground/tidb.ts";
import { fetchText } from "../../runtime/http/client.ts";
import { awakeMs } from "../clock.ts";
import { signalGroup } from "../processes/leftovers.ts";
import type { Workspace } from "../processes/workspace.ts";
import { HOST } from "../relay/relay.ts";

/** TiDB opens its log at once, so a program that has not done so by then is not TiDB. */
const LOG_WITHIN_MS = 20_000;
const HTTP_CALL = { tls: undefined, timeoutMs: 5000, maxBytes: 64 << 20 };
const LOGGED_ERRORS = 3;
const SAID_LINES = 8;
const MAX_LINE = 400;
const WRONG_PATH = "Check that --tidb names the program tidb-server.";

export class TidbServer {
  readonly port: number;
  readonly #plan: TidbPlan;
  readonly #log: string;
  readonly #process: NodeProcess;
  readonly #startMs = awakeMs();
  #hasServed = false;

  constructor(plan: TidbPlan, workspace: Workspace, pd: string) {
    const directory = join(workspace.directory, "tidb");
    const config = `${directory}.toml`;
    mkdirSync(directory);
    // Without the second setting, TiDB leaves a folder in the system's temporary directory.
    writeFileSync(config, `${TIDB_SETTINGS}\n${stringify({ "tmp-storage-path": directory })}`);
    const args = [...tidbArguments(plan, directory, pd), `-config=${config}`];
    this.port = plan.port;
    this.#plan = plan;
    this.#log = `${directory}.log`;
    this.#process = startNode("TiDB", args, ({ pid }) => workspace.forget(pid), TIDB_SUPERVISOR);
    workspace.add(this.#process.pid);
  }

  /** Why this server cannot serve the program. Undefined while it starts or runs. */
  get problem(): string | undefined {
    const ended = this.#process.ended();
    if (ended !== undefined) return this.#describeEnd(ended);
    if (this.#hasServed || awakeMs() - this.#startMs < LOG_WITHIN_MS || existsSync(this.#log))
      return undefined;
    return `TiDB did not start: ${this.#plan.binary} has written no log in ${LOG_WITHIN_MS / 1000} s. ${WRONG_PATH}`;
  }

  async serves(): Promise<boolean> {
    const isServing = (await this.page("/status")) !== undefined;
    this.#hasServed ||= isServing;
    return isServing;
  }

  /** A JSON page of the status port. Undefined unless the status is 200. */
  async page(path: string): Promise<unknown> {
    try {
      const origin = `http://${HOST}:${this.#plan.statusPort}`;
      const { status, text } = await fetchText(origin, { ...HTTP_CALL, path });
      return status === 200 ? (JSON.parse(text) as unknown) : undefined;
    } catch {
      return undefined;
    }
  }

  /** The run's directory is removed, so a message cannot point to the log and must quote it. */
  get lastErrors(): readonly string[] {
    const lines = existsSync(this.#log) ? readFileSync(this.#log, "utf8").split("\n") : [];
    const errors = lines.filter((line) => /^\[[^\]]*\] \[(?:FATAL|ERROR)\]/.test(line));
    const last = errors.slice(-LOGGED_ERRORS).map((line) => `  ${line.slice(0, MAX_LINE)}`);
    return last.length === 0 ? [] : ["The last errors in TiDB's log:", ...last];
  }

  async kill(): Promise<void> {
    const { pid } = this.#process;
    if (pid !== undefined && this.#process.ended() === undefined) signalGroup(pid, "SIGKILL");
    await this.#process.kill();
  }

  #describeEnd(ended: string): string {
    // The supervisor's own status says nothing.
    const said = ended.replace(/^exited with status 1: /, "").replace(`; see ${this.#log}`, "");
    const last = said
      .split("\n")
      .slice(-SAID_LINES)
      .map((line) => `  ${line}`);
    const what = this.#hasServed ? "TiDB ended during the run" : "TiDB did not start";
    const advice = this.#hasServed || existsSync(this.#log) ? this.lastErrors : [WRONG_PATH];
    return [`${what}, so the run says nothing about the program:`, ...last, ...advice].join("\n");
  }
}
