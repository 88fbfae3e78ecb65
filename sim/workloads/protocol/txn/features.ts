/**
 * A contention round under a watch and a log backup. Those, and later watches and backups with
 * bounds at its keys and timestamps, must show what the version archive holds.
 */
import { type Key, prefixEnd } from "../../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { checkCopy, copyOf } from "../../../checkers/backups.ts";
import { countOutcome } from "../../../checkers/history.ts";
import { joinAll } from "../round.ts";
import { contend } from "./contention.ts";
import { FeatureClients } from "./feature-clients.ts";
import { checkSettled, flashBack, isUndisturbed, runMaintenance } from "./maintenance.ts";
import type { TxnRound } from "./txn-round.ts";

/** The readers that a round may leave out. */
export type Feature = "watch" | "log" | "replay" | "backups";

export function featureRound(round: TxnRound): Promise<void> {
  return withFeatures(
    round,
    new FeatureClients(round),
    () => true,
    async () => {
      await contend(round);
      if (!(await checkSettled(round, round.keys))) return false;
      if (isUndisturbed(round) && round.oneIn(3))
        await runMaintenance(round, flashBack, round.keys);
      return round.rows !== undefined;
    },
  );
}

/** `write` returns true if `round.rows` has all that was committed. */
export async function withFeatures(
  round: TxnRound,
  clients: FeatureClients,
  has: (feature: Feature) => boolean,
  write: () => Promise<boolean>,
): Promise<void> {
  try {
    const from = await round.timestamp();
    const whole = { start: round.prefix, end: prefixEnd(round.prefix) };
    const log = has("log") ? await clients.follow(whole) : undefined;
    // The incremental scan of a delayed watch runs among the writes.
    const watch = has("watch") && clients.watch(whole, from, false, round.oneOf([0, 0, 3, 10, 30]));
    if (!(await write())) return;
    clients.mayResolveLocks = true;
    const to = await round.timestamp();
    const watches = watch ? [watch(to).then(() => count(round, "a watch"))] : [];
    const checkLog = async (): Promise<void> => {
      const valuesAt = await log?.(to);
      for (let i = 0; i < 4; i++) {
        const [range, ts] = [someRange(round), someTimestamp(round)];
        const values = await valuesAt?.(range, ts);
        if (values !== undefined) expectValues(round, "the log backup", values, range, ts);
      }
    };
    const replays = has("replay") ? [checkReplay(round, clients, to)] : [];
    await joinAll([...watches, checkLog(), ...replays]);
    if (has("backups")) await checkBackups(round, clients);
  } finally {
    await clients.close();
  }
}

async function checkReplay(round: TxnRound, clients: FeatureClients, to: bigint): Promise<void> {
  const [range, from, hasSnapshot] = [someRange(round), someTimestamp(round), round.oneIn(2)];
  await clients.watch(range, from, hasSnapshot)(to);
  count(round, "a later watch");
}

/** A full backup and incremental ones, in Rutile's format and in BR's. */
async function checkBackups(round: TxnRound, clients: FeatureClients): Promise<void> {
  const range = someRange(round);
  const times = new Set(Array.from({ length: 3 }, () => someTimestamp(round)));
  const expires = [...round.rows!.values()].some(({ writes }) => writes.some((w) => w.expiresAtMs));
  const isBr = round.connection.keyspace === undefined && !expires && round.oneIn(2);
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

function expectValues(
  round: TxnRound,
  what: string,
  values: ReadonlyMap<Key, Uint8Array>,
  range: KeyRange,
  timestamp: bigint,
): void {
  const { world, name, keyspace } = round.connection;
  checkCopy(world, copyOf(name, what, { ...range, timestamp }, values, keyspace));
  count(round, what);
}

const count = ({ world, connection }: TxnRound, what: string): void =>
  countOutcome(world, connection.name, `read ${what}`, "ok");
