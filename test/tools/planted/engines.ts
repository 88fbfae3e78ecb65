/** Processes whose engine has planted bugs. Bugs that have a switch share them. */
import { join } from "node:path";
import type { ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import { TEST_FLAGS } from "../../rig/runner/flags.ts";
import type { PlantedBug } from "./bug.ts";
import { type Helper, startHelper } from "./child.ts";
import { editedCode, originalCode } from "./plant.ts";
import type { Replay, Replayed } from "./replay.ts";
import { type Files, withSwitches } from "./switches.ts";
import type { Load } from "./with-edits.ts";

/** Plays a schedule with one bug. */
export type Player = (file: ScheduleFile, shrinkRuns?: number) => Promise<Replayed>;

export interface Engines {
  /** Rejects if the bug's edits do not apply. */
  withBug<T>(bug: PlantedBug, work: (play: Player) => Promise<T>): Promise<T>;
  end(): void;
}

interface Engine {
  readonly helper: Helper<object, unknown>;
  /** Bugs in code that runs while the modules load. Their switches would come too late. */
  readonly askedEarly: ReadonlySet<string>;
}

async function startEngine(root: string, files: Files): Promise<Engine> {
  const flags = [...TEST_FLAGS, "--experimental-vm-modules", "--no-warnings"];
  const helper = startHelper<object, unknown>(
    join(root, "dist/test/tools/planted/with-edits.js"),
    flags,
  );
  const load: Load = new Map([...files].map(([file, code]) => [join(root, file), code]));
  return { helper, askedEarly: (await helper.ask(load)) as ReadonlySet<string> };
}

const playerOf =
  ({ helper }: Engine, { id }: PlantedBug): Player =>
  (file, shrinkRuns) =>
    helper.ask({
      id,
      file,
      ...(shrinkRuns && { shrinkRuns }),
    } satisfies Replay) as Promise<Replayed>;

export async function enginesOf(root: string, bugs: readonly PlantedBug[]): Promise<Engines> {
  const edited = new Map<string, Files>();
  for (const bug of bugs) {
    try {
      edited.set(bug.id, await editedCode(root, bug));
    } catch {
      // The bug gets no switch, and `withBug` reports why its edits do not apply.
    }
  }
  const applying = bugs.filter(({ id }) => edited.has(id));
  const { files, ids } = withSwitches(await originalCode(root, applying), edited, "one at a time");
  const idle: Engine[] = [];
  const shared = async ({ id }: PlantedBug): Promise<Engine | undefined> => {
    if (!ids.has(id)) return undefined;
    const engine = idle.pop() ?? (await startEngine(root, files));
    if (!engine.askedEarly.has(id)) return engine;
    idle.push(engine);
    return undefined;
  };
  return {
    async withBug(bug, work) {
      const reused = await shared(bug);
      const engine = reused ?? (await startEngine(root, await editedCode(root, bug)));
      let isReusable = false;
      try {
        const result = await work(playerOf(engine, bug));
        isReusable = reused !== undefined;
        return result;
      } finally {
        if (isReusable) idle.push(engine);
        else engine.helper.end();
      }
    },
    end() {
      for (const { helper } of idle.splice(0)) helper.end();
    },
  };
}
