/**
 * Runs a request or an order with one field changed on a copy of the member, until all is written.
 * A refusal leaves the catalog as it is, and anything else leaves a valid one.
 */
import type { Now } from "../../../engine/base/time.ts";
import * as pd from "../../../engine/placement/index.ts";
import type { Random } from "../../base/random.ts";
import { type Problem, verify } from "../../checkers/published-step.ts";
import { placementProblem } from "../../checkers/resources/placement-accounting.ts";
import { catalogProblem } from "../../checkers/variants/catalog.ts";
import { variantsOf } from "../../checkers/variants/values.ts";
import { checkName } from "../../checkers/verdict.ts";

const CHECK = checkName("variants of requests");
const SHARE_PER_RUN = 1 / 12;
const TEXTS = ["", "~", "x".repeat(300), "x".repeat(70_000)];

/** Values that the wire, or the parser of the HTTP API, lets through. */
function otherValues(field: unknown, key: string | number): readonly unknown[] {
  if (/^(type|case|method|ticket|state|limit)$/.test(String(key))) return [];
  if (Array.isArray(field) && field.length > 0 && typeof key === "string")
    return [0, 2, 101].map((length) => Array.from({ length }, (): unknown => field[0]));
  if (typeof field === "boolean") return [!field];
  if (typeof field === "number") return [0, field + 1, 2 ** 31 - 1];
  if (typeof field === "bigint") return [0n, field + 1n, 2n ** 62n];
  return typeof field === "string" ? TEXTS : [];
}

export function complete(now: Now, from: pd.PlacementState, inputs: pd.PlacementInput[]): pd.Step {
  const step = pd.step(from, now, inputs);
  const written = step.effects.flatMap((one) =>
    one.type === "write" ? ({ type: "written", ticket: one.ticket } as const) : [],
  );
  if (written.length === 0) return step;
  const { state, effects } = complete(now, step.state, written);
  return { state, effects: [...step.effects, ...effects] };
}

function isRefusal(effect: pd.PlacementEffect): boolean {
  if (effect.type !== "reply") return effect.type === "refuse" || ("ok" in effect && !effect.ok);
  return (effect.reply.response as { header?: { error?: object } }).header?.error !== undefined;
}

function problemOf(before: pd.PlacementState, { state, effects }: pd.Step): Problem {
  if (!pd.isServing(state)) return "stops serving";
  const isSame = Object.entries(before.catalog).every(
    ([name, field]) => name === "nextId" || field === state.catalog[name as "stores"],
  );
  if (!isSame && effects.some(isRefusal)) return "refuses, and changes its catalog";
  return (isSame ? undefined : catalogProblem(state, before)) ?? placementProblem(state, before);
}

/** `from` has no writes under way. Returns the state after the unchanged input. */
export function tryVariants(
  member: Parameters<typeof verify>[0] & { readonly now: Now },
  random: Random,
  from: pd.PlacementState,
  input: pd.PlacementInput,
): pd.PlacementState {
  const { state } = complete(member.now, from, []);
  const all = variantsOf(input, otherValues).filter(([path]) => !path.includes(".header"));
  const name = "call" in input ? input.call.method : input.type;
  for (const [path, other] of all.filter(() => random() < SHARE_PER_RUN)) {
    const problem = problemOf(state, complete(member.now, state, [other as pd.PlacementInput]));
    verify(member, CHECK, problem && `${problem}, after ${name} with another ${path}`);
  }
  return complete(member.now, state, [input]).state;
}
