/** Runs the specification of the client library (`specification/`) on the simulated cluster. */
import { type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { allows } from "../../engine/base/features.ts";
import { Ending } from "../../engine/client/signals.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import { pick, type Random } from "../base/random.ts";
import { watchExpiredGarbage } from "../checkers/expired-garbage.ts";
import { countOutcome } from "../checkers/history.ts";
import { transactionSafePoint } from "../checkers/safe-points.ts";
import { atEnd, checkName, passed, violated } from "../checkers/verdict.ts";
import { sharedArchive } from "../checkers/version-archive.ts";
import { EPOCH_MS } from "../clock/clock.ts";
import { clientState } from "../cluster/client-state.ts";
import { failoverMs, hasTrueClocks, pausedMs } from "../cluster/fault-log.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { perRun } from "../kernel/run-state.ts";
import type { Client } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import { ROOT, sample } from "../specification/arguments.ts";
import { Caller, type Host, ignore, reasonOf } from "../specification/caller.ts";
import { History } from "../specification/history.ts";
import { judge } from "../specification/judge.ts";
import { OPERATIONS, SPLIT_KEYS } from "../specification/operations.ts";
import { asyncClient } from "./async-client.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";
import { clearLocks } from "./leftovers.ts";
import { libraryOf } from "./library.ts";
import { probeRegions } from "./probes.ts";
import { transactionalSplitter } from "./transactional-splitter.ts";

const CHECK = checkName("specification");
const SPLITS = 4;

interface Params {
  /** One client for each entry. */
  readonly callers?: readonly ("calls" | "watches" | "own keys" | "splits")[];
  /** Whether the scenario has the default timeouts and no overload, as the failover bound needs. */
  readonly hasBounds?: boolean;
}

export const SPECIFICATION: WorkloadDefinition<Params> = {
  count: ({ callers = [] }) => callers.length,
  client: specificationClient,
  audit: specificationAudit,
  features: {
    specification: {
      chance: 600_000,
      enable: { callers: ["calls", "calls", "watches", "splits"] },
      happened: CHECK,
    },
  },
};

const splitKey = (random: Random): Key => pick(random, SPLIT_KEYS) as Key;

const historyOf = perRun((world) => {
  const history = new History();
  const archive = sharedArchive(world);
  const clients = clientState(world);
  clients.isTransactional = true;
  clients.transactionalKeys = splitKey;
  watchExpiredGarbage(world, archive);
  atEnd(world, () => {
    // The locks of a lost region are never resolved.
    if (unavailableOf(world).lost.length > 0) return;
    const versions = [...archive.versions.values()]
      .flatMap((byCommit) => [...byCommit.values()])
      .filter(({ key, type }) => type !== "lock" && key.startsWith(ROOT) && !key.endsWith("probe"))
      .map((version) => ({ ...version, value: version.value && keyFromBytes(version.value) }));
    const problem = judge(history, versions, hasTrueClocks(world));
    if (problem === undefined) passed(world, CHECK, history.entries.length);
    else violated(world, CHECK, problem, { nodes: [] });
  });
  return history;
});

function specificationClient(context: ClientContext<Params>): Client {
  const { world, node, name, index, thinkUs, workload, faults, faultRules = [] } = context;
  const history = historyOf(world);
  const role = workload.callers![index]!;
  if (role === "splits") return transactionalSplitter(world, node, name, SPLITS, splitKey);
  // The simulated transport must not give up on a silent server before the library does.
  if (workload.hasBounds === true) clientState(world).silenceMs = Infinity;
  let hasLevel = false;
  const trueUs = (ms: number): number => (ms - EPOCH_MS) * 1000;
  return asyncClient(world, node, name, (ports, operate) => {
    const host: Host = {
      nowMs: () => EPOCH_MS + world.timeUs / 1000,
      sleep: (ms, signal) => ports.clock.sleep(ms, signal),
      controller() {
        const signal = new Ending();
        return { signal, abort: () => signal.abort() };
      },
      fail: (problem) => violated(world, CHECK, `${name}: ${problem}`, { nodes: [name] }),
      delayMs: (sinceMs) => pausedMs(world, name, trueUs(sinceMs)),
      boundMs: () => (workload.hasBounds === true ? failoverMs(world) : undefined),
      safePoint: () => transactionSafePoint(world, undefined),
      hasOldNodes: () =>
        !(hasLevel ||= world.members.some(({ state }) =>
          allows(state?.catalog.level ?? 0, "expiry"),
        )),
      isUndisturbed: faults.length + faultRules.length === 0,
    };
    const caller = new Caller(name, libraryOf(world, ports).txn, host, history);
    return operate(role === "calls" ? thinkUs : 4 * thinkUs, async (random) => {
      const { kind, arbitrary } = pickNamed(random, "kind", OPERATIONS[role], (one) => one.kind);
      if (kind.startsWith("watch") && host.hasOldNodes()) return;
      const outcome = await sample(arbitrary, () => random.int32())(caller, undefined).then(
        () => "ok" as const,
        (error: unknown) =>
          ignore(error) ?? (reasonOf(error) === "undetermined" ? "unknown" : "refused"),
      );
      countOutcome(world, name, `client: ${kind}`, outcome);
    });
  });
}

function specificationAudit({ world, node, name }: ClientContext): Audit {
  const client = asyncClient(world, node, name, async (ports) => {
    const library = libraryOf(world, ports);
    await clearLocks(world, ports, library.cluster, audit);
    await probeRegions(world, ports, library, audit);
    passed(world, "leftover locks");
    audit.done = true;
  });
  const audit: Audit = { client, doing: "starts", done: false, seen: new Map() };
  return audit;
}
