/** Runs one of the user's commands, and ends all that it has started. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync } from "node:fs";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { problemOf } from "../../runtime/problem.ts";
import { awakeMs } from "../clock.ts";
import { RunFailure } from "../failure.ts";
import { type Addresses, type Variables, withAddresses } from "./environment.ts";
import { groupsBelow, isGroupAlive, killHeirs, signalGroup } from "./leftovers.ts";
import { OutputFile } from "./output.ts";
import { blockingOption, openPipe, type Pipe } from "./pipe.ts";
import type { Workspace } from "./workspace.ts";

/** Where a command's output goes: into `Ending.output`, to the user's terminal, or to both. */
export type OutputMode = "kept" | "shown" | "both";

export interface Launch {
  /** A program with its arguments, which no shell reads; or one line for the shell. */
  readonly command: readonly string[] | string;
  readonly variables: Variables;
  readonly addresses: Addresses;
  readonly outputMode: OutputMode;
  /**
   * Asked again and again, with the time since the command last printed, as far as that is known.
   * An answer ends the command, and says why.
   */
  readonly mustEnd: (silentMs: number) => string | undefined;
}

export interface Ending {
  /** Such as `exited with status 1`. Undefined after status 0. */
  readonly problem: string | undefined;
  readonly output: Buffer;
}

const LOOK_EVERY_MS = 100;
/** The time between SIGTERM and SIGKILL, and that for which the last output is awaited. */
const GRACE_MS = 1000;

export async function runProgram(workspace: Workspace, launch: Launch): Promise<Ending> {
  const output = new OutputFile(workspace.directory);
  const readers: Readable[] = [];
  try {
    const pipes = await openPipes(workspace.directory, launch.outputMode);
    readers.push(...pipes.map(({ reader }) => reader));
    const child = start(launch, pipes, output, workspace.directory);
    readers.push(...[child.stdout, child.stderr].filter((one) => one !== null));
    const closed = readers.map((reader, i) => {
      reader.on("data", (bytes: Buffer) => {
        if (launch.outputMode === "both") [process.stdout, process.stderr][i]!.write(bytes);
        output.append(bytes);
      });
      return new Promise((resolve) => reader.once("close", resolve).on("error", resolve));
    });
    const problem = await supervise(child, workspace, () => {
      output.limit();
      return launch.mustEnd(awakeMs() - output.lastMs);
    });
    await Promise.race([Promise.all(closed), sleep(GRACE_MS, undefined, { ref: false })]);
    return { problem, output: output.content() };
  } finally {
    // A daemon that has escaped may still hold the pipes.
    for (const reader of readers) reader.destroy();
    output.close();
  }
}

/** Output that is only kept has one pipe for both streams, so that it stays in order. */
async function openPipes(directory: string, outputMode: OutputMode): Promise<readonly Pipe[]> {
  const first = outputMode === "shown" ? undefined : await openPipe(directory);
  const second = first && outputMode === "both" ? await openPipe(directory) : undefined;
  return [first, second].filter((one) => one !== undefined);
}

function start(
  launch: Launch,
  pipes: readonly Pipe[],
  output: OutputFile,
  directory: string,
): ChildProcess {
  const { command, variables, addresses, outputMode } = launch;
  const filled = (text: string): string => withAddresses(text, addresses);
  const shell = typeof command === "string";
  const [file = "", ...args] = (shell ? [command] : command).map(filled);
  const env = { ...process.env };
  for (const [name, value] of Object.entries(variables)) env[name] = filled(value);
  const other = outputMode === "shown" ? "inherit" : "pipe";
  try {
    if (pipes.length > 0)
      env["NODE_OPTIONS"] =
        `${blockingOption(directory, pipes)} ${env["NODE_OPTIONS"] ?? ""}`.trim();
    return spawn(file, args, {
      shell,
      env,
      detached: true,
      // By the last descriptor, `killHeirs` also finds a process that has redirected its output.
      stdio: ["ignore", pipes[0]?.fd ?? other, pipes.at(-1)?.fd ?? other, output.fd],
    });
  } finally {
    for (const { fd } of pipes) closeSync(fd);
  }
}

/** Waits until the child exits or must end, and then kills all its processes. */
async function supervise(
  child: ChildProcess,
  workspace: Workspace,
  mustEnd: () => string | undefined,
): Promise<Ending["problem"]> {
  const groups = new ProcessGroups(child.pid, workspace);
  const exited = exitOf(child);
  let timer: NodeJS.Timeout | undefined;
  const ended = new Promise<string>((resolve) => {
    timer = setInterval(() => {
      groups.update();
      const reason = mustEnd();
      if (reason !== undefined) resolve(reason);
    }, LOOK_EVERY_MS);
  });
  try {
    const problem = await Promise.race([exited, ended]);
    if (child.exitCode === null && child.signalCode === null) {
      groups.terminate();
      await Promise.race([exited, sleep(GRACE_MS)]);
    }
    return problem;
  } finally {
    clearInterval(timer);
    groups.kill();
    killHeirs(workspace.directory);
  }
}

const exitOf = (child: ChildProcess): Promise<Ending["problem"]> =>
  new Promise((resolve, reject) => {
    const file = child.spawnfile;
    const hint = file.includes(" ") ? ". Put no quotes around a program with its arguments" : "";
    child.once("error", (error) =>
      reject(new RunFailure(`cannot start ${file}: ${problemOf(error)}${hint}`)),
    );
    child.once("exit", (status, signal) => {
      if (signal !== null) resolve(`was killed by ${signal}`);
      else resolve(status === 0 ? undefined : `exited with status ${status}`);
    });
  });

/** A command's process group and those of its descendants. The workspace is told of each. */
class ProcessGroups {
  readonly #first: number | undefined;
  readonly #workspace: Workspace;
  readonly #groups = new Set<number>();

  constructor(first: number | undefined, workspace: Workspace) {
    this.#first = first;
    this.#workspace = workspace;
    if (first !== undefined) this.#groups.add(first);
    this.update();
  }

  update(): void {
    for (const group of [...this.#groups].flatMap(groupsBelow)) this.#groups.add(group);
    for (const group of this.#groups) {
      if (group === this.#first || isGroupAlive(group)) this.#workspace.add(group);
      else if (this.#groups.delete(group)) this.#workspace.forget(group);
    }
  }

  terminate(): void {
    for (const group of this.#groups) signalGroup(group, "SIGTERM");
  }

  kill(): void {
    this.update();
    for (const group of this.#groups) {
      signalGroup(group, "SIGKILL");
      this.#workspace.forget(group);
    }
  }
}
