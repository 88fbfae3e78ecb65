/** A new leader of PD gives no count that depends on regions which have not reported to it. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { suite } from "../harness.ts";
import { ctlWith } from "../rig/cli/ctl-command.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/new-leader-counts");

interface StoreJson {
  readonly store: { readonly id: number };
  readonly status: Readonly<Record<string, unknown>>;
}

const firstStore = async (member: Node): Promise<StoreJson> =>
  (await member.api<{ stores: StoreJson[] }>("stores")).stores[0]!;

/** The leaders of the only store, by each way to ask for them. */
function leaderCounts(member: Node, id: number): Promise<unknown[]> {
  const ctl = ctlWith("--pd", member.address);
  type Stats = { store_leader_count: Record<number, unknown> };
  return Promise.all([
    firstStore(member).then(({ status }) => status["leader_count"]),
    member.api<StoreJson>(`store/${id}`).then(({ status }) => status["leader_count"]),
    member.api<Stats>("stats/region").then((stats) => stats.store_leader_count[id]),
    ctl("stores --json").then((text) => JSON.parse(/"leaders": ?(\w+)/.exec(text)![1]!)),
  ]);
}

const metricsOf = async ({ address }: Node): Promise<string> =>
  (await fetch(`http://${address}/metrics`)).text();

/** The store leads one region, and is frozen while PD starts again. */
const withNewLeader = (
  body: (member: Node, id: number, thaw: () => void, sinceStartMs: () => number) => Promise<void>,
): Promise<void> =>
  withNodes(async (nodes) => {
    const member = await nodes.member("pd");
    const store = await nodes.store("store", [member]);
    await Promise.all([member.start(), store.start()]);
    const isCounted = async () => (await firstStore(member))?.status["leader_count"] === 1;
    await eventually("the store leads", isCounted);
    const { id } = (await firstStore(member)).store;
    process.kill(store.pid()!, "SIGSTOP");
    await member.kill();
    const startMs = performance.now();
    await member.start();
    const thaw = (): void => void process.kill(store.pid()!, "SIGCONT");
    await body(member, id, thaw, () => performance.now() - startMs);
  });

test("a request for counts waits for the reports of regions", () =>
  withNewLeader(async (member, id, thaw, sinceStartMs) => {
    const metrics = await metricsOf(member);
    // On a very slow machine the waits end before the store reports.
    if (sinceStartMs() < 20_000) assert.not.match(metrics, /"leader_count"|"(down|pending)-peer/);
    const [counts] = await Promise.all([leaderCounts(member, id), sleep(300).then(thaw)]);
    for (const count of counts)
      assert.ok(count === 1 || (count === null && sinceStartMs() > 5000), String(count));
    const isCounted = async () => (await metricsOf(member)).includes('"leader_count"} 1');
    await eventually("the metric returns", isCounted);
  }));

test("while a store stays silent, the wait ends and its counts are null", () =>
  withNewLeader(async (member, id) => {
    assert.equal(await leaderCounts(member, id), [null, null, null, null]);
    const { status } = await firstStore(member);
    for (const field of ["leader_size", "leader_score", "pending_peer_count"])
      assert.is(status[field], null, field);
    assert.is(status["region_count"], 1);
    for (const check of ["empty-region", "undersized-region"])
      assert.is((await member.api<{ count: number }>(`regions/check/${check}`)).count, 0);
    assert.is((await member.api<{ empty_count: number }>("stats/region")).empty_count, 0);
  }));

test.run();
