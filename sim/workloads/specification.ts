/** Makes the generated calls of the specification (`specification/`) on the simulated cluster. */
import type { Key } from "../../engine/base/bytes.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import { pick, type Random } from "../base/random.ts";
import { passed } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import type { Client } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import { ROOT, sample } from "../specification/arguments.ts";
import { EXTREME_OPERATIONS, withExactArguments } from "../specification/extreme-calls.ts";
import { EXTREME_KEYS } from "../specification/extremes.ts";
import type { Role } from "../specification/history.ts";
import { OPERATIONS, SPLIT_KEYS } from "../specification/operations.ts";
import { scan, viewOf } from "../specification/reads.ts";
import { asyncAudit, asyncClient } from "./async-client.ts";
import { callerOf, counted, historyBelow } from "./callers.ts";
import type {
  BoundParams,
  ClientContext,
  ExtremeParams,
  WorkloadDefinition,
} from "./definition.ts";
import { clearLocks, untilItSucceeds } from "./leftovers.ts";
import { libraryOf } from "./library.ts";
import { probeRegions } from "./probes.ts";
import { transactionalSplitter } from "./splitter.ts";

const SPLITS = 4;

interface Params extends BoundParams, ExtremeParams {
  /** One client for each entry. */
  readonly callers?: readonly (Role | "splits")[];
}

export const SPECIFICATION: WorkloadDefinition<Params> = {
  count: ({ callers = [] }) => callers.length,
  client: specificationClient,
  audit: (context) =>
    (context.workload.hasExtremes === true ? scanAudit : specificationAudit)(context),
  features: {
    specification: {
      chance: 600_000,
      enable: { callers: ["calls", "calls", "watches", "splits"] },
      happened: /^client: /,
    },
  },
};

function specificationClient(context: ClientContext<Params>): Client {
  const { world, node, name, index, thinkUs, workload } = context;
  const { hasExtremes = false } = workload;
  const history = historyBelow(world, hasExtremes ? "" : ROOT);
  const splitKeys = hasExtremes ? EXTREME_KEYS.slice(1) : SPLIT_KEYS;
  const splitKey = (random: Random): Key => pick(random, splitKeys) as Key;
  const clients = clientState(world);
  clients.isTransactional = true;
  clients.transactionalKeys = splitKey;
  const role = workload.callers![index]!;
  if (role === "splits") return transactionalSplitter(context, SPLITS, splitKey);
  // The simulated transport must not give up on a silent server before the library does.
  if (workload.hasBounds === true) clients.silenceMs = Infinity;
  return asyncClient(world, node, name, (ports, operate) => {
    const library = libraryOf(world, ports);
    let omitsUndefined = false;
    const txn = hasExtremes ? withExactArguments(library.txn, () => omitsUndefined) : library.txn;
    const caller = callerOf(context, { ...library, txn }, history);
    const operations = hasExtremes && role === "calls" ? EXTREME_OPERATIONS : OPERATIONS[role];
    return operate(role === "calls" ? thinkUs : 4 * thinkUs, async (random, number) => {
      omitsUndefined = number % 2 === 0;
      const { kind, arbitrary } = pickNamed(random, "kind", operations, (one) => one.kind);
      const step = sample(arbitrary, () => random.int32(), hasExtremes);
      await counted(world, caller, `client: ${kind}`, step(caller, undefined));
    });
  });
}

/** A region that begins at the longest key has no room for a probe, so this audit only reads. */
function scanAudit(context: ClientContext): Audit {
  const { world } = context;
  return asyncAudit(context, "starts", async (ports, audit) => {
    const library = libraryOf(world, ports);
    await clearLocks(world, ports, library.cluster, audit);
    passed(world, "leftover locks");
    audit.doing = "reads all keys";
    const caller = callerOf(context, library, historyBelow(world, ""));
    await untilItSucceeds(ports, () => scan(caller, viewOf(caller), {}));
  });
}

export function specificationAudit(context: ClientContext): Audit {
  const { world } = context;
  return asyncAudit(context, "starts", async (ports, audit) => {
    const library = libraryOf(world, ports);
    await clearLocks(world, ports, library.cluster, audit);
    await probeRegions(world, ports, library, audit);
    passed(world, "leftover locks");
  });
}
