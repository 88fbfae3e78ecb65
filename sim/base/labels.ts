/**
 * Printed names of checks, coverage points, faults and operations. Their identifiers cannot change:
 * schedules, journals and JSON reports store them, and some are hashed into traces.
 */

const LABELS: ReadonlyMap<string, string> = new Map([
  // Checks
  ["graves", "no resurrection"],
  ["kept promises", "durable votes and appends"],
  ["refused damage", "corruption detection"],
  ["whole transfers", "atomic transfers"],
  ["answers", "valid responses"],
  ["equal replicas", "replica consistency"],
  ["one configuration", "configuration agreement"],
  ["a check of the program", "program assertion"],
  // Coverage points
  ["placement driver led anew", "PD leader changed"],
  ["write refused for want of room", "write rejected on a full disk"],
  ["store in trouble", "disk failure"],
  ["region changed", "epoch mismatch"],
  ["read not settled", "data not ready"],
  ["latest read not known", "max_ts not synced"],
  ["lock met", "key locked"],
  ["own rollback met", "prewrite after rollback"],
  ["asynchronous commit given up", "async commit fallback"],
  ["rollback of nothing", "rollback of a missing lock"],
  ["window extended", "TSO window extended"],
  ["oracle refused", "TSO request rejected"],
  // Faults and their events
  ["ambush", "triggered fault"],
  ["betray", "staged isolation"],
  ["end of betrayal", "end of staged isolation"],
  ["friends forget", "restart of the remaining followers"],
  ["detain", "transfer stall"],
  ["detention", "pause of the transfer target"],
  ["detention of the leader", "pause of the transferring leader"],
  ["trap", "mid-step crash"],
  ["end of trap", "end of mid-step crash"],
  ["rot", "bit flip"],
  ["log_rot", "log corruption"],
  ["stray_write", "misdirected write"],
  ["take_down", "power loss or crash"],
  ["operator_step", "operator's step"],
  ["cut_zones", "cut link"],
  ["slow_zones", "slow link"],
]);

const OPERATIONS: ReadonlyMap<string, string> = new Map([
  ["write a grave", "put before delete"],
  ["bury", "transactional delete"],
  ["visit", "resurrection check"],
  ["visit a grave", "resurrection check"],
  ["look back", "historical read"],
  ["remember", "record a snapshot"],
  ["rewind", "flashback"],
  ["divide", "split"],
  ["stray", "read at a future timestamp"],
  ["sweep locks", "resolve locks"],
  ["collect", "GC"],
  ["vigil", "long transaction"],
  ["twins", "overlapping rollbacks"],
  ["relapse", "repeated rollback"],
  ["instants", "timestamp order"],
  ["many", "large transaction"],
  ["fork", "long fork"],
]);

export const displayName = (id: string): string => LABELS.get(id) ?? id;

/** The operations of a scenario file, whose name has an extension, keep the names that it gave. */
export function operationName(kind: string, scenario: string): string {
  if (/^\S*\.|^'/.test(scenario)) return kind;
  const read = kind
    .replace(/^read of the past /, "historical read ")
    .replace(/^(.*)read (of .*) anywhere$/, "$1stale read $2");
  return OPERATIONS.get(kind) ?? read;
}

/** `1 store`, `3 stores`. */
export const counted = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? "" : "s"}`;
