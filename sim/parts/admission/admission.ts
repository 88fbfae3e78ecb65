/** The part `admission`: each step is a load on a new model of a store, and what it leaves. */
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { pick } from "../../base/random.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import type { Part } from "../part.ts";
import { CASES } from "./cases.ts";
import { ModelStore, type CallSpec, served } from "./model.ts";
import { type Setting, STORIES } from "./stories.ts";

const CHECK = checkName("laws of admission");
const DRAWN = 8;
const WORK_PER_MS = 20;
/** The field of a call's spec for each way to have a deadline. */
const FIELDS = {
  signal: "signalMs",
  timeout: "timeoutMs",
  "grpc-timeout": "grpcTimeoutMs",
  hidden: "hiddenMs",
} as const;

export const admissionPart: Part = (world) => ({
  steps: DRAWN + Object.keys(CASES).length,
  meanGapUs: 1000,
  step(random, number) {
    const drawn = pick(random, [...Object.keys(STORIES), "spike", "spike", "own transaction"]);
    const name = Object.keys(CASES)[number - DRAWN] ?? drawn;
    const method = pick(random, ["KvGet", "KvScan", "KvPrewrite", "RawPut"] as const);
    const deadline = pick(random, ["signal", "timeout", "grpc-timeout", "hidden"] as const);
    const assumedDeadlineMs = pick(random, [0, 0, 0, 1000]);
    const ranks = random() < 0.85;
    const store = new ModelStore(WORK_PER_MS, { ranks, assumedDeadlineMs });
    const [other, ...queues] = Array.from({ length: pick(random, [2, 5]) }, () => store.connect());
    const expect: Setting["expect"] = (holds, problem) =>
      holds ? passed(world, CHECK) : violated(world, CHECK, `${name}, ${deadline}: ${problem}`, {});
    const needed: Parameters<Setting["mustServe"]>[] = [];
    const mustServe: Setting["mustServe"] = (...calls) => void needed.push(calls);
    const spec = { method, [FIELDS[deadline]]: 1000 };
    // A refused caller with a signal does not return here, as a real one would.
    const longMs = assumedDeadlineMs > 0 ? 0 : deadline === "signal" ? 10_000 : Infinity;
    const lasting = (ms: number): CallSpec => ({
      method,
      [FIELDS[ms > longMs ? "timeout" : deadline]]: ms,
    });
    const story = CASES[name] ?? STORIES[name]!;
    story({ random, store, ranks, queues, other: other!, spec, lasting, expect, mustServe });
    store.run(40_000);
    for (const [calls, when] of needed)
      expect(served(calls) === calls.length, `calls fail ${when}`);
    const { waitingBytes, refused } = store.admission.statistics();
    expect(waitingBytes + store.timers.pending.size === 0, "a request or a timer is left");
    expect(ranks || refused.overload === 0, "calls are refused without overload control");
    const lastPuts = new Map<AdmissionQueue, number>();
    for (const call of store.calls) {
      const { queue, sentMs, leavesMs, startedMs, ticket = 0, hadError = false } = call;
      const isHidden = call.spec.hiddenMs !== undefined;
      const mayProbe = isHidden && ranks && assumedDeadlineMs === 0;
      if (call.probe) expect(mayProbe && call.probe === "due", "a caller is probed needlessly");
      if (startedMs === undefined || isHidden) continue;
      const leftMs = (call.request as { context: Context }).context.maxExecutionDurationMs;
      const isTimely =
        startedMs < leavesMs && startedMs + leftMs <= sentMs + (17 / 16) * (leavesMs - sentMs);
      expect(isTimely && !hadError, "a call runs after its refusal or beyond its time");
      if (call.spec.method !== "RawPut") continue;
      expect(ticket > (lastPuts.get(queue) ?? 0), "a raw write passes an earlier one");
      lastPuts.set(queue, ticket);
    }
    return [name, `${method}, ${deadline}: ${served(store.calls)} of ${store.calls.length} served`];
  },
});
