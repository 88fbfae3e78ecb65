/** A watch across restarts of the stores, outages at its start, and large transactions. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { followChanges } from "../../../client/core/feed/consumer.ts";
import { FeedInbox } from "../../../client/core/feed/inbox.ts";
import type { Ports, Transport } from "../../../client/core/ports.ts";
import { ChangeDataEvent, Event, Event_LogType } from "../../../engine/protocol/gen/cdcpb.ts";
import { Error as FeedError, Event_Row } from "../../../engine/protocol/gen/cdcpb.ts";
import { CommitRequest, Mutation, PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { abandonLock } from "../../../sim/workloads/feed/writer.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: a watch under restarts, outages and large transactions");

const withTransport = (ports: Ports, change: Partial<Transport>): Ports => ({
  ...ports,
  transport: { ...ports.transport, ...change },
});

/** A transaction's rows, a resolved ts, or the end of the subscription. */
type Step = { readonly commitTs: bigint } | bigint | "error";

/** A store that answers each registration with the next list of steps. */
function scriptedFeed(script: (readonly Step[])[]): NonNullable<Transport["feed"]> {
  return () => {
    const inbox = new FeedInbox();
    const push = (fields: Partial<ChangeDataEvent>): void =>
      inbox.push(ChangeDataEvent.make(fields), () => undefined);
    return {
      receive: () => inbox.receive(),
      cancel: () => undefined,
      send({ regionId, requestId }) {
        const pushEvent = (event: Event["event"]): void =>
          push({ events: [Event.make({ regionId, requestId, event })] });
        for (const step of script.shift() ?? []) {
          if (typeof step === "bigint")
            push({ resolvedTs: { regions: [regionId], ts: step, requestId } });
          else if (step === "error") pushEvent({ case: "error", value: FeedError.make({}) });
          else {
            const entries = [Event_LogType.PREWRITE, Event_LogType.COMMIT].map((type) =>
              Event_Row.make({ type, key: Key("k"), startTs: step.commitTs - 1n, ...step }),
            );
            pushEvent({ case: "entries", value: { entries } });
          }
        }
      },
    };
  };
}

/** What a feed from 10 delivers up to the resolved ts 40. */
async function follow(ports: Ports, isLog: boolean, second: readonly Step[]): Promise<string[]> {
  const feed = scriptedFeed([[{ commitTs: 15n }, 20n, "error"], second]);
  const cluster = new Cluster(withTransport(ports, { feed }), ["pd1:2379"], "transactional");
  const options = { start: Key(""), end: Key(""), from: Timestamp(10n), previous: false, isLog };
  const seen: string[] = [];
  for await (const event of followChanges(cluster, options)) {
    if (event.type !== "resolved") seen.push(event.type);
    else seen.push(...event.commits.map(({ commitTs }) => `${commitTs}`));
    if (event.type === "resolved" && event.resolvedTs === 40n) break;
  }
  return seen;
}

test("a commit that a store of 0.4.0 repeats is neither an error nor a gap, unlike a late one", async () => {
  await new SimulatedCluster("replay", 1).run(async (_, ports) => {
    const repeated = [{ commitTs: 15n }, { commitTs: 25n }, 40n];
    for (const isLog of [false, true])
      assert.equal(await follow(ports, isLog, repeated), ["15", "25"]);
    const late = [30n, { commitTs: 17n }, 40n];
    assert.equal(await follow(ports, true, late), ["15", "gap"]);
    assert.match(await follow(ports, false, late).then(String, String), "below the resolved ts");
  });
});

const OUTAGE_MS = 25_000;

for (const down of ["pd", "tikv", "feed"] as const) {
  test(`a watch waits for an outage of "${down}" at its start, and misses no commit`, async () => {
    const simulated = new SimulatedCluster(down, 1);
    await simulated.run(async (txn, ports) => {
      const { clock, transport } = ports;
      await txn.put("a", "1");
      const untilMs = clock.nowMs() + OUTAGE_MS;
      const isDown = (part: string): boolean => part === down && clock.nowMs() < untilMs;
      const refusal = { ok: false, reason: "refused", code: UNAVAILABLE, message: "down" } as const;
      const watcher = simulated.clientOf(
        withTransport(ports, {
          pd: (...call) => (isDown("pd") ? Promise.resolve(refusal) : transport.pd(...call)),
          tikv: (...call) => (isDown("tikv") ? Promise.resolve(refusal) : transport.tikv(...call)),
          feed: (address) =>
            isDown("feed")
              ? { send() {}, cancel() {}, receive: () => Promise.resolve(refusal) }
              : transport.feed!(address),
        }),
      );
      const watches = [watcher.watch({}), watcher.watch({ snapshot: true }), watcher.watch({})];
      const firsts = watches.map((events) => events.next());
      const limited = watcher.watch({ snapshot: down !== "feed", timeoutMs: 3000 });
      assert.match(await limited.next().then(String, String), "timed out");
      await txn.put("b", "2");
      const keys = (await Promise.all(firsts)).map(({ value }) => value!.changes[0]!.key[0]);
      assert.equal(String.fromCharCode(...(keys as number[])), "bab");
      assert.ok(down === "tikv" || clock.nowMs() >= untilMs);
      for (const events of watches) await events.return();
    });
  });
}

test("a stalled watch reads one page of a running transaction, and still clears older locks", async () => {
  const simulated = new SimulatedCluster("large", 1);
  await simulated.run(async (txn, ports) => {
    const cluster = new Cluster(ports, ["pd1:2379"], "transactional");
    const backoff = new Backoff(ports, Infinity, undefined);
    const from = await txn.timestamp();
    await abandonLock({ cluster, txn }, "z", "1");
    await txn.put("y", "between the two");
    const keys = Array.from({ length: 1500 }, (_, i) => Key(`k${1000 + i}`));
    const [primaryLock, startVersion] = [keys[0]!, await txn.timestamp()];
    const mutations = keys.map((key) => Mutation.make({ key, value: Uint8Array.of(1) }));
    const fields = { mutations, primaryLock, startVersion, lockTtl: 60_000 };
    await cluster.send(backoff, primaryLock, REPEATABLE, (context) => ({
      method: "KvPrewrite",
      request: PrewriteRequest.make({ context, ...fields }),
    }));
    let scans = 0;
    const tikv: Transport["tikv"] = (address, call, options) => {
      if (call.method === "KvScanLock") scans += 1;
      return ports.transport.tikv(address, call, options);
    };
    const events = simulated.clientOf(withTransport(ports, { tikv })).watch({ from });
    assert.is((await events.next()).value!.changes.length, 1);
    const next = events.next();
    scans = 0;
    await ports.clock.sleep(10_000, undefined);
    assert.ok(scans >= 1 && scans <= 5, `${scans} scans in five checks`);
    const commit = { keys, startVersion, commitVersion: await txn.timestamp() };
    await cluster.send(backoff, primaryLock, REPEATABLE, (context) => ({
      method: "KvCommit",
      request: CommitRequest.make({ context, ...commit }),
    }));
    assert.is((await next).value!.changes.length, keys.length);
    await events.return();
  });
});

test.run();
