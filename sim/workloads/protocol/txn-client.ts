/** Calls every method of the transactional client with every option, and compares with maps. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { ReplicaOptions } from "../../../engine/client/reading.ts";
import { Ending } from "../../../engine/client/signals.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import { TxnClient } from "../../../engine/client/txn-client.ts";
import { failureOf, PATIENCE } from "../library.ts";
import { clientKeys, expectFailure, optional, readThrough } from "./client-reads.ts";
import type { Contents, ReadKeys } from "./client-reads.ts";
import type { Round } from "./round.ts";
import type { StoreRound } from "./store-round.ts";

interface Database {
  readonly client: TxnClient;
  /** What each commit has left, oldest first. */
  readonly states: { readonly ts: bigint; readonly contents: Contents }[];
}

export async function txnClientRound(round: StoreRound): Promise<void> {
  round.keys = clientKeys(round);
  const client = new TxnClient(round.connection.cluster);
  const database: Database = {
    client,
    states: [{ ts: await client.timestamp(PATIENCE), contents: new Map() }],
  };
  for (let i = 0; i < 6; i++) {
    await runTransaction(round, database);
    if (round.oneIn(6)) await round.split(round.oneOf(round.keys));
    const now = await client.timestamp(PATIENCE);
    const ts = round.oneOf([now, round.oneOf(database.states).ts - round.oneOf([0n, 1n])]);
    const contents = database.states.findLast((state) => state.ts <= ts)?.contents ?? new Map();
    round.expect(
      ...(await readThrough(
        round,
        await client.snapshot(ts, replicaOptions(round)),
        contents,
        PATIENCE,
      )),
    );
  }
  const { transaction: safePoint } = await round.connection.cluster.placement.safePoints(
    round.backoff(),
  );
  const ancient = await client.snapshot(1n);
  await expectFailure(
    round,
    "a get at timestamp 1",
    ancient.get(round.prefix, PATIENCE),
    safePoint > 1n ? "expired" : undefined,
  );
  await expectFailure(round, "a snapshot at timestamp 0", client.snapshot(0n), "misuse");
}

const replicaOptions = (round: Round): ReplicaOptions =>
  round.oneOf<ReplicaOptions>([
    {},
    { replicaRead: "follower" },
    { staleRead: true },
    { replicaRead: "any", matchLabels: { host: "host2" } },
  ]);

/** Applies committed writes; undefined is a delete. */
function overlaid(contents: Contents, writes: ReadonlyMap<Key, string | undefined>): Contents {
  const all = [...new Map([...contents, ...writes])];
  return new Map(all.filter((entry): entry is [Key, string] => entry[1] !== undefined));
}

async function runTransaction(round: StoreRound, database: Database): Promise<void> {
  const { client, states } = database;
  const pessimistic = round.oneIn(2);
  const isolation = round.oneOf(["snapshot", "read_committed"]);
  const mode = {
    pessimistic,
    isolation,
    asyncCommit: round.oneIn(2),
    onePC: round.oneIn(2),
    lockTtlMs: 3000,
  };
  const txn = await client.begin({ ...mode, ...replicaOptions(round), ...PATIENCE });
  const atStart = states.at(-1)!.contents;
  const contested = round.oneIn(2) ? await commitRival(round, database) : undefined;
  const latest = states.at(-1)!.contents;
  const writes = new Map<Key, string | undefined>();
  const keys = round.someOf(round.keys, 4);
  const read: ReadKeys = { seen: new Set(), requested: new Set() };
  const changed = pessimistic && isolation === "snapshot" ? contested : undefined;
  try {
    for (const key of [...keys, keys[0]!]) {
      if (!(await writeKeyOf(round, txn, key, { writes, latest, pessimistic, changed, read })))
        return;
      const visible = overlaid(isolation === "snapshot" ? atStart : latest, writes);
      round.expect(...(await readThrough(round, txn, visible, PATIENCE, read)));
    }
    if (round.oneIn(5)) return;
    if (!pessimistic && contested !== undefined && keys.includes(contested)) {
      await expectFailure(round, "a commit after a rival's", txn.commit(PATIENCE), "conflict");
    } else {
      states.push({ ts: (await txn.commit(PATIENCE))!, contents: overlaid(latest, writes) });
    }
    await expectFailure(round, "a get after the commit", txn.get(round.prefix), "misuse");
  } finally {
    const signal = new Ending();
    const rollingBack = txn.rollback({ signal });
    if (round.oneIn(2)) signal.abort();
    await rollingBack;
    await txn.settled();
  }
}

/** Commits a put while the other transaction is open, and returns its key. */
async function commitRival(round: StoreRound, { client, states }: Database): Promise<Key> {
  const [key, value] = [round.oneOf(round.keys), keyFromBytes(round.value())];
  const rival = await client.begin(PATIENCE);
  await rival.put(key, value);
  states.push({
    ts: (await rival.commit(PATIENCE))!,
    contents: new Map(states.at(-1)!.contents).set(key, value),
  });
  await rival.settled();
  return key;
}

interface Model {
  readonly writes: Map<Key, string | undefined>;
  readonly latest: Contents;
  readonly pessimistic: boolean;
  /** The rival's key, if the transaction validates its reads. */
  readonly changed: Key | undefined;
  readonly read: ReadKeys;
}

/**
 * False after a conflict. The first write of the rival's key must have one if the transaction has
 * seen that key in its snapshot, and must not if no read has requested it.
 */
async function writeKeyOf(
  round: StoreRound,
  txn: Transaction,
  key: Key,
  { writes, latest, pessimistic, changed, read }: Model,
): Promise<boolean> {
  const value = keyFromBytes(round.value());
  const current = overlaid(latest, writes).get(key);
  const action = round.oneOf(["put", "insert", "delete", "lock"]);
  if (action === "lock") {
    if (!pessimistic) await txn.lockKeys([key], PATIENCE);
    else {
      const locked = await txn.getForUpdate(key, PATIENCE);
      round.expect({ getForUpdate: key }, optional(locked), optional(current));
    }
    return true;
  }
  const exists = action === "insert" && current !== undefined && (pessimistic || writes.has(key));
  const writing =
    action === "delete"
      ? txn.delete(key, PATIENCE)
      : txn[exists || current === undefined ? action : "put"](key, value, PATIENCE);
  if (key === changed && !writes.has(key) && read.requested.has(key)) {
    if (read.seen.has(key) || (await failureOf(writing))?.reason === "conflict") {
      await expectFailure(round, `a write of ${key} after a rival's`, writing, "conflict");
      return false;
    }
  }
  if (exists) await expectFailure(round, `an insert of ${key}`, writing, "exists");
  else {
    await writing;
    writes.set(key, action === "delete" ? undefined : value);
  }
  return true;
}
