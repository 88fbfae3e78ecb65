/** Notes which of the program's lines have met a crash or an unknown outcome. */
import type { RequestFault } from "../../../faults/request-fault.ts";
import type { CallFaultName } from "../faults.ts";
import { isReadOrLock, isWrite } from "./catalog.ts";
import {
  type CallLine,
  closer,
  type Encounter,
  type Hazard,
  type LineUse,
  type Reached,
} from "./reached.ts";
import { isLibraryWork, type Request } from "./requests.ts";

export interface Circumstances {
  readonly faults: readonly CallFaultName[];
  readonly isHealed: boolean;
  readonly isFirstProcess: boolean;
  /** The fault that has struck the request, if any. */
  readonly strike: RequestFault | undefined;
}

/**
 * Takes a read, or a write that has taken effect. So a write has met a crash only if the crash came
 * after its effect, which is when the program's next step is missing.
 */
export function noteUse(
  reached: Reached,
  request: Request,
  lines: readonly CallLine[],
  { faults, isHealed, isFirstProcess, strike }: Circumstances,
): void {
  const writes = isWrite(request);
  // The reads of the first process are the test's own checks.
  if (isLibraryWork(request) || (!writes && (isFirstProcess || !isReadOrLock(request)))) return;
  const encounter = (isMet: boolean): Encounter =>
    isMet ? "met" : isHealed ? "after heal" : "spared";
  const found: Partial<Record<Hazard, Encounter>> = {};
  if (faults.includes("call-crashes"))
    found.crash = isFirstProcess ? "in the first process" : encounter(strike?.action === "crash");
  if (faults.includes("call-failures") && writes && request.isEmbedded !== true)
    found["unknown outcome"] = encounter(strike?.action === "cut" || strike?.action === "late");
  const uses = writes ? reached.writes : reached.reads;
  for (const [i, line] of lines.entries()) {
    const use: LineUse = uses.getOrInsert(line, { within: i > 0 ? lines[0] : undefined });
    for (const [hazard, one] of Object.entries(found) as [Hazard, Encounter][])
      use[hazard] = closer(use[hazard] ?? one, one);
  }
}
