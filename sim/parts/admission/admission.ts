/** The part `admission`: each step is a load on a new model of a store, and what it leaves. */
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { pick } from "../../base/random.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import type { Part } from "../part.ts";
import { CASES } from "./cases.ts";
import { ModelStore, type Spec } from "./model.ts";
import { served, type Setting, STORIES } from "./stories.ts";

const CHECK = checkName("laws of admission");
const DRAWN = 8;
const STATED = { deadline: "timeout" } as const;

export const admissionPart: Part = (world) => ({
  steps: DRAWN + Object.keys(CASES).length,
  meanGapUs: 1000,
  step(random, number) {
    const drawn = pick(random, [...Object.keys(STORIES), "spike", "spike", "own transaction"]);
    const name = Object.keys(CASES)[number - DRAWN] ?? drawn;
    const method = pick(random, ["KvGet", "KvScan", "KvPrewrite", "RawPut"] as const);
    const deadline = pick(random, ["signal", "timeout", "grpc-timeout", "hidden"] as const);
    const assumedDeadlineMs = pick(random, [0, 0, 0, 1000]);
    const store = new ModelStore({ ranks: random() < 0.85, assumedDeadlineMs });
    const [other, ...queues] = Array.from(
      { length: pick(random, [2, 5]) },
      () => new AdmissionQueue(store),
    );
    const expect: Setting["expect"] = (holds, problem) =>
      holds ? passed(world, CHECK) : violated(world, CHECK, `${name}, ${deadline}: ${problem}`, {});
    const needed: Parameters<Setting["mustServe"]>[] = [];
    const mustServe: Setting["mustServe"] = (...calls) => void needed.push(calls);
    const spec = { method, deadline, ms: 1000 };
    // A refused caller with a signal does not return here, as a real one would.
    const longMs = assumedDeadlineMs > 0 ? 0 : deadline === "signal" ? 10_000 : Infinity;
    const lasting = (ms: number): Spec => ({ ...spec, ms, ...(ms > longMs && STATED) });
    const story = CASES[name] ?? STORIES[name]!;
    story({ random, store, queues, other: other!, spec, lasting, expect, mustServe });
    store.run(40_000);
    for (const [calls, when] of needed)
      expect(served(calls) === calls.length, `calls fail ${when}`);
    const { waitingBytes, refused } = store.admission.statistics();
    expect(waitingBytes + store.timers.size === 0, "a request or a timer is left");
    expect(
      store.config.ranks || refused.overload === 0,
      "calls are refused without overload control",
    );
    const lastPuts = new Map<AdmissionQueue, number>();
    for (const { queue, sentMs, ms = Infinity, start, error, ...call } of store.calls) {
      const mayProbe = call.deadline === "hidden" && store.config.ranks && assumedDeadlineMs === 0;
      if (call.probe) expect(mayProbe && call.probe === "due", "a caller is probed needlessly");
      if (start === undefined || call.deadline === "hidden") continue;
      const leftMs = (start.request as { context: Context }).context.maxExecutionDurationMs;
      const isTimely = start.atMs < sentMs + ms && start.atMs + leftMs <= sentMs + (17 / 16) * ms;
      expect(isTimely && error === undefined, "a call runs after its refusal or beyond its time");
      if (call.method !== "RawPut") continue;
      expect(start.ticket > (lastPuts.get(queue) ?? 0), "a raw write passes an earlier one");
      lastPuts.set(queue, start.ticket);
    }
    return [name, `${method}, ${deadline}: ${served(store.calls)} of ${store.calls.length} served`];
  },
});
