/**
 * Short transactions of every mode on a few keys of several regions, with the default time to live.
 * Some are cancelled at any moment.
 * Without faults none may wait as long as a lock lives: neither for a transaction that has ended,
 * nor in a cycle of waits.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { Ports } from "../../client/core/ports.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import { below, between, pick, type Random } from "../base/random.ts";
import {
  ENDED_TRANSACTIONS,
  GRACE_US,
  isFaultFree,
} from "../checkers/client/ended-transactions.ts";
import { countOutcome } from "../checkers/history.ts";
import { clientState } from "../cluster/client-state.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { Client } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import { asyncAudit, asyncClient } from "./async-client.ts";
import { expect, outcomeOf, splitAt } from "./calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { clearLocks } from "./leftovers.ts";
import { failureOf, libraryOf } from "./library.ts";
import { probeRegions } from "./probes.ts";

const KEYS = 8;
/** Below the time to live of an optimistic lock. */
const TIMEOUT = { timeoutMs: 2500 };
const STEPS = ["get", "get", "put", "put", "put", "delete", "insert", "pause"] as const;
const ISOLATIONS = ["snapshot", "snapshot", "serializable", "read_committed"] as const;

export const CONTENDERS: WorkloadDefinition<Counts<"contenders">> = {
  count: ({ contenders = 0 }) => contenders,
  client: contender,
  audit: lockAudit,
  features: {
    "mixed modes": { chance: 300_000, enable: { contenders: 3 }, happened: /^contend/ },
  },
};

function contender(context: ClientContext): Client {
  const { world, node, name, index, thinkUs } = context;
  clientState(world).isTransactional = true;
  const keyOf = (slot: number): Key => `${tidbPrefix(world)}~contended/${slot}` as Key;
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster, txn } = libraryOf(world, ports);
    let isWarm = false;
    await operate(thinkUs, async (random, number) => {
      if (index === 0 && number % 10 === 9 && number < 30)
        await failureOf(splitAt(cluster, keyOf(between(random, 1, KEYS - 1))));
      const steps = Array.from({ length: between(random, 2, 5) }, () =>
        stepOf(random, ports, keyOf(below(random, KEYS))),
      );
      const signal = new Ending();
      if (below(random, 8) === 0)
        void ports.clock.sleep(below(random, 20), undefined).then(() => signal.abort());
      const options = {
        signal,
        ...TIMEOUT,
        pessimistic: below(random, 3) === 0,
        isolation: pick(random, ISOLATIONS),
        onePC: below(random, 3) > 0,
        asyncCommit: below(random, 3) > 0,
      };
      const body = async (transaction: Transaction): Promise<void> => {
        for (const step of steps) await step(transaction);
      };
      const failure = await failureOf(txn.transaction(body, options));
      const kind = `contend ${options.pessimistic ? "pessimistically" : "optimistically"}`;
      countOutcome(world, name, kind, outcomeOf(failure));
      const isLate =
        failure?.reason === "timeout" || (failure?.reason === "undetermined" && !signal.aborted);
      // The first calls wait for the cluster to start.
      if (isWarm && isFaultFree(world))
        expect(context, ENDED_TRANSACTIONS, !isLate, `is held up: ${failure?.message}`);
      isWarm ||= failure === undefined;
    });
  });
}

/** Waits for the clean-ups first, so that a lock which it meets was left behind. */
export function lockAudit(context: ClientContext): Audit {
  const { world } = context;
  return asyncAudit(context, "waits for clean-ups", async (ports, audit) => {
    await ports.clock.sleep(GRACE_US / 1000, undefined);
    const library = libraryOf(world, ports);
    await clearLocks(world, ports, library.cluster, audit);
    await probeRegions(world, ports, library, audit);
    await clearLocks(world, ports, library.cluster, audit);
  });
}

function stepOf(random: Random, { clock }: Ports, key: Key): (t: Transaction) => Promise<unknown> {
  const [step, pauseMs] = [pick(random, STEPS), below(random, 30)];
  if (step === "pause") return () => clock.sleep(pauseMs, undefined);
  return step === "get" || step === "delete"
    ? (t) => t[step](key, TIMEOUT)
    : (t) => t[step](key, "x", TIMEOUT);
}
