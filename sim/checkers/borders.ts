/** A split by size among transactional keys is at a stored key, because programs parse borders. */
import { EMPTY_KEY, type Key } from "../../engine/base/bytes.ts";
import * as idMap from "../../engine/base/id-map.ts";
import { isEncodedKey } from "../../engine/base/memcomparable.ts";
import { isDecodable } from "../../engine/region/borders.ts";
import { firstKeyIn } from "../../engine/storage/lsm/first-key.ts";
import { stackOf } from "../../engine/storage/state.ts";
import { SPLIT_BY_SIZE } from "../../engine/store/split/checker.ts";
import type { StoreState } from "../../engine/store/state.ts";
import { STORE_STEPPED, type StoreTransition } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { verify } from "./published-step.ts";
import { type CheckName, checkName, skipped } from "./verdict.ts";

export const BORDERS: CheckName = checkName("borders");

export function watchBorders(world: World): void {
  on(world, STORE_STEPPED, (_, step) => {
    if (step.before.sizes === step.after.sizes) return;
    for (const effect of step.effects)
      if (effect.type === "log" && effect.message === SPLIT_BY_SIZE)
        checkSplit(world, step, Number(effect.fields["region"]));
  });
}

function checkSplit(world: World, step: StoreTransition, region: number): void {
  const { machine, before, after } = step;
  const calls = idMap.get(after.pd.calls.byRegion, region) ?? [];
  const purpose = calls.find((call) => call.purpose.type === "split")?.purpose;
  // The encoded borders that enclose a raw one are no stored keys.
  if (purpose?.type !== "split" || !purpose.keys.every(isDecodable)) return;
  const isWhole = (state: StoreState, border: Key): boolean => {
    const range = { start: border, end: EMPTY_KEY };
    const next = firstKeyIn(stackOf(state.storage), machine.watched, range);
    return next !== undefined && (next.startsWith(border) || !isEncodedKey(next));
  };
  machine.watched.takeDamage();
  const wrong = purpose.keys.find((key) => !isWhole(after, key) && !isWhole(before, key));
  if (machine.watched.takeDamage().length > 0) skipped(world, BORDERS, "a table is damaged");
  else {
    const problem = wrong && `splits at ${JSON.stringify(wrong)}, which is no stored key`;
    verify({ world, machine }, BORDERS, problem, region);
  }
}
