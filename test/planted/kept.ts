/** The smallest schedule that was found of each planted bug, in `scenarios/regressions`. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ScheduleFile } from "../../sim/schedule-file.ts";
import { sizeOf } from "../../sim/shrink/shrink.ts";
import { testFlags } from "../flags.ts";
import { play, scheduleIn } from "../sim/playing.ts";
import type { PlantedBug } from "./bug.ts";
import { type Helper, run, startHelper } from "./child.ts";
import type { Failure } from "./hunt.ts";
import { editedCode, originalCode } from "./plant.ts";
import type { Replayed } from "./replay.ts";
import { type Files, withSwitches } from "./switches.ts";
import type { Load, Replay } from "./with-edits.ts";

export const fileOf = (root: string, { id }: PlantedBug): string =>
  join(root, "scenarios/regressions", `${id}.schedule`);

/** What is kept of a bug; undefined where that is nothing. */
export function keptOf(root: string, bug: PlantedBug): ScheduleFile | undefined {
  const file = fileOf(root, bug);
  return existsSync(file) ? scheduleIn(readFileSync(file)) : undefined;
}

/** A process whose engine has edited files. */
interface Engine {
  readonly helper: Helper<object, unknown>;
  /** Bugs in code that runs while the modules load. Their switches would come too late. */
  readonly askedEarly: ReadonlySet<string>;
}

async function startEngine(root: string, files: Files): Promise<Engine> {
  const flags = [...testFlags(), "--experimental-vm-modules", "--no-warnings"];
  const helper = startHelper<object, unknown>(join(root, "dist/test/planted/with-edits.js"), flags);
  const load: Load = new Map([...files].map(([file, code]) => [join(root, file), code]));
  return { helper, askedEarly: (await helper.ask(load)) as ReadonlySet<string> };
}

async function replayIn(
  { helper }: Engine,
  root: string,
  bug: PlantedBug,
): Promise<string | undefined> {
  const kept = keptOf(root, bug);
  if (kept === undefined) return "no schedule is kept";
  const { check } = (await helper.ask({ ...kept, id: bug.id } satisfies Replay)) as Replayed;
  if (check === kept.check) return undefined;
  return check === undefined
    ? `${kept.check} is not violated`
    : `${check} is violated, not ${kept.check}`;
}

/** Why the kept schedule no longer shows the bug; undefined where it does. */
export async function replayKept(root: string, bug: PlantedBug): Promise<string | undefined> {
  const engine = await startEngine(root, await editedCode(root, bug));
  return replayIn(engine, root, bug).finally(() => engine.helper.end());
}

/** Does what `replayKept` does, in processes that are shared by the bugs that have a switch. */
export interface Replayer {
  replay(bug: PlantedBug): Promise<string | undefined>;
  end(): void;
}

export async function replayerOf(root: string, bugs: readonly PlantedBug[]): Promise<Replayer> {
  const edited = new Map<string, Files>();
  for (const bug of bugs) {
    try {
      edited.set(bug.id, await editedCode(root, bug));
    } catch {
      // The bug gets no switch, and `replayKept` reports why its edits do not apply.
    }
  }
  const applying = bugs.filter(({ id }) => edited.has(id));
  const { files, ids } = withSwitches(await originalCode(root, applying), edited);
  const idle: Engine[] = [];
  return {
    async replay(bug) {
      if (!ids.has(bug.id)) return replayKept(root, bug);
      const engine = idle.pop() ?? (await startEngine(root, files));
      const isEarly = engine.askedEarly.has(bug.id);
      try {
        const problem = await (isEarly ? replayKept(root, bug) : replayIn(engine, root, bug));
        idle.push(engine);
        return problem;
      } catch (error) {
        engine.helper.end();
        throw error;
      }
    },
    end() {
      for (const { helper } of idle.splice(0)) helper.end();
    },
  };
}

/** Enough for most: a run that fails only at its end takes seconds. */
const SHRINK_RUNS = 600;

/**
 * Cuts a failure down in the copy that has the bug, and keeps what is left, unless a schedule that
 * is as small still fails. Says which.
 */
export async function keep(
  copy: string,
  root: string,
  bug: PlantedBug,
  { scenario, seed }: Failure,
  runs: number = SHRINK_RUNS,
  replaces = false,
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "rutile-shrink-"));
  const path = join(folder, "schedule");
  try {
    const subject = [scenario, "--seed", seed, "--by-reference"];
    const limits = ["--runs", String(runs), "--out", path];
    await run(join(copy, "dist/runtime/cli.js"), ["sim", "shrink", ...subject, ...limits]);
    const bytes = readFileSync(path);
    const found = sizeOf(scheduleIn(bytes).schedule);
    const kept = keptOf(root, bug);
    const known = kept === undefined ? Infinity : sizeOf(kept.schedule);
    if (!replaces && known <= found && (await replayKept(root, bug)) === undefined) {
      return `${bug.id}: decisions left: ${found}; the schedule that is kept has ${known}`;
    }
    const falseAlarm = await play(scheduleIn(bytes));
    if (falseAlarm !== undefined)
      return `${bug.id}: not kept; the shrunk schedule violates ${falseAlarm.check} without the bug`;
    writeFileSync(fileOf(root, bug), bytes);
    return `${bug.id}: kept; decisions left: ${found}`;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
