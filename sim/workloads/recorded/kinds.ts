/** The kinds of recorded operations. Each exposes a known anomaly. */
import { decide } from "../../base/decisions/choices.ts";
import { below, between, chance, pick } from "../../base/random.ts";
import { ignore } from "../../specification/caller.ts";
import { snapshot, timestamp } from "../../specification/client-calls.ts";
import { batchGet, get, scan, type View, viewOf } from "../../specification/reads.ts";
import type { Open } from "../../specification/transactions.ts";
import { failureOf, type Mode, PATIENCE, readerOf } from "../library.ts";
import type { Pool } from "./pools.ts";
import { relapse, twins } from "./rollbacks.ts";
import type { Writer } from "./writer.ts";

type Kind = (writer: Writer, mode: Mode) => Promise<void>;
type Body = (writer: Writer, open: Open) => Promise<unknown>;

/** Some transactions think for longer than locks live. */
const LONG_THOUGHT_MS = 5000;
/** Keys that are written together: as many as make resolvers clear a whole region at once. */
const MANY_KEYS = 18;
const MOST_APPENDS = 48;
/** With a short TTL, appends that wait for a leader would send mostly heartbeats. */
const APPEND_TTL_MS = 3000;

const inTransaction =
  (body: Body): Kind =>
  (writer, mode) =>
    writer.transaction(mode, (open) => body(writer, open));

const think = (writer: Writer): Promise<void> =>
  writer.sleep(below(writer.random, LONG_THOUGHT_MS) / writer.shared.speedup);

const element = (name: string, number: number): string =>
  `${name}/${String(number).padStart(3, "0")}`;

/** Several accesses, sometimes with a long pause. */
const someSteps = (pool: "lists" | "registers"): Kind =>
  inTransaction(async (writer, open) => {
    const { random } = writer;
    const count = decide(random, "count", between(random, 1, 6));
    const thoughtAt = chance(random, 40_000) ? below(random, count) : -1;
    for (let i = 0; i < count; i++) {
      if (i === thoughtAt) await think(writer);
      if (i > 0 && chance(random, 250_000)) await writer.tryLock(open);
      await access(writer, open, writer.shared[pool]);
    }
  });

/** Appends to a list, writes or deletes a register, or reads one key or all that are in use. */
function access(writer: Writer, open: Open, pool: Pool): Promise<unknown> {
  const { random, shared, caller } = writer;
  const key = pool.draw(random);
  if (decide(random, "writes", chance(random, 450_000))) {
    pool.use(key);
    if (pool === shared.lists) return writer.append(open, key);
    return writer.write(
      open,
      key,
      decide(random, "removes", chance(random, 150_000)) ? "delete" : "put",
    );
  }
  if (decide(random, "reads all", chance(random, 150_000)))
    return batchGet(caller, open, pool.names, PATIENCE);
  return writer.read(open, key, decide(random, "locks", chance(random, 250_000)));
}

function scanSet({ caller, random }: Writer, view: View, set: string): Promise<unknown> {
  const [reverse, pageSize] = [chance(random, 300_000), pick(random, [1, 3, 64])];
  return scan(caller, view, { start: `${set}/`, end: `${set}0`, reverse, pageSize, ...PATIENCE });
}

/** Adds elements to a set, takes some away, and scans it. */
const useSet: Body = async (writer, open) => {
  const { shared, random } = writer;
  const set = shared.sets.draw(random);
  if (chance(random, 400_000)) await scanSet(writer, open, set);
  const count = between(random, 0, 2);
  for (let i = 0; i < count; i++) await writer.write(open, element(set, shared.sets.use(set)));
  const known = [...shared.written].filter((key) => key.startsWith(`${set}/`));
  const victim = known[below(random, Math.max(1, known.length))];
  if (victim !== undefined && chance(random, 200_000)) await writer.write(open, victim, "delete");
  if (count === 0 || chance(random, 300_000)) await scanSet(writer, open, set);
};

/** Reads both keys of a pair and writes one: the pattern of write skew. */
const skew = (locks: boolean): Kind =>
  inTransaction(async (writer, open) => {
    const { shared, random } = writer;
    const pool = locks ? shared.lockingSkews : shared.skews;
    const pair = pool.draw(random);
    const keys = (chance(random, 500_000) ? ["a", "b"] : ["b", "a"]).map((one) => `${pair}/${one}`);
    for (const key of keys) await writer.read(open, key, locks);
    if (chance(random, 50_000)) await think(writer);
    pool.use(pair);
    await writer.write(open, keys[chance(random, 500_000) ? 0 : 1]!);
  });

/** Inserts a key that others insert and delete as well. */
const useUnique: Body = async (writer, open) => {
  const { shared, random } = writer;
  const key = shared.inserts.take(random);
  if (chance(random, 300_000)) await access(writer, open, shared.registers);
  await writer.write(
    open,
    key,
    decide(random, "inserts", chance(random, 600_000)) ? "insert" : "delete",
  );
};

