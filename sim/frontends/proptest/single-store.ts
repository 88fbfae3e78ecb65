/**
 * A run with faults at calls, one store, one member and no faults of servers tests only the
 * program. It keeps the checks of what the program has stored, and leaves out those of the engine's
 * internals.
 */
import { watchAppliedEntries } from "../../checkers/archiving.ts";
import { watchEndedTransactions } from "../../checkers/client/ended-transactions.ts";
import { watchFailures } from "../../checkers/failures.ts";
import { publishedOf } from "../../checkers/published-state.ts";
import { watchRecords } from "../../checkers/record-audit.ts";
import { watchSafePoints } from "../../checkers/safe-points.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { PLACEMENT_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { type AnyFaultName, isCallFault } from "./faults.ts";

interface Shape {
  readonly faults: readonly AnyFaultName[] | "drawn";
  readonly stores: number;
  readonly members: number;
}

export const testsOnlyProgram = ({ faults, stores, members }: Shape): boolean =>
  stores + members === 2 &&
  faults !== "drawn" &&
  faults.some(isCallFault) &&
  faults.every((name) => isCallFault(name) || name === "clocks");

export const DATA_CHECKERS: readonly ((world: World) => void)[] = [
  watchFailures,
  watchSafePoints,
  watchAppliedEntries,
  watchRecords,
  watchEndedTransactions,
  recordTimestamps,
];

function recordTimestamps(world: World): void {
  on(world, PLACEMENT_STEPPED, (_, { effects }) => {
    for (const effect of effects) {
      if (effect.type !== "reply" || effect.reply.method !== "Tso") continue;
      const { timestamp } = effect.reply.response;
      if (timestamp !== undefined)
        publishedOf(world).issuedTs = composeTimestamp(timestamp.physical, timestamp.logical);
    }
  });
}

const DAY_MS = 86_400_000;
const WINDOW_MS = 600_000;

/** The idle store sends no heartbeats (`calls/suspension.ts`), and no member waits for a window. */
export function relaxTimers({ members }: World): void {
  const timers = { storeDisconnectedMs: DAY_MS, storeDownMs: 2 * DAY_MS, windowMs: WINDOW_MS };
  for (const member of members) member.config = { ...member.config, ...timers };
}
