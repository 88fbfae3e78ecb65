/**
 * An exception in a checker, fault or recorder is a bug of the simulator. It rejects the run, and
 * is never reported as a violation by the engine.
 */
import type { World } from "./world.ts";

export class SimulatorError extends Error {
  override readonly name = "SimulatorError";

  constructor(cause: unknown) {
    super(`a bug in the simulator: ${String(cause)}`, { cause });
  }
}

/**
 * Keeps the error for the event loop to throw, because the engine or a client may be on the stack
 * and catch it. An earlier failure has precedence: checkers need not handle the state that it left.
 */
export function failSimulator({ checks }: World, cause: unknown): void {
  if (checks.violation === undefined) checks.error ??= new SimulatorError(cause);
}

/**
 * The bundle has no paths of modules. `scripts/bundle.mjs` replaces this text by the lines that
 * checkers have there, each as `FILE:FIRST-LAST`.
 */
const BUNDLED_CHECKERS = "the lines of checkers in the bundle";

/** Clients and disks call some checkers directly, so only the stack tells whose exception it is. */
export function isFromChecker({ stack = "" }: Error): boolean {
  const ranges = [...BUNDLED_CHECKERS.matchAll(/(\S+):(\d+)-(\d+)/g)];
  return (stack.match(/^ +at (?!async ).*/gm) ?? []).some((frame) => {
    const [, file, line] = /([^\\/]+):(\d+):\d+\)?$/.exec(frame) ?? [];
    const isWithin = ([, name, first, last]: readonly string[]): boolean =>
      name === file && Number(line) >= Number(first) && Number(line) <= Number(last);
    return /\bsim[\\/]checkers[\\/]/.test(frame) || ranges.some(isWithin);
  });
}