const useMany: Body = async (writer, open) => {
  const { shared, random, caller } = writer;
  const name = shared.many.draw(random);
  const keys = Array.from({ length: MANY_KEYS }, (_, i) => element(name, i));
  if (decide(random, "reads all", chance(random, 400_000)))
    return batchGet(caller, open, keys, PATIENCE);
  shared.many.use(name);
  for (const key of keys) await writer.write(open, key);
  return chance(random, 700_000) && writer.tryLock(open);
};

/** A pessimistic transaction that lasts many times its lock TTL. */
const longTransaction: Kind = (writer, drawn) => {
  const { shared, random } = writer;
  const options = { ...drawn.options, pessimistic: true, lockTtlMs: pick(random, [300, 1000]) };
  const count = between(random, 2, 4);
  return writer.transaction({ how: "pessimistic, for long", options }, async (open) => {
    for (let i = 0; i < count; i++) {
      if (i > 0) await writer.sleep(between(random, 200, 4000) / shared.speedup);
      const key = shared.longTransactions.draw(random);
      const writes = chance(random, 500_000);
      if (writes) shared.longTransactions.use(key);
      await (writes ? writer.write(open, key) : writer.read(open, key, true));
    }
  });
};

/**
 * Transactions that begin together share timestamp requests, steps, Raft messages and log writes.
 * Each appends to a list of its own. Half of them first read or append to any other list.
 */
const appends: Kind = async (writer, drawn) => {
  const { random, caller } = writer;
  const { logs, lists } = writer.shared;
  const count = decide(random, "count", between(random, 16, MOST_APPENDS));
  const first = below(random, logs.names.length);
  const usual = {
    pessimistic: false,
    asyncCommit: true,
    onePC: true,
    isolation: "snapshot",
  } as const;
  const { how, options } = chance(random, 250_000)
    ? drawn
    : { how: "optimistic async or one-phase", options: usual };
  const mode = { how, options: { ...options, lockTtlMs: APPEND_TTL_MS } };
  const run = (_: unknown, i: number): Promise<void> => {
    const { names } = logs;
    const key = names[(first + i) % names.length]!;
    const other = pick(random, chance(random, 50_000) ? lists.names : names);
    const extra = below(random, 4);
    logs.use(key);
    return writer.transaction(mode, async (open) => {
      if (extra === 0) await writer.append(open, other);
      else if (extra === 1) await writer.read(open, other, false);
      await writer.append(open, key);
    });
  };
  // Otherwise each transaction would wait for the cluster by itself.
  if (await failureOf(get(caller, viewOf(caller), logs.names[first]!, PATIENCE))) return;
  await Promise.all(Array.from({ length: count }, run));
};

/** Reads keys of several pools at one timestamp, sometimes a past one, from any replica. */
const readSnapshot: Kind = async (writer) => {
  const { shared, caller, random } = writer;
  const { instants, lists, registers, skews, sets } = shared;
  const isPast = instants.length > 0 && chance(random, 300_000);
  // Mostly a recent one, around which transactions are still committing.
  const back = Math.min(chance(random, 500_000) ? 10 : Infinity, instants.length);
  const at = isPast ? instants.at(-1 - below(random, back))! : "now";
  const read = async (): Promise<void> => {
    const view = await snapshot(caller, at, { ...readerOf(random, shared.readers), ...PATIENCE });
    const set = sets.draw(random);
    if (chance(random, 300_000)) await scanSet(writer, view, set);
    else {
      const keys = [...lists.names, ...registers.names, `${skews.draw(random)}/a`];
      await batchGet(caller, view, keys, PATIENCE);
    }
    if (!isPast) instants.push(view.reader.timestamp);
  };
  writer.count((await failureOf(read())) ? "refused" : "ok");
};

const readInstants: Kind = async (writer) => {
  const { shared, caller, random } = writer;
  for (let left = pick(random, [2, between(random, 2, 6)]); left > 0; left--) {
    const ts = await timestamp(caller, PATIENCE).catch(ignore);
    writer.count(ts === undefined ? "refused" : "ok");
    if (ts === undefined) return;
    shared.instants.push(ts);
  }
};

/** By the names that schedules have. */
export const KINDS: Readonly<Record<string, Kind>> = {
  lists: someSteps("lists"),
  registers: someSteps("registers"),
  set: inTransaction(useSet),
  skew: skew(false),
  "locking skew": skew(true),
  insert: inTransaction(useUnique),
  many: inTransaction(useMany),
  snapshot: readSnapshot,
  instants: readInstants,
  twins,
  relapse,
  vigil: longTransaction,
  appends,
};
