/**
 * Clients that write, delete and read their own keys during GC. A deleted key must stay deleted.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { Transaction } from "../../engine/client/transaction.ts";
import type { TxnClient } from "../../engine/client/txn-client.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { pickKey, pickNamed } from "../base/decisions/choices.ts";
import type { Client, World } from "../kernel/world.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { MEDIAN, pick, type Random } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, libraryOf, type Mix, mixOf, modeOf, PATIENCE, readerOf } from "./library.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

/** A key, and what it may hold: 0 is nothing. Mutable. */
interface DeletableKey {
  readonly key: string;
  may: Set<number>;
}

interface Digger {
  readonly world: World;
  readonly name: string;
  readonly txn: TxnClient;
  /** Of the operation under way. */
  random: Random;
  readonly mix: Mix;
  lastValue: number;
}

/** Some keys are deleted long before they are looked at again. */
const DELETABLE_KEYS = 24;
/** Values above 255 bytes are stored outside the write record. */
const LENGTHS: readonly number[] = [1, 1, 40, 300];

const deletableKeyName = (client: string, i: number): string =>
  `grave/${client}/${String(i).padStart(2, "0")}`;

export const DELETERS: WorkloadDefinition<Counts<"deleters">> = {
  count: ({ deleters = 0 }) => deleters,
  client: resurrectionClient,
};

function resurrectionClient({ world, node, name, thinkUs }: ClientContext): Client {
  const mix = mixOf(seededDraws(world.decisions, `client/${name}`));
  return asyncClient(world, node, name, async (ports, operate) => {
    const { txn } = libraryOf(world, ports);
    const digger: Digger = { world, name, txn, random: MEDIAN, mix, lastValue: 0 };
    const deletableKeys = Array.from({ length: DELETABLE_KEYS }, (_, i): DeletableKey => {
      return { key: deletableKeyName(name, i), may: new Set([0]) };
    });
    await operate(thinkUs, (random) => {
      digger.random = random;
      // Saved schedules call a delete "bury".
      const act = pickNamed(random, "kind", ACTS, (one) => (one === deleteKey ? "bury" : one.name));
      const place = pickKey(random, DELETABLE_KEYS, (i) => deletableKeyName(name, i));
      return act(digger, deletableKeys[place] as DeletableKey);
    });
  });
}

const write = (digger: Digger, deletableKey: DeletableKey): Promise<void> => {
  digger.lastValue += 1;
  const { lastValue } = digger;
  const value = String(lastValue).padEnd(pick(digger.random, LENGTHS));
  return change(digger, deletableKey, lastValue, (transaction) =>
    transaction.put(deletableKey.key, value),
  );
};

const deleteKey = (digger: Digger, deletableKey: DeletableKey): Promise<void> =>
  change(digger, deletableKey, 0, (transaction) => transaction.delete(deletableKey.key));

async function change(
  { world, name, txn, random, mix }: Digger,
  deletableKey: DeletableKey,
  value: number,
  body: (transaction: Transaction) => Promise<void>,
): Promise<void> {
  const { options } = modeOf(random, mix);
  const failure = await failureOf(txn.transaction(body, { ...options, ...PATIENCE }));
  const isUnknown = failure?.reason === "undetermined";
  const kind = value === 0 ? "bury" : "write a grave";
  const outcome = failure === undefined ? "ok" : isUnknown ? "unknown" : "refused";
  countOutcome(world, name, kind, outcome);
  // An earlier undetermined write has committed below this one, or will conflict with it.
  if (failure === undefined) deletableKey.may = new Set([value]);
  else if (isUnknown) deletableKey.may.add(value);
}

async function visit(
  { world, name, txn, random }: Digger,
  { key, may }: DeletableKey,
): Promise<void> {
  let seen = 0;
  const look = async (): Promise<void> => {
    const snapshot = await txn.snapshot(undefined, {
      ...readerOf(random),
      ...PATIENCE,
    });
    const value = await snapshot.get(key, PATIENCE);
    seen = value === undefined ? 0 : Number(keyFromBytes(value));
  };
  const failure = await failureOf(look());
  countOutcome(world, name, "visit a grave", failure === undefined ? "ok" : "refused");
  if (failure !== undefined) return;
  if (may.has(seen)) return passed(world, "graves");
  const told = (value: number): string => (value === 0 ? "nothing" : String(value));
  const expected = [...may].map(told).join(" or ");
  const text = `${name} finds ${told(seen)} under ${key}, which holds ${expected}`;
  violated(world, "graves", text, { nodes: [name] });
}

const ACTS = [
  [4, write],
  [3, deleteKey],
  [5, visit],
] as const;
