/** Writes values that expire, and reads them around their expiry, also in transactions. */
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { Snapshot } from "../../../engine/client/snapshot.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import type { Observation } from "../../checkers/application.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { PATIENCE, readerOf } from "../library.ts";
import {
  anyMode,
  contentsOf,
  keyRange,
  type Operation,
  scanAll,
  seenOf,
  sessionKey,
  SESSIONS,
} from "./application.ts";

/** From less than a commit takes to more than versions are kept. */
const LIFE_TIMES_MS = [undefined, 1, 100, 300, 300, 1000, 2500];
const LEASE_MS = 300;
const READS = [
  [2, "get"],
  [1, "batch get"],
  [2, "scan"],
  [1, "reverse scan"],
] as const;

type Read = Omit<Observation, "timestamp">;

async function readAround(from: Snapshot | Transaction, key: Key, random: Random): Promise<Read> {
  const how = pickNamed<string>(random, "read", READS);
  const [what, range] = [`a ${how}`, keyRange(key)];
  if (how === "get")
    return { what, range, contents: contentsOf(key, await from.get(key, PATIENCE)) };
  if (how === "batch get") {
    const pairs = await from.batchGet([key], PATIENCE);
    return {
      what,
      range,
      contents: new Map(pairs.map((one) => [keyFromBytes(one.key), seenOf(one)])),
    };
  }
  const options = { ...SESSIONS, reverse: how !== "scan", pageSize: pick(random, [2, 256]) };
  return { what, range: SESSIONS, contents: await scanAll(from, options) };
}

export const put: Operation = (application, random) =>
  application.txn.transaction(async (t) => {
    for (let left = below(random, 3); left >= 0; left--)
      await application.write(t, "put", sessionKey(random), pick(random, LIFE_TIMES_MS), random);
  }, anyMode(random));

/** Reads now, and at the two timestamps between which a recent value has expired. */
export const read: Operation = async (application, random) => {
  const now = await application.now();
  const edges = [...application.checker.expiries.values()]
    .map((ms) => composeTimestamp(ms, 0))
    .filter((edge) => edge <= now)
    .slice(-1);
  for (const timestamp of [now, ...edges.flatMap((edge) => [edge, edge - 1n])]) {
    const snapshot = await application.txn.snapshot(timestamp, readerOf(random));
    application.observed({
      ...(await readAround(snapshot, sessionKey(random), random)),
      timestamp,
    });
  }
};

export const insert: Operation = async (application, random) => {
  const key = sessionKey(random);
  let startTs = 0n;
  try {
    const { commitTs = 0n } = await application.txn.transactionWithCommitTs((t) => {
      ({ startTs } = t);
      return application.write(t, "insert", key, pick(random, LIFE_TIMES_MS), random);
    }, anyMode(random));
    const absent = { what: "an insert", range: keyRange(key), contents: new Map() };
    application.observed({ ...absent, timestamp: commitTs, versionsUpTo: commitTs - 1n });
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== "exists") throw error;
    application.checker.existed(application, key, startTs, await application.now());
  }
};

/** A serializable transaction reads a lease, and may take longer than that lasts. */
export const workUnderLease: Operation = async (application, random) => {
  const { txn } = application;
  const key = sessionKey(random);
  await txn.transaction((t) => application.write(t, "put", key, LEASE_MS, random), PATIENCE);
  const options = { ...anyMode(random), isolation: "serializable", attempts: 2 } as const;
  const { result, commitTs = 0n } = await txn.transactionWithCommitTs(async (t) => {
    const seen =
      options.pessimistic === true && below(random, 2) === 0
        ? {
            what: "a lock",
            range: keyRange(key),
            contents: contentsOf(key, await t.getForUpdate(key, PATIENCE)),
          }
        : await readAround(t, key, random);
    await application.sleep(pick(random, [0, LEASE_MS]));
    await application.write(t, "put", pick(random, [key, Key("app/work")]), LEASE_MS, random);
    return seen;
  }, options);
  const what = `${result.what} of a serializable commit`;
  application.observed({ ...result, what, timestamp: commitTs, versionsUpTo: commitTs - 1n });
};
