/** Runs one of the user's commands, and ends all that it has started. */
import { spawn } from "node:child_process";
import { closeSync, fstatSync, ftruncateSync, openSync, readSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { problemOf } from "../../runtime/problem.ts";
import { RunFailure } from "../failure.ts";
import { groupsBelow, isGroupAlive, killHeirs, signalGroup } from "./leftovers.ts";
import type { Workspace } from "./workspace.ts";

export interface Launch {
  /** A program with its arguments, which no shell reads; or one line for the shell. */
  readonly command: readonly string[] | string;
  readonly pd: string;
  readonly showsOutput: boolean;
  /** Asked again and again. An answer ends the command, and says why. */
  readonly mustEnd: () => string | undefined;
}

export interface Ending {
  /** Such as `exited with status 1`. Undefined after status 0. */
  readonly problem: string | undefined;
  /** The end of what it has printed, unless that was shown. */
  readonly output: string;
}

const LOOK_EVERY_MS = 100;
/** The time between SIGTERM and SIGKILL. */
const GRACE_MS = 1000;
const KEPT_BYTES = 8 << 10;
const MAX_FILE_BYTES = 4 << 20;

export async function runProgram(workspace: Workspace, launch: Launch): Promise<Ending> {
  const { command, pd, showsOutput, mustEnd } = launch;
  const shell = typeof command === "string";
  const [file = "", ...args] = (shell ? [command] : command).map((one) =>
    one.replaceAll("{pd}", pd),
  );
  const { directory } = workspace;
  const output = new OutputFile(join(directory, "output"));
  const shown = showsOutput ? "inherit" : output.fd;
  const child = spawn(file, args, {
    shell,
    detached: true,
    env: { ...process.env, RUTILE_PD: pd, PD_ADDRS: pd },
    // By the last descriptor, `killHeirs` also finds a process that has redirected its output.
    stdio: ["ignore", shown, shown, output.fd],
  });
  const groups = new Set<number>();
  const findGroups = (): void => {
    for (const group of [...groups].flatMap(groupsBelow)) groups.add(group);
    for (const group of groups) {
      if (group === child.pid || isGroupAlive(group)) workspace.add(group);
      else if (groups.delete(group)) workspace.forget(group);
    }
  };
  if (child.pid !== undefined) groups.add(child.pid);
  findGroups();
  const exited = new Promise<string | undefined>((resolve, reject) => {
    const hint = file.includes(" ") ? ". Put no quotes around a program with its arguments" : "";
    child.once("error", (error) =>
      reject(new RunFailure(`cannot start ${file}: ${problemOf(error)}${hint}`)),
    );
    child.once("exit", (status, signal) => {
      if (signal !== null) resolve(`was killed by ${signal}`);
      else resolve(status === 0 ? undefined : `exited with status ${status}`);
    });
  });
  let timer: NodeJS.Timeout | undefined;
  const ended = new Promise<string>((resolve) => {
    timer = setInterval(() => {
      findGroups();
      output.shorten();
      const reason = mustEnd();
      if (reason !== undefined) resolve(reason);
    }, LOOK_EVERY_MS);
  });
  try {
    const problem = await Promise.race([exited, ended]);
    if (child.exitCode === null && child.signalCode === null) {
      for (const group of groups) signalGroup(group, "SIGTERM");
      await Promise.race([exited, sleep(GRACE_MS)]);
    }
    return { problem, output: output.tail() };
  } finally {
    clearInterval(timer);
    findGroups();
    for (const group of groups) {
      signalGroup(group, "SIGKILL");
      workspace.forget(group);
    }
    killHeirs(directory);
    closeSync(output.fd);
  }
}

/** A file without a name, of which only the end is kept. */
class OutputFile {
  readonly fd: number;
  #earlier = "";

  constructor(path: string) {
    this.fd = openSync(path, "a+");
    unlinkSync(path);
  }

  tail(): string {
    const bytes = Buffer.alloc(KEPT_BYTES);
    const from = Math.max(0, fstatSync(this.fd).size - KEPT_BYTES);
    const length = readSync(this.fd, bytes, 0, KEPT_BYTES, from);
    return (this.#earlier + bytes.toString("utf8", 0, length)).slice(-KEPT_BYTES);
  }

  shorten(): void {
    if (fstatSync(this.fd).size < MAX_FILE_BYTES) return;
    this.#earlier = this.tail();
    ftruncateSync(this.fd);
  }
}
