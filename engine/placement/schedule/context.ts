/**
 * What all modules of scheduling work with in one step. Each module extends this with the state
 * that it owns, as a `Draft`, and with the state of the modules before it, which it only reads.
 */
import type { LogEffect } from "../../base/log.ts";
import { type Problem, type Problems, withProblem } from "../../base/problems.ts";
import type { Now } from "../../base/time.ts";

export type Draft<State> = { -readonly [Field in keyof State]: State[Field] };

export interface BaseContext {
  readonly now: Now;
  readonly effects: { push(effect: LogEffect): unknown };
  problems: Problems;
}

export function log(
  context: BaseContext,
  level: LogEffect["level"],
  message: string,
  fields: LogEffect["fields"],
): void {
  context.effects.push({ type: "log", level, message, fields });
}

/** Logs the problem if that is due, and keeps it for `ctl health`. */
export function noteProblem(context: BaseContext, problem: Problem): void {
  context.problems = withProblem(context.problems, problem, context);
}
