/** Owns the directory and the processes of the current run, so that none outlives the command. */
import { spawn } from "node:child_process";
import { mkdtempSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { problemOf } from "../../runtime/problem.ts";
import { RunFailure } from "../failure.ts";
import { type Leftovers, removeLeftovers } from "./leftovers.ts";

const REAPER = fileURLToPath(new URL("./reaper.js", import.meta.url));

export class Workspace {
  readonly #reaper = spawn(process.execPath, [REAPER], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  readonly #groups = new Set<number>();
  #directory: string | undefined;

  constructor() {
    this.#reaper.stdin.on("error", () => undefined);
    this.#reaper.unref();
    process.once("exit", () => {
      this.clear();
      this.#reaper.kill("SIGKILL");
    });
  }

  /** A new directory for each run. */
  get directory(): string {
    if (this.#directory !== undefined) return this.#directory;
    try {
      this.#directory = realpathSync(mkdtempSync(join(tmpdir(), "rutile-chaos-")));
    } catch (error) {
      throw new RunFailure(`cannot create a directory in ${tmpdir()}: ${problemOf(error)}`);
    }
    this.#tellReaper();
    return this.#directory;
  }

  add(group: number | undefined): void {
    if (group === undefined || this.#groups.has(group)) return;
    this.#groups.add(group);
    this.#tellReaper();
  }

  /** For a group that has ended, because the system may use its id again. */
  forget(group: number | undefined): void {
    if (group !== undefined && this.#groups.delete(group)) this.#tellReaper();
  }

  clear(): void {
    removeLeftovers(this.#leftovers());
    this.#groups.clear();
    this.#directory = undefined;
    this.#tellReaper();
  }

  #leftovers(): Leftovers {
    return { groups: [...this.#groups], directory: this.#directory };
  }

  #tellReaper(): void {
    this.#reaper.stdin.write(`${JSON.stringify(this.#leftovers())}\n`);
  }
}
