/**
 * Each client moves money between two accounts in one transaction, or reads all accounts at one
 * timestamp. The balances must add up at once, and the specification judges every call at the end.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { decide, pickKey, pickNamed } from "../base/decisions/choices.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { below, between, chance, type Random } from "../base/random.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import { perRun } from "../kernel/run-state.ts";
import type { Client, World } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import type { Caller, Step } from "../specification/caller.ts";
import { snapshot } from "../specification/client-calls.ts";
import { batchGet, get, scan } from "../specification/reads.ts";
import { getForUpdate, type Open, transaction, write } from "../specification/transactions.ts";
import { asyncAudit, asyncClient } from "./async-client.ts";
import { callerOf, counted, historyBelow } from "./callers.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { clearLocks, untilItSucceeds } from "./leftovers.ts";
import {
  boundedCommits,
  boundOf,
  failureOf,
  libraryOf,
  mixOf,
  type Mode,
  modeOf,
  PATIENCE,
  readerOf,
} from "./library.ts";
import { probeRegions } from "./probes.ts";

const ACTS = [
  [600_000, "transfer"],
  [400_000, "look"],
] as const;

const OPENING = 100;
const RETRY_MS = 200;
/** Some transactions think for longer than locks live. */
const LONG_THOUGHT_MS = 5000;

const accountKey = (account: number): string => `bank/${String(account).padStart(3, "0")}`;
const accountsOf = (world: World): string[] =>
  Array.from({ length: world.knobs.slots }, (_, account) => accountKey(account));

/** Formats an amount with the length of this seed's values. */
const moneyOf = (world: World, amount: number): string =>
  String(amount).padStart(world.knobs.valueBytes);

const bankOf = perRun((world) => {
  const random = seededDraws(world.decisions, "bank");
  clientState(world).isTransactional = true;
  // Between accounts, and in the middle of their entries.
  clientState(world).transactionalKeys = (draws) =>
    (accountKey(below(draws, world.knobs.slots)) +
      (chance(draws, 300_000) ? "/client3" : "")) as Key;
  return { mix: mixOf(random), boundMs: boundOf(random), history: historyBelow(world, "bank/") };
});

/** The bank uses transactions, so the scenario must have no raw clients on shared keys. */
export const BANK: WorkloadDefinition<Counts<"bank">> = {
  count: ({ bank = 0 }) => bank,
  client: bankClient,
  audit: bankAudit,
};

function bankClient(context: ClientContext): Client {
  const { world, node, name, thinkUs } = context;
  const { mix, boundMs, history } = bankOf(world);
  return asyncClient(world, node, name, async (ports, operate) => {
    const caller = callerOf(context, libraryOf(world, boundedCommits(ports, boundMs)), history);
    if (!(await openBank(world, caller))) return;
    const past: bigint[] = [];
    await operate(thinkUs, async (random, number) => {
      if (pickNamed(random, "kind", ACTS) === "transfer") {
        const mode = modeOf(random, mix);
        await counted(world, caller, mode.how, transfer(world, caller, mode, random, number));
        return;
      }
      const [whole, from] = [decide(random, "entries", chance(random, 500_000)), readerOf(random)];
      const at = from.staleRead
        ? past[decide(random, "moment", below(random, Math.max(1, past.length)))]
        : undefined;
      const where = from.staleRead ? "anywhere" : `by ${from.replicaRead ?? "leaders"}`;
      const kind = `read${at ? " of the past" : ""} of all ${whole ? "entries" : "accounts"} ${where}`;
      const looking = look(world, caller, whole, at ?? "now", from).then((ts) => past.push(ts));
      await counted(world, caller, kind, looking);
    });
  });
}

/** Creates the missing accounts. False if clients are stopped before that. */
async function openBank(world: World, caller: Caller): Promise<boolean> {
  const text = moneyOf(world, OPENING);
  const body = accountsOf(world).map(
    (key): Step<Open> =>
      async (_, open) =>
        (await get(caller, open, key, PATIENCE)) ?? write(caller, open, "put", { key, text }),
  );
  while (world.phase === "liveness" || clientState(world).clientsActive) {
    if (!(await failureOf(transaction(caller, "transaction", PATIENCE, body)))) return true;
    await caller.host.sleep(RETRY_MS, undefined);
  }
  return false;
}

