/** Cuts off the zone of PD's leader and of some regions' leaders, under load. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import seedrandom from "seedrandom";
import { waitFor } from "../../../../bench/cluster/processes.ts";
import { connectRaw, connectTxn } from "../../../../client/index.ts";
import { hexOf } from "../partitions/cluster.ts";
import { LIST_PREFIXES, Lists } from "../partitions/lists.ts";
import { REGISTER_PREFIXES, Registers } from "../partitions/registers.ts";
import { type Draw, nowUs } from "../partitions/workload.ts";
import { FAR_ZONE, type ZoneCluster } from "./cluster.ts";

const PREFIXES = [...REGISTER_PREFIXES, ...LIST_PREFIXES];
const THINK_MS = 60;

/** The clients are in the far zone. The loss lasts `lostMs` beyond their first writes. */
export async function loseZone(cluster: ZoneCluster, lostMs: number): Promise<void> {
  cluster.relay.clientZone = FAR_ZONE;
  await cluster.api("regions/split", { split_keys: PREFIXES.slice(1).map(hexOf) });
  await cluster.replicated(FAR_ZONE);
  const [registers, lists] = [new Registers(), new Lists()];
  const [raw, txn] = [connectRaw(cluster.endpoints).client, connectTxn(cluster.endpoints).client];
  const stop = new AbortController();
  const repeat = async (name: string, step: (draw: Draw) => Promise<void>): Promise<void> => {
    const random = seedrandom(name);
    const draw: Draw = (bound) => Math.floor(random() * bound);
    while (!stop.signal.aborted) await Promise.all([step(draw), sleep(THINK_MS)]);
  };
  const clients = REGISTER_PREFIXES.flatMap((prefix, i) => [
    repeat(`reader${i}`, () => registers.read(raw, `reader${i}`, prefix)),
    repeat(`writer${i}`, () => registers.swap(raw, `writer${i}`, prefix)),
    repeat(`txn${i}`, (draw) => lists.transact(txn, `txn${i}`, draw)),
  ]);
  /** Waits until a write that began after this call has succeeded under each prefix. */
  const progress = async (prefixes: readonly string[] = PREFIXES): Promise<void> => {
    const sinceUs = nowUs();
    const isWritten = (prefix: string): boolean =>
      (registers.writtenUs.get(prefix) ?? lists.writtenUs.get(prefix) ?? 0) > sinceUs;
    await waitFor("writes succeed", 60_000, () => Promise.resolve(prefixes.every(isWritten)));
  };

  await progress();
  const lost = await cluster.gatherLeaders();
  await progress();
  const heal = cluster.relay.isolate(lost);
  const lostUs = nowUs();
  const [rawSeconds, txnSeconds] = await Promise.all(
    [REGISTER_PREFIXES, LIST_PREFIXES].map(async (prefixes) => {
      await progress(prefixes);
      return ((nowUs() - lostUs) / 1e6).toFixed(1);
    }),
  );
  console.log(
    `zone ${lost} lost: all regions written after ${rawSeconds} s (raw), ${txnSeconds} s (transactions)`,
  );
  await waitFor("the leaders are in the other near zone", 60_000, async () =>
    (await cluster.leaderZones()).every((zone) => ![lost, FAR_ZONE, undefined].includes(zone)),
  );
  await sleep(lostMs);
  heal();
  await cluster.replicated(FAR_ZONE);
  await progress();
  stop.abort();
  await Promise.all(clients);
  assert.deepEqual([...(await registers.check(raw)), ...(await lists.check(txn))], []);
  console.log(`${registers.summary()}\n${lists.summary()}`);
}
