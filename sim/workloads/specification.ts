/** Makes the generated calls of the specification (`specification/`) on the simulated cluster. */
import type { Key } from "../../engine/base/bytes.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import { pick, type Random } from "../base/random.ts";
import { passed } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import type { Client } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import { ROOT, sample } from "../specification/arguments.ts";
import type { Role } from "../specification/history.ts";
import { OPERATIONS, SPLIT_KEYS } from "../specification/operations.ts";
import { asyncAudit, asyncClient } from "./async-client.ts";
import { callerOf, counted, historyBelow } from "./callers.ts";
import type { BoundParams, ClientContext, WorkloadDefinition } from "./definition.ts";
import { clearLocks } from "./leftovers.ts";
import { libraryOf } from "./library.ts";
import { probeRegions } from "./probes.ts";
import { transactionalSplitter } from "./splitter.ts";

const SPLITS = 4;

interface Params extends BoundParams {
  /** One client for each entry. */
  readonly callers?: readonly (Role | "splits")[];
}

export const SPECIFICATION: WorkloadDefinition<Params> = {
  count: ({ callers = [] }) => callers.length,
  client: specificationClient,
  audit: specificationAudit,
  features: {
    specification: {
      chance: 600_000,
      enable: { callers: ["calls", "calls", "watches", "splits"] },
      happened: /^client: /,
    },
  },
};

const splitKey = (random: Random): Key => pick(random, SPLIT_KEYS) as Key;

function specificationClient(context: ClientContext<Params>): Client {
  const { world, node, name, index, thinkUs, workload } = context;
  const history = historyBelow(world, ROOT);
  const clients = clientState(world);
  clients.isTransactional = true;
  clients.transactionalKeys = splitKey;
  const role = workload.callers![index]!;
  if (role === "splits") return transactionalSplitter(context, SPLITS, splitKey);
  // The simulated transport must not give up on a silent server before the library does.
  if (workload.hasBounds === true) clients.silenceMs = Infinity;
  return asyncClient(world, node, name, (ports, operate) => {
    const caller = callerOf(context, libraryOf(world, ports), history);
    return operate(role === "calls" ? thinkUs : 4 * thinkUs, async (random) => {
      const { kind, arbitrary } = pickNamed(random, "kind", OPERATIONS[role], (one) => one.kind);
      if (kind.startsWith("watch") && caller.host.hasOldNodes()) return;
      const step = sample(arbitrary, () => random.int32());
      await counted(world, caller, `client: ${kind}`, step(caller, undefined));
    });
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