/** Also writes an entry, which no other transfer does. */
function transfer(
  world: World,
  caller: Caller,
  { options }: Mode,
  random: Random,
  number: number,
): Promise<unknown> {
  const accounts = accountsOf(world);
  const first = pickKey(random, accounts.length, accountKey);
  const other = (nth: number): string => accountKey((first + 1 + nth) % accounts.length);
  const [from, to] = [accountKey(first), other(pickKey(random, accounts.length - 1, other))];
  const amount = decide(random, "amount", between(random, 1, 20), (said) => said > 0);
  // In both orders, so that there are deadlocks.
  const keys = decide(random, "forward", chance(random, 500_000)) ? [from, to] : [to, from];
  const method = decide(random, "inserts", chance(random, 500_000)) ? "insert" : "put";
  const drawnMs = chance(random, 30_000) ? below(random, LONG_THOUGHT_MS) : 0;
  const thoughtMs = decide(random, "thoughtMs", drawnMs);
  const read = options.pessimistic && amount % 4 !== 0 ? getForUpdate : get;
  const body: Step<Open> = async (_, open) => {
    for (const key of keys) {
      const held = Number(await read(caller, open, key, PATIENCE));
      const text = moneyOf(world, held + (key === from ? -amount : amount));
      await write(caller, open, "put", { key, text, options: PATIENCE });
    }
    if (thoughtMs > 0) await caller.host.sleep(thoughtMs, undefined);
    const entry = { key: `${from}/${caller.name}-${number}`, text: moneyOf(world, amount) };
    await write(caller, open, method, { ...entry, options: PATIENCE });
  };
  return transaction(caller, "transaction", { ...options, ...PATIENCE }, [body]);
}

/** Reads all accounts, and the entries if `whole`. Returns the timestamp. */
async function look(
  world: World,
  caller: Caller,
  whole: boolean,
  at: bigint | "now",
  from: Parameters<typeof snapshot>[2],
  pageSize: number = 64,
): Promise<bigint> {
  const [accounts, client, beginUs] = [accountsOf(world), caller.name, world.timeUs];
  const view = await snapshot(caller, at, { ...PATIENCE, ...from });
  const pairs = whole
    ? await scan(caller, view, { start: "bank/", end: "bank0", pageSize, ...PATIENCE })
    : await batchGet(caller, view, accounts, PATIENCE);
  const balances = accounts.map((key) => Number(pairs.find((one) => one.key === key)?.value));
  const [sum, expected] = [balances.reduce((a, b) => a + b), accounts.length * OPENING];
  const { timestamp } = view.reader;
  const text = `${client} reads at timestamp ${timestamp}: the balances are ${balances.join(", ")}: together ${sum}, not ${expected}`;
  const operations = [{ client, beginUs, endUs: world.timeUs }];
  if (sum === expected) passed(world, "whole transfers");
  else violated(world, "whole transfers", text, { operations });
  return timestamp;
}

/** Clears the locks that are left, locks and reads every account, and commits in every region. */
function bankAudit(context: ClientContext): Audit {
  const { world } = context;
  return asyncAudit(context, "starts", async (ports, audit) => {
    const library = libraryOf(world, ports);
    const caller = callerOf(context, library, bankOf(world).history);
    audit.doing = "opens the bank";
    await openBank(world, caller);
    await clearLocks(world, ports, library.cluster, audit);
    audit.doing = "locks every account";
    await untilItSucceeds(ports, () =>
      library.txn.transaction((t) => t.lockKeys(accountsOf(world))),
    );
    audit.doing = "reads every entry";
    // A disk that stays slow reads no larger page within the timeout, if the store has no cache.
    await untilItSucceeds(ports, () => look(world, caller, true, "now", {}, 8));
    await probeRegions(world, ports, library, audit);
    await clearLocks(world, ports, library.cluster, audit);
    passed(world, "leftover locks");
  });
}
