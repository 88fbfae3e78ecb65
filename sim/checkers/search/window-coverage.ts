/** Counts the requests of each method that arrive in each window. */
import * as idMap from "../../../engine/base/id-map.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { replicasOf } from "../../cluster/replicas.ts";
import { IS_OPEN, type Window, WINDOWS } from "../../cluster/windows.ts";
import { STORE_STEPPED } from "../../kernel/events.ts";
import { on, type PerRun, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";

/** By method, in the order of `WINDOWS`. */
export type WindowCounts = Readonly<Record<string, readonly number[]>>;

/** Methods that address the whole store, and ignore the region in their context. */
const STORE_METHODS: readonly string[] = ["BroadcastTxnStatus", "GetHealthFeedback"];

const RESOLVING: readonly string[] = ["KvCheckTxnStatus", "KvResolveLock"];

function mergesDuringSnapshot({ stores }: World): boolean {
  const all = stores.flatMap((store) => replicasOf(store));
  return (
    all.some(({ merge }) => merge !== undefined) && all.some(({ outgoing }) => outgoing.length > 0)
  );
}

/** Raw and transactional data do not share a region. */
const canMeet = (window: Window, method: string): boolean =>
  !method.startsWith("Raw") || (window !== "pending async commit" && window !== "flashback");

export const windowCounts: PerRun<Record<string, number[]>> = perRun(() => ({}));

export function watchWindows(world: World): void {
  const byMethod = windowCounts(world);
  on(world, STORE_STEPPED, (_, { before, inputs }) => {
    for (const input of inputs) {
      if (input.type !== "request") continue;
      const { context } = input.call.request as { readonly context?: Context };
      const replica = context && idMap.get(before.replicas.byId, context.regionId);
      if (replica === undefined || STORE_METHODS.includes(input.call.method)) continue;
      if (RESOLVING.includes(input.call.method) && mergesDuringSnapshot(world))
        reached(world, "operations overlap");
      const counts = (byMethod[input.call.method] ??= WINDOWS.map(() => 0));
      WINDOWS.forEach((window, i) => {
        if (IS_OPEN[window](replica, before)) counts[i]! += 1;
      });
    }
  });
}

/** For each window, the methods that these runs sent, but never within it. */
export function missedWindows(runs: readonly WindowCounts[]): {
  readonly head: string;
  readonly list: string;
} {
  const methods = [...new Set(runs.flatMap((run) => Object.keys(run)))].sort((a, b) =>
    a < b ? -1 : 1,
  );
  const possible = WINDOWS.map((window) => methods.filter((method) => canMeet(window, method)));
  const missed = possible.map((names, i) =>
    names.filter((method) => runs.every((run) => (run[method]?.[i] ?? 0) === 0)),
  );
  return {
    head: `pairs of a window and a method that never met: ${missed.flat().length} of ${possible.flat().length}\n`,
    list: missed
      .map((names, i) => (names.length === 0 ? "" : `${WINDOWS[i]}: ${names.join(", ")}\n`))
      .join(""),
  };
}
