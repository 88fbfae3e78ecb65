/** A store that stops cleanly first gives up its leaders, and loses no in-memory lock. */
import { isDrained, isJoined } from "../../../../engine/store/query.ts";
import { giveStore } from "../../../kernel/inbox.ts";
import { crash, startLater } from "../../../kernel/machines/process.ts";
import { peersOf, useZones } from "./leaders.ts";
import { lockPlain } from "./plain.ts";
import { settleAll } from "./resolver.ts";
import type { TxnRound } from "./txn-round.ts";
import { replicasOf } from "../../../cluster/replicas.ts";

const WITHIN_MS = 20_000;

export async function cleanStopRound(round: TxnRound): Promise<void> {
  const { world } = round;
  await useZones(round);
  const key = round.oneOf(round.keys);
  round.keys = [key];
  const txn = await round.begin(key);
  await lockPlain(round, txn, [key]);
  const [{ machine, replica }] = peersOf(round, key);
  const hasSuccessor = replica.configuration.voters.length === 3;
  if (!round.connection.isCalm) return settleAll(round);
  giveStore(world, machine, { type: "drain" });
  await round.until(
    "the store to drain",
    WITHIN_MS,
    () => machine.state === undefined || isDrained(machine.state),
  );
  const leads = replicasOf(machine).some(
    ({ region, raft }) => region.id === replica.region.id && raft.role === "leader",
  );
  crash(world, machine, "process");
  startLater(world, machine, 1);
  await round.until(
    "the store to return",
    WITHIN_MS,
    () => machine.state !== undefined && isJoined(machine.state),
  );
  // It does not vote for an election timeout, and the next round needs a settled cluster.
  await round.sleep(3 * world.knobs.electionMs);
  round.expectIfCalm("whether a drained store still leads", leads && hasSuccessor, false);
  const response = await round.send(key, "KvTxnHeartBeat", {
    primaryLock: key,
    startVersion: txn.startTs,
  });
  round.expectIfCalm("a heartbeat after a clean stop", response, { lockTtl: 3000 });
  await settleAll(round);
  await round.check(true);
}
