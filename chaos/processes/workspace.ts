/** Owns the directory and the processes of a run, so that none outlives the command. */
import { spawn } from "node:child_process";
import { mkdtempSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import { problemOf } from "../../runtime/problem.ts";
import { RunFailure } from "../failure.ts";
import { type Leftovers, removeLeftovers } from "./leftovers.ts";

const REAPER = fileURLToPath(new URL("./reaper.js", import.meta.url));

/** What each workspace has to remove. One reaper serves all workspaces of this process. */
const leftovers = new Map<Workspace, Leftovers>();
let reaperInput: Writable | undefined;

export class Workspace {
  readonly #groups = new Set<number>();
  #directory: string | undefined;

  /** The directory is created at the first use, and again after `clear`. */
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
    removeLeftovers({ groups: [...this.#groups], directory: this.#directory });
    this.#groups.clear();
    this.#directory = undefined;
    this.#tellReaper();
  }

  #tellReaper(): void {
    if (this.#groups.size === 0 && this.#directory === undefined) leftovers.delete(this);
    else leftovers.set(this, { groups: [...this.#groups], directory: this.#directory });
    reaperInput ??= startReaper();
    reaperInput.write(`${JSON.stringify([...leftovers.values()])}\n`);
  }
}

function startReaper(): Writable {
  const reaper = spawn(process.execPath, [REAPER], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  reaper.unref();
  process.once("exit", () => {
    for (const one of leftovers.values()) removeLeftovers(one);
    reaper.kill("SIGKILL");
  });
  return reaper.stdin.on("error", () => undefined);
}
