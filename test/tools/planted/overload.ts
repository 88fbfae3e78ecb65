/** Planted bugs of a store's admission control. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "docs/design/requests.md", tier: 1, scenarios: ["overload"] });

export const OVERLOAD_BUGS: readonly PlantedBug[] = [
  bug("Y70", "a store starts a raw write that it refuses as overloaded", {
    file: "engine/service/admission/admission.ts",
    find: "overload.noteRefusal(nowMs);",
    replace:
      'overload.noteRefusal(nowMs); if (entry.method === "RawPut") entry.owner.start(entry, entry.request);',
  }),
  bug("Y71", "an overloaded store starts the newest raw write first", {
    file: "engine/service/admission/flow.ts",
    find: 'if (kind !== "raw_write") entries.sort',
    replace: "entries.sort",
  }),
  bug("Y72", "a store serves the commands that their client has cancelled", {
    file: "engine/service/batch-commands.ts",
    find: "batch.cancellable.get(id)?.cancel();",
    replace: "batch.cancellable.delete(id);",
  }),
  bug("Y80", "admission ignores a call's grpc-timeout", {
    file: "engine/service/admission/entry.ts",
    find: "Math.min(statedMs, waiter.timeoutMs ?? Infinity)",
    replace: "statedMs",
  }),
  bug("Y81", "the repeats of a burst's expired calls begin an overload", {
    file: "engine/service/admission/overload.ts",
    find: "entry.timesOutInTransit && entry.waiter.ticket === undefined",
    replace: "entry.timesOutInTransit && entry.waiter.ticket !== undefined",
  }),
  bug("Y82", "lock resolution passes the waiting prewrite of its key", {
    file: "engine/service/admission/admission.ts",
    find: "TxnHeartBeatResponse.make({ lockTtl });",
    replace: "TxnHeartBeatResponse.make({ lockTtl }); if (!undoes(call, entry)) continue;",
  }),
  bug("Y83", "low priority pauses beyond the deadlines of its requests", {
    file: "engine/service/admission/bulk-pacing.ts",
    find: "nowMs - entry.queuedAtMs < maxMs",
    replace: "maxMs > 0",
  }),
  bug("Y84", "a raw batch that has written keys fails as overloaded", {
    source: "Rutile 0.10.0",
    file: "client/core/raw/raw-client.ts",
    find: "if (sent.started) afterEffects(error);",
    replace: "if (sent.uncertain) afterEffects(error);",
  }),
  bug("Y73", "a store ignores that the callers of its probes have gone", {
    file: "engine/service/admission/caller-probes.ts",
    find: "if (haveGone) return this.#waitedMs;",
    replace: "if (haveGone) return undefined;",
  }),
  bug("Y74", "a turn starts only 16 scans, even if they finish at once", {
    source: "Rutile 0.10.0",
    scenarios: ["arrival-order", "overload"],
    file: "engine/service/admission/turn-budget.ts",
    find: "flow.scanWork < LARGE_WORK ||",
    replace: "flow.scanWork < -LARGE_WORK ||",
    also: [
      {
        file: "engine/service/admission/turn-budget.ts",
        find: "if (mayLeaveSoon(entry, waitedMs))",
        replace:
          'if (entry.cost.kind === "scan")\n        this.#reads = { ...this.#reads, large: this.#reads.large + 1 };\n      if (mayLeaveSoon(entry, waitedMs))',
      },
    ],
  }),
  bug("Y75", "a pessimistic rollback overtakes its waiting lock", {
    source: "Rutile 0.10.0",
    scenarios: ["arrival-order", "overload"],
    file: "engine/service/admission/admission.ts",
    find: "this.waiting.before(call)",
    replace: 'call.method === "KVPessimisticRollback" ? undefined : this.waiting.before(call)',
  }),
  bug("Y76", "low priority pauses for 200 ms after any small request", {
    source: "Rutile 0.10.0",
    scenarios: ["arrival-order", "overload"],
    file: "engine/service/admission/bulk-pacing.ts",
    find: "this.#othersAtMs(flow) + QUIET_MS",
    replace: "this.#othersAtMs(flow) + Math.max(QUIET_MS, 200)",
    also: [
      {
        file: "engine/service/admission/bulk-pacing.ts",
        find: "started + entry.work > TURN_WORK",
        replace: "started >= TURN_WORK * entry.flow.weight",
      },
    ],
  }),
];
