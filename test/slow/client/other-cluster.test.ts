/** Clients and stores stay with their cluster when addresses are reused, and follow its members. */
import { equal, is, match, ok, throws } from "uvu/assert";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { LeaderClient } from "../../../client/core/pd/leader-client.ts";
import { LeaderFinder } from "../../../client/core/pd/leader-finder.ts";
import { Placement } from "../../../client/core/pd/placement.ts";
import type { Answer, FeedStream, Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { GetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ErrorType, Member, RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { PD_METHODS, type PdCall, type PdReply } from "../../../engine/protocol/services.ts";
import { FAILED_PRECONDITION, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: another cluster at a member's address");

/** What runs at an address. The first member leads. */
interface Host {
  readonly id: bigint;
  readonly members: readonly string[];
  readonly isEmpty?: boolean;
  readonly hasLeader?: boolean;
}

class Network {
  readonly hosts = new Map<string, Host>();
  /** Each call is recorded as `endpoint method`. */
  readonly calls: string[] = [];
  readonly timers: (() => void)[] = [];
  readonly logs: string[] = [];
  readonly script = new ScriptedCluster();
  readonly ports: Ports = {
    ...this.script.ports,
    transport: {
      ...this.script.ports.transport,
      pd: (endpoint, call) => Promise.resolve(this.answer(endpoint, call)),
      repeat: (_, run) => void this.timers.push(run),
    },
  };

  run(id: bigint, members: readonly string[], more: Partial<Host> = {}): void {
    for (const endpoint of members) this.hosts.set(endpoint, { id, members, ...more });
  }

  answer(endpoint: string, { method, request }: PdCall): Answer<PdReply> {
    this.calls.push(`${endpoint} ${method}`);
    const host = this.hosts.get(endpoint);
    if (host === undefined)
      return { ok: false, reason: "lost", code: UNAVAILABLE, message: "down" };
    const named = (request as { header?: RequestHeader }).header?.clusterId;
    if (method !== "GetMembers" && named !== host.id) {
      const message = "mismatch cluster id";
      return { ok: false, reason: "refused", code: FAILED_PRECONDITION, message };
    }
    const members = host.members.map((name) => Member.make({ name, clientUrls: [name] }));
    const isRefused = host.isEmpty === true && method === "GetRegion";
    const error = isRefused ? { type: ErrorType.NOT_BOOTSTRAPPED, message: "empty" } : undefined;
    const response = {
      header: { clusterId: host.id, error },
      members,
      leader: host.hasLeader === false ? undefined : members[0],
      timestamp: { physical: 0, logical: Number(host.id) },
    };
    return { ok: true, reply: { method, response } as unknown as PdReply };
  }

  backoff(): Backoff {
    return new Backoff(this.ports, 5000, undefined);
  }

  /** The id of the cluster that gives the timestamp, or the error. */
  reached(placement: Placement): Promise<bigint | string> {
    return placement.timestamp(this.backoff()).catch(String);
  }

  async refresh(): Promise<void> {
    this.script.nowMs += 10_000;
    for (const run of this.timers) run();
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Returns the function with which a store of cluster 1 calls PD, and learns who answered. */
  store(endpoints: readonly string[]): (method: PdCall["method"]) => bigint | undefined {
    const { script, logs } = this;
    const client = new LeaderClient(
      {
        nowMs: () => script.nowMs,
        after(ms, run) {
          script.nowMs += ms;
          run();
        },
        call: (endpoint, call, _, done) => done(this.answer(endpoint, call)),
        log: (_, message, fields) => logs.push([message, ...Object.values(fields)].join(" ")),
      },
      endpoints,
    );
    return (method) => {
      const header = RequestHeader.make({ clusterId: 1n });
      const call = { method, request: { ...PD_METHODS[method].request.make(), header } } as PdCall;
      let answered: PdReply | undefined;
      client.call(call, (reply) => (answered = reply));
      return (answered?.response as { header: RequestHeader } | undefined)?.header.clusterId;
    };
  }
}

test("a client ignores another cluster, names it, and continues after recover-pd", async () => {
  const network = new Network();
  network.run(1n, ["a"]);
  const placement = new Placement(network.ports, ["a"]);
  is(await network.reached(placement), 1n);
  for (const isEmpty of [true, false]) {
    network.run(2n, ["a", "theirs"], { isEmpty });
    await network.refresh();
    match(String(await network.reached(placement)), "a: it belongs to cluster 2, not 1");
  }
  ok(network.calls.every((call) => !call.startsWith("theirs")));
  network.run(1n, ["a"]);
  is(await network.reached(placement), 1n);
});

test("a client that has only seen an empty PD takes the id that recover-pd gives it", async () => {
  const network = new Network();
  network.run(2n, ["a"], { isEmpty: true });
  const placement = new Placement(network.ports, ["a"]);
  const region = (): Promise<unknown> => placement.region(network.backoff(), "" as never);
  match(String(await region().catch(String)), "empty");
  network.run(1n, ["a"]);
  await region();
  network.run(1n, ["a"], { isEmpty: true });
  match(String(await region().catch(String)), "empty");
  network.run(3n, ["a"]);
  match(String(await network.reached(placement)), "cluster 3, not 1");
});

test("a timestamp of the empty PD is not used in the recovered cluster", async () => {
  const network = new Network();
  network.run(2n, ["a"], { isEmpty: true });
  const placement = new Placement(network.ports, ["a"]);
  const region = () => placement.region(network.backoff(), "" as never);
  const readAt = (version: bigint) => () =>
    placement.checkTimestamp({ method: "KvGet", request: GetRequest.make({ version }) });
  const early = await placement.timestamp(network.backoff());
  readAt(early)();
  await region().catch(String);
  network.run(7n, ["a"]);
  await region();
  throws(readAt(early), /from before the recovery of PD/);
  readAt(await placement.timestamp(network.backoff()))();
});

test("an idle client follows the replacement of all members, and drops the old ones", async () => {
  const network = new Network();
  network.run(1n, ["a"]);
  const placement = new Placement(network.ports, ["a"]);
  await network.reached(placement);
  for (const [old, next] of [
    ["a", "b"],
    ["b", "c"],
  ] as const) {
    network.run(1n, [old, next]);
    await network.refresh();
    network.run(2n, [old]);
    network.run(1n, [next]);
    await network.refresh();
  }
  is(await network.reached(placement), 1n);
  network.hosts.delete("c");
  network.calls.length = 0;
  await network.reached(placement);
  equal(new Set(network.calls), new Set(["c Tso", "a GetMembers", "c GetMembers"]));
  is(network.timers.length, 1);
});

test("the old list of a member without a leader removes nobody", async () => {
  const network = new Network();
  network.run(1n, ["a", "b"]);
  const placement = new Placement(network.ports, ["a"]);
  await network.reached(placement);
  network.run(1n, ["a"], { hasLeader: false });
  network.run(1n, ["b"]);
  is(await placement.findLeader(network.backoff()), "b");
});

test("clients that share a finder share its cluster", async () => {
  const network = new Network();
  network.run(1n, ["a"]);
  const finder = new LeaderFinder(network.ports, ["a"]);
  await network.reached(new Placement(network.ports, finder));
  network.run(2n, ["a"]);
  match(String(await network.reached(new Placement(network.ports, finder))), "cluster 2, not 1");
});

test("a client turns from another cluster's store to the region's other replicas", async () => {
  const script = new ScriptedCluster();
  script.leaders.set(1, 2);
  script.troubles.push({ type: "refused", code: 3, message: "the request is for cluster 7" });
  await new RawClient(new Cluster(script.ports, ["pd1:1"], "raw")).put("k", "v");
  equal([script.calls[0], script.calls[1]], ["s2:1 RawPut 1", "s3:1 RawPut 1"]);
  is(script.data.size, 1);
});

test("a watch leaves the connection to another cluster's store, and continues", () =>
  new SimulatedCluster("other-cluster").run(async (txn, ports) => {
    let opened = 0;
    const feed = (address: string): FeedStream => {
      const stream = ports.transport.feed!(address);
      if (++opened > 1) return stream;
      return {
        send: (request) =>
          stream.send({ ...request, header: { ...request.header!, clusterId: 1n } }),
        receive: () => stream.receive(),
        cancel: () => stream.cancel(),
      };
    };
    const misled = { ...ports, transport: { ...ports.transport, feed } };
    const from = await txn.timestamp();
    await txn.put("k", "v");
    const events = new TxnClient(new Cluster(misled, ["pd1:2379"], "transactional")).watch({
      from,
    });
    is((await events.next()).value?.changes.length, 1);
    await events.return();
    ok(opened > 1);
  }));

test("a running watch warns if its cluster is replaced, and continues if that returns", () =>
  new SimulatedCluster("replaced", 1).run(async (txn, ports) => {
    const [{ transport, clock }, warnings, streams] = [ports, [] as string[], [] as FeedStream[]];
    let isReplaced = false;
    const pd: typeof transport.pd = async (...call) => {
      const answer = await transport.pd(...call);
      if (!isReplaced || !answer.ok) return answer;
      const response = { ...answer.reply.response, header: { clusterId: 1n } };
      return { ok: true, reply: { ...answer.reply, response } as never };
    };
    const feed = (address: string): FeedStream =>
      streams[streams.push(transport.feed!(address)) - 1]!;
    const warn = (message: string): void => void warnings.push(message);
    const own = { ...ports, warn, transport: { ...transport, pd, feed } };
    const events = new TxnClient(new Cluster(own, ["pd1:2379"], "transactional")).watch({});
    const next = events.next();
    await clock.sleep(3000, undefined);
    isReplaced = true;
    for (const stream of streams) stream.cancel();
    await clock.sleep(15_000, undefined);
    match(warnings.join(), "another cluster answers");
    isReplaced = false;
    await txn.put("k", "v");
    is((await next).value?.changes.length, 1);
    await events.return();
  }));

test("a store follows its members, and leaves a leader's address to another cluster", () => {
  const network = new Network();
  network.run(1n, ["a"]);
  const call = network.store(["a"]);
  is(call("StoreHeartbeat"), 1n);
  network.run(1n, ["a", "b"]);
  network.script.nowMs += 10_000;
  call("StoreHeartbeat");
  network.run(2n, ["a", "theirs"]);
  network.hosts.delete("b");
  equal([call("StoreHeartbeat"), call("StoreHeartbeat")], [undefined, undefined]);
  match(network.logs.at(-1)!, /a: it belongs to cluster 2, not 1; b: down.*recover-pd/);
  network.run(1n, ["b"]);
  is(call("StoreHeartbeat"), 1n);
  ok(network.calls.every((one) => !one.startsWith("theirs")));
});

test("a starting store hears of another cluster only if all its endpoints are there", () => {
  const network = new Network();
  network.run(2n, ["a"]);
  is(network.store(["a"])("GetMembers"), 2n);
  const call = network.store(["a", "b"]);
  is(call("GetMembers"), undefined);
  network.run(1n, ["b"]);
  is(call("GetMembers"), 1n);
});

test.run();
