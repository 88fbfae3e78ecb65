/**
 * One `pd-server` or `tikv-server` process, which a test or benchmark starts, stops and restarts.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { CURRENT_CLI } from "../released.ts";
import { answersOk, type Command, type ServerProcess, startProcess, waitFor } from "./processes.ts";

const START_WITHIN_MS = 120_000;
const STOP_WITHIN_MS = 60_000;

type Flags = Readonly<Record<string, string>>;

export interface TikvPrograms {
  readonly store: string;
  readonly pd: string;
}

/** The command's file in a build of Rutile, or TiKV's programs. */
export type Program = string | TikvPrograms;

const commandLine = (command: string, flags: Flags): string[] => [
  command,
  ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
];

/** The flags that give a node its directory and its configuration file. */
export interface NodeFiles {
  readonly "data-dir": string;
  readonly config: string;
}

/** The arguments of a placement member. `founders` has the peer URL of each founding member. */
export function memberArgs(
  name: string,
  urls: { readonly client: string; readonly peer: string },
  files: NodeFiles,
  founders: ReadonlyMap<string, string> | undefined,
): string[] {
  const initial = founders && Array.from(founders, (pair) => pair.join("=")).join(",");
  return commandLine("pd-server", {
    name,
    "client-urls": urls.client,
    "peer-urls": urls.peer,
    ...files,
    ...(initial === undefined ? {} : { "initial-cluster": initial }),
  });
}

export const storeArgs = (addr: string, pd: string, files: NodeFiles, more: Flags = {}): string[] =>
  commandLine("tikv-server", { pd, addr, ...files, ...more });

export class Node {
  readonly name: string;
  /** Where clients reach it, as host and port. */
  readonly address: string;
  /** Answers 200 once the node serves. */
  readonly statusUrl: string;
  /** The file with the output of all its starts. */
  readonly log: string;
  /** The next start uses these arguments. */
  readonly args: string[];
  readonly #env: Flags;
  #process: ServerProcess | undefined;
  #logStart = 0;

  constructor(
    fields: Pick<Node, "name" | "address" | "statusUrl" | "log" | "args">,
    env: Flags = {},
  ) {
    this.name = fields.name;
    this.address = fields.address;
    this.statusUrl = fields.statusUrl;
    this.log = fields.log;
    this.args = fields.args;
    this.#env = env;
  }

  get running(): boolean {
    return this.#process?.alive() === true;
  }

  /** What the node has logged since its last start. */
  get output(): string {
    return existsSync(this.log) ? readFileSync(this.log).toString("utf8", this.#logStart) : "";
  }

  /** Undefined once it has been stopped or killed. */
  pid(): number | undefined {
    return this.#process?.pid;
  }

  /** Starts the program, and waits until it serves. Throws if it exits. */
  async start(program: Program = CURRENT_CLI): Promise<void> {
    const watched = [{ process: this.#spawn(program, false), log: this.log }];
    await waitFor(`${this.name} serves`, START_WITHIN_MS, () => answersOk(this.statusUrl), watched);
  }

  /** As `start`, for a node that may never serve: waits only until it listens or has exited. */
  launch(cli: string = CURRENT_CLI): Promise<void> {
    return this.#spawn(cli, true).listening;
  }

  /** Ends it with SIGKILL. */
  kill(): Promise<void> {
    return this.#end("kill");
  }

  /** Ends it as an operator would. */
  stop(): Promise<void> {
    return this.#end("stop");
  }

  /** A page of a member's HTTP API, whatever its status. */
  async api<T>(path: string, method: string = "GET"): Promise<T> {
    const response = await fetch(`http://${this.address}/pd/api/v1/${path}`, {
      method,
      headers: { connection: "close" },
    });
    return (await response.json()) as T;
  }

  /** The start key of each region, in hex and in order. */
  async regionStarts(): Promise<string[]> {
    const { regions } = await this.api<{ regions: { start_key: string }[] }>("regions");
    return regions.map((region) => region.start_key).sort((a, b) => (a < b ? -1 : 1));
  }

  async level(): Promise<number | undefined> {
    return (await this.api<{ feature_level?: number }>("members")).feature_level;
  }

  #spawn(program: Program, hasChannel: boolean): ServerProcess {
    const { name, log } = this;
    this.#logStart = statSync(log, { throwIfNoEntry: false })?.size ?? 0;
    return (this.#process = startProcess({
      name,
      ...this.#commandOf(program),
      env: this.#env,
      log,
      hasChannel,
      stopWithinMs: STOP_WITHIN_MS,
    }));
  }

  /** TiKV's programs take the flags of Rutile's commands, which follow the command's name. */
  #commandOf(program: Program): Pick<Command, "file" | "args" | "cwd"> {
    if (typeof program === "string")
      return { file: process.execPath, args: [program, ...this.args] };
    const [command, ...args] = this.args;
    const file = command === "pd-server" ? program.pd : program.store;
    return { file, args, cwd: dirname(this.log) };
  }

  async #end(how: "kill" | "stop"): Promise<void> {
    const ending = this.#process;
    this.#process = undefined;
    await ending?.[how]();
  }
}
