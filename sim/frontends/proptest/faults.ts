/** What may go wrong around a user's code, by names for people. */

export type AnyFaultName = FaultName | CallFaultName;

/** The faults that are aimed at the program's calls. */
export type CallFaultName =
  "call-failures" | "call-crashes" | "call-pauses" | "interleavings" | "old-snapshots";

/** The faults that occur at drawn times, whatever the program does. */
export type FaultName =
  | "partitions"
  | "late-messages"
  | "crashes"
  | "process-crashes"
  | "blackouts"
  | "pauses"
  | "elections"
  | "clocks"
  | "disks";

/** The faults at calls that are tried by default: all but `old-snapshots`. */
export const CALL_FAULT_NAMES: readonly CallFaultName[] = [
  "call-failures",
  "call-crashes",
  "call-pauses",
  "interleavings",
];

export const ALL_CALL_FAULTS: readonly CallFaultName[] = [...CALL_FAULT_NAMES, "old-snapshots"];

export const isCallFault = (name: AnyFaultName): name is CallFaultName =>
  ALL_CALL_FAULTS.includes(name as CallFaultName);

export const isTimedFault = (name: AnyFaultName): name is FaultName => !isCallFault(name);

/** The faults that occur at drawn times. `faults: "drawn"` chooses among these. */
export const FAULT_NAMES: readonly FaultName[] = [
  "partitions",
  "late-messages",
  "crashes",
  "process-crashes",
  "blackouts",
  "pauses",
  "elections",
  "clocks",
  "disks",
];
