/**
 * A contention round under a watch and a log backup. Those, and later watches and backups with
 * bounds at its keys and timestamps, must show what the model has committed.
 */
import { inRange, type Key, keyFromBytes, prefixEnd } from "../../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { countOutcome } from "../../../checkers/history.ts";
import { joinAll } from "../round.ts";
import { contend } from "./contention.ts";
import { type Change, FeatureClients } from "./feature-clients.ts";
import { checkSettled, flashBack, isUndisturbed, runMaintenance } from "./maintenance.ts";
import type { TxnRound } from "./txn-round.ts";

export async function featureRound(round: TxnRound): Promise<void> {
  const clients = new FeatureClients(round);
  try {
    const from = await round.timestamp();
    const whole = { start: round.prefix, end: prefixEnd(round.prefix) };
    const log = await clients.follow(whole);
    const watch = clients.watch(whole, from, false);
    await contend(round);
    if (!(await checkSettled(round, round.keys))) return;
    if (isUndisturbed(round) && round.oneIn(3)) await runMaintenance(round, flashBack, round.keys);
    if (round.rows === undefined) return;
    clients.mayResolveLocks = true;
    const to = await round.timestamp();
    const checkWatch = async (): Promise<void> =>
      compare(round, "a watch", { from }, await watch(to), changesIn(round, whole, from));
    const checkLog = async (): Promise<void> => {
      const valuesAt = await log(to);
      for (let i = 0; i < 4; i++) {
        const [range, ts] = [someRange(round), someTimestamp(round)];
        const values = await valuesAt(range, ts);
        if (values !== undefined) expectValues(round, "the log backup", values, range, ts);
      }
    };
    await joinAll([checkWatch(), checkLog(), checkReplay(round, clients, to)]);
    await checkBackups(round, clients);
  } finally {
    await clients.close();
  }
}

async function checkReplay(round: TxnRound, clients: FeatureClients, to: bigint): Promise<void> {
  const [range, from, hasSnapshot] = [someRange(round), someTimestamp(round), round.oneIn(2)];
  const first = hasSnapshot ? pairsAt(round, range, from) : [];
  const expected = [
    ...first.map(([key, value]): Change => [from, key, `=${value}`, "none"]),
    ...changesIn(round, range, from),
  ];
  const changes = await clients.watch(range, from, hasSnapshot)(to);
  compare(round, "a later watch", { ...range, from }, changes, expected);
}

/** A full backup and incremental ones, in Rutile's format and in BR's. */
async function checkBackups(round: TxnRound, clients: FeatureClients): Promise<void> {
  const range = someRange(round);
  const times = new Set(Array.from({ length: 3 }, () => someTimestamp(round)));
  const isBr = round.connection.keyspace === undefined && round.oneIn(2);
  const backUp = isBr ? clients.brBackups(range) : clients.backups(range);
  for (const ts of [...times].sort((a, b) => Number(a - b)))
    expectValues(round, isBr ? "a backup of BR" : "a backup", await backUp(ts), range, ts);
}

function someRange(round: TxnRound): KeyRange {
  const { startKey, endKey } = round.range();
  return { start: startKey, end: endKey };
}

/** At or just below the timestamp of a write record of any type. */
function someTimestamp(round: TxnRound): Timestamp {
  const times = [...round.rows!.values()].flatMap(({ writes }) => writes.map((w) => w.commitTs));
  return Timestamp(round.oneOf([round.timestamps[0]!, ...times]) - round.oneOf([0n, 1n]));
}

/** By timestamp and key. */
function changesIn({ rows }: TxnRound, { start, end }: KeyRange, from: bigint): Change[] {
  const changes: Change[] = [];
  for (const [key, { writes }] of rows!) {
    let previous = "none";
    for (const { op, commitTs, value } of writes.toReversed()) {
      if (op !== Op.Put && op !== Op.Del) continue;
      const next = op === Op.Put ? `=${value}` : "none";
      if (commitTs > from && inRange(key, start, end))
        changes.push([commitTs, key, next, previous]);
      previous = next;
    }
  }
  return changes.sort(([a], [b]) => Number(a - b));
}

function pairsAt({ rows }: TxnRound, { start, end }: KeyRange, ts: bigint): [Key, string][] {
  return [...rows!].flatMap(([key, { writes }]): [Key, string][] => {
    const last = writes.find(
      ({ op, commitTs }) => commitTs <= ts && (op === Op.Put || op === Op.Del),
    );
    return last?.op === Op.Put && inRange(key, start, end) ? [[key, last.value]] : [];
  });
}

function expectValues(
  round: TxnRound,
  what: string,
  values: ReadonlyMap<Key, Uint8Array>,
  range: KeyRange,
  ts: bigint,
): void {
  const keys = [...values.keys()].sort((a, b) => (a < b ? -1 : 1));
  const pairs = keys.map((key) => [key, keyFromBytes(values.get(key)!)]);
  compare(round, what, { ...range, ts }, pairs, pairsAt(round, range, ts));
}

function compare(
  round: TxnRound,
  what: string,
  bounds: object,
  actual: unknown,
  expected: unknown,
): void {
  countOutcome(round.world, round.connection.name, `read ${what}`, "ok");
  round.expect({ what, ...bounds }, actual, expected);
}
