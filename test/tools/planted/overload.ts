/** Planted bugs of a store's admission control. */
import type { PlantedBug } from "./bug.ts";

const bug = (
  id: string,
  name: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  id,
  name,
  source: "docs/design/requests.md",
  tier: 1,
  edits: [{ file: `engine/service/${file}.ts`, find, replace }],
  scenarios: ["overload"],
});

const regression = (
  id: string,
  name: string,
  file: string,
  ...edits: (readonly [find: string, replace: string])[]
): PlantedBug => ({
  id,
  name,
  source: "Rutile 0.10.0",
  tier: 1,
  edits: edits.map(([find, replace]) => ({
    file: `engine/service/admission/${file}.ts`,
    find,
    replace,
  })),
  scenarios: ["arrival-order", "overload"],
});

export const OVERLOAD_BUGS: readonly PlantedBug[] = [
  bug(
    "Y70",
    "a store starts a raw write that it refuses as overloaded",
    "admission/admission",
    "overload.noteRefusal(nowMs);",
    'overload.noteRefusal(nowMs); if (entry.method === "RawPut") entry.owner.start(entry, entry.request);',
  ),
  bug(
    "Y71",
    "an overloaded store starts the newest raw write first",
    "admission/flow",
    'if (kind !== "raw_write") entries.sort',
    "entries.sort",
  ),
  bug(
    "Y72",
    "a store serves the commands that their client has cancelled",
    "batch-commands",
    "batch.cancellable.get(id)?.cancel();",
    "batch.cancellable.delete(id);",
  ),
  bug(
    "Y80",
    "admission ignores a call's grpc-timeout",
    "admission/entry",
    "Math.min(statedMs, waiter.timeoutMs ?? Infinity)",
    "statedMs",
  ),
  bug(
    "Y81",
    "the repeats of a burst's expired calls begin an overload",
    "admission/overload",
    "entry.timesOutInTransit && entry.waiter.ticket === undefined",
    "entry.timesOutInTransit && entry.waiter.ticket !== undefined",
  ),
  bug(
    "Y82",
    "lock resolution passes the waiting prewrite of its key",
    "admission/admission",
    "TxnHeartBeatResponse.make({ lockTtl });",
    "TxnHeartBeatResponse.make({ lockTtl }); if (!undoes(call, entry)) continue;",
  ),
  bug(
    "Y83",
    "low priority pauses beyond the deadlines of its requests",
    "admission/bulk-pacing",
    "nowMs - entry.queuedAtMs < maxMs",
    "maxMs > 0",
  ),
  {
    id: "Y84",
    name: "a raw batch that has written keys fails as overloaded",
    source: "Rutile 0.10.0",
    tier: 1,
    edits: [
      {
        file: "client/core/raw/raw-client.ts",
        find: "if (sent.started) afterEffects(error);",
        replace: "if (sent.uncertain) afterEffects(error);",
      },
    ],
    scenarios: ["overload"],
  },
  bug(
    "Y73",
    "a store ignores that the callers of its probes have gone",
    "admission/caller-probes",
    "if (haveGone) return this.#waitedMs;",
    "if (haveGone) return undefined;",
  ),
  regression(
    "Y74",
    "a turn starts only 16 scans, even if they finish at once",
    "turn-budget",
    ["flow.scanWork < LARGE_WORK ||", "flow.scanWork < -LARGE_WORK ||"],
    [
      "if (mayLeaveSoon(entry, waitedMs))",
      `if (entry.cost.kind === "scan")
        this.#reads = { ...this.#reads, large: this.#reads.large + 1 };
      if (mayLeaveSoon(entry, waitedMs))`,
    ],
  ),
  regression("Y75", "a pessimistic rollback overtakes its waiting lock", "admission", [
    "this.waiting.before(call)",
    'call.method === "KVPessimisticRollback" ? undefined : this.waiting.before(call)',
  ]),
  regression(
    "Y76",
    "low priority pauses for 200 ms after any small request",
    "bulk-pacing",
    ["this.#othersAtMs(flow) + QUIET_MS", "this.#othersAtMs(flow) + Math.max(QUIET_MS, 200)"],
    ["started + entry.work > TURN_WORK", "started >= TURN_WORK * entry.flow.weight"],
  ),
];
