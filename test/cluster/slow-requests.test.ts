/** Real stores tell why a request was slow: for a lock, a latch and replication. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { connectTxn } from "../../client/index.ts";
import { suite } from "../harness.ts";
import { ctlWith } from "../rig/cli/ctl-command.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/slow-requests");

interface RegionJson {
  readonly peers: readonly { readonly role?: number }[];
  readonly pending_peers?: readonly unknown[];
}

const slowLines = (stores: readonly Node[]): string[] =>
  stores
    .flatMap(({ output }) => output.split("\n"))
    .filter((line) => line.includes("slow request"));

const logged = (stores: readonly Node[], ...parts: string[]): Promise<void> =>
  eventually(
    `a slow request with ${parts.join(" ")}`,
    () => slowLines(stores).some((line) => parts.every((part) => line.includes(part))),
    10_000,
  );

async function leaderOf(stores: readonly Node[]): Promise<Node | undefined> {
  for (const store of stores) {
    const { leaders } = (await (await fetch(store.statusUrl)).json()) as { leaders: number };
    if (leaders > 0) return store;
  }
  return undefined;
}

test("the log and ctl name the holder and the waiter of a lock, and the log a slow quorum", () =>
  withNodes(async (nodes) => {
    const member = await nodes.member("pd");
    const stores: Node[] = [];
    for (const name of ["a", "b", "c"])
      stores.push(
        await nodes.store(
          name,
          [member],
          'slow-log-threshold = "200ms"\nsecurity.redact-info-log = false\n',
        ),
      );
    await Promise.all(nodes.all.map((node) => node.start()));
    await eventually("the region has three voters", async () => {
      const [region] = (await member.api<{ regions?: RegionJson[] }>("regions")).regions ?? [];
      return (
        region?.peers.filter(({ role }) => !role).length === 3 && !region.pending_peers?.length
      );
    });
    const { client, close } = connectTxn([member.address]);
    try {
      const holder = await client.begin({ pessimistic: true });
      await holder.lockKeys(["seat", "spare"]);
      const waiter = await client.begin({ pessimistic: true });
      const waiting = waiter.lockKeys(["seat"]);
      const ctl = ctlWith("--pd", member.address);
      const rows = new RegExp(
        `seat +pessimistic +${holder.startTs} .* ${waiter.startTs}\nspare .* -\n`,
      );
      await eventually("ctl names the waiter", async () => rows.test(await ctl("locks")), 10_000);
      await logged(
        stores,
        "[cause=lock]",
        "[key=seat]",
        `[start_ts=${waiter.startTs}]`,
        `[holder_ts=${holder.startTs}]`,
      );
      await holder.rollback();
      await waiting;
      await waiter.rollback();

      const writers = [await client.begin(), await client.begin()];
      for (const writer of writers) await writer.put("row", "secret");
      const leader = await leaderOf(stores);
      const followers = stores.filter((store) => store !== leader);
      for (const store of followers) process.kill(store.pid()!, "SIGSTOP");
      const commits = Promise.allSettled(writers.map((writer) => writer.commit()));
      await sleep(600);
      for (const store of followers) process.kill(store.pid()!, "SIGCONT");
      await commits;
      await logged(stores, "[method=KvPrewrite]", "[cause=replication]", "[key=row]");
      await logged(stores, "[method=KvPrewrite]", "[cause=latch]", "[key=row]");
      assert.not.match(slowLines(stores).join("\n"), "secret");

      const page = await (await fetch(new URL("/metrics", leader!.statusUrl))).text();
      const valueOf = (series: string): number =>
        Number(
          page
            .split("\n")
            .find((line) => line.startsWith(`${series} `))
            ?.slice(series.length),
        );
      assert.ok(
        valueOf('tikv_storage_engine_async_request_duration_seconds_sum{type="write"}') > 0.2,
      );
      assert.ok(valueOf('tikv_scheduler_latch_wait_duration_seconds_sum{type="prewrite"}') > 0.2);
      assert.ok(valueOf('tikv_server_slow_requests_total{cause="lock"}') > 0);
      assert.ok(valueOf("tikv_raftstore_append_log_duration_seconds_count") > 0);
    } finally {
      close();
    }
  }));

test.run();
