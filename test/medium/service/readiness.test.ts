import * as assert from "uvu/assert";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { StoreMessage } from "../../../engine/store/index.ts";
import { GRACE_MS, Readiness } from "../../../engine/service/readiness.ts";
import { TIMERS } from "../../../runtime/timers.ts";
import { suite } from "../../harness.ts";
import { testConfig, Cluster, type Node } from "../../rig/store/harness.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("service/readiness");

class Probe {
  reads = 0;
  /** Added to the cluster's time. */
  skippedMs = 0;
  readonly #readiness: Readiness;

  constructor(cluster: Cluster, node: Node) {
    this.#readiness = new Readiness(
      () => node.state!,
      {
        ask: (method, request, waiter) => {
          this.reads += 1;
          const ticket = cluster.ask(node, { method, request } as TikvCall);
          while (!cluster.replies.has(ticket)) cluster.run(50);
          waiter.answered(cluster.replies.get(ticket)!.response);
          return ticket;
        },
      },
      { ...TIMERS, nowMs: () => cluster.nowMs + this.skippedMs },
    );
  }

  ask(): Promise<string> {
    return new Promise((resolve) =>
      this.#readiness.check((problem) => resolve(problem ?? "ready")),
    );
  }
}

/** Restarts a store that leads nothing, after writes to the region of "a". */
function restarted(misses: (message: StoreMessage, region: number) => boolean): {
  cluster: MergeCluster;
  node: Node;
  probe: Probe;
} {
  const cluster = new MergeCluster();
  const node = cluster.follower();
  const { id } = cluster.leaderAt("a").replica.region;
  cluster.crash(node);
  cluster.put("a", "missed");
  cluster.start(node);
  node.misses = (message) => misses(message, id);
  cluster.run(2500);
  return { cluster, node, probe: new Probe(cluster, node) };
}

test("a store is not ready while a replica lags, however long, and then stays ready", async () => {
  const { cluster, node, probe } = restarted(
    (m, id) => m.type === "raft" && m.region === id && m.message.type === "append_request",
  );
  const lagging = /^1 of 2 regions have not caught up with their leaders \(\d+\)$/;
  assert.match(await probe.ask(), lagging);
  probe.skippedMs = GRACE_MS;
  assert.match(await probe.ask(), lagging);
  node.misses = () => false;
  cluster.run(1500);
  assert.is(await probe.ask(), "ready");
  node.misses = () => true;
  cluster.run(2500);
  assert.is(await probe.ask(), "ready");
});

test("one region without a leader delays readiness only for a while", async () => {
  const { probe } = restarted((m, id) => m.type === "raft" && m.region === id);
  assert.match(await probe.ask(), "1 of 2 regions have no leader");
  probe.skippedMs = GRACE_MS;
  assert.is(await probe.ask(), "ready");
});

test("a store that reaches no other store is never ready", async () => {
  const { probe } = restarted(() => true);
  assert.match(await probe.ask(), "2 of 2 regions have no leader");
  probe.skippedMs = GRACE_MS;
  assert.match(await probe.ask(), "2 of 2 regions have no leader");
});

test("hibernating replicas count as caught up without a read", async () => {
  const cluster = new MergeCluster({ hibernation: { idleMs: 500, checkMs: 5000 } });
  cluster.run(2000);
  const probe = new Probe(cluster, cluster.follower());
  assert.is(await probe.ask(), "ready");
  assert.is(probe.reads, 0);
});

test("a new store is ready once it has registered and leads, with either API version", async () => {
  for (const apiV2 of [false, true]) {
    const region = { ...testConfig(1).region, raw: { ttlEnabled: apiV2, apiV2 } };
    const cluster = new Cluster(1, { region });
    const answer = cluster.placement.answer.bind(cluster.placement);
    cluster.placement.answer = (call) => {
      const reply = answer(call);
      const response = { ...reply.response, gcStates: [] };
      return { ...reply, response } as typeof reply;
    };
    const probe = new Probe(cluster, cluster.nodes[0]!);
    assert.is(await probe.ask(), "the store has not registered with PD");
    cluster.run(2500);
    assert.is(await probe.ask(), "ready");
    assert.is(probe.reads, 1);
  }
});

test.run();
