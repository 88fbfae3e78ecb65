/** How cuts end each client's repeats, and what a report says about them. */
import * as assert from "uvu/assert";
import { type Attempts, outagePolicy } from "../../../chaos/faults/acts/repeats.ts";
import { replaying } from "../../../chaos/faults/draws.ts";
import type { Target } from "../../../chaos/faults/traffic/targets.ts";
import {
  isSuccess,
  LOST,
  type Outcome,
  SEND_ALONE,
  senderOf,
} from "../../../chaos/relay/exchange.ts";
import { OUTAGE_OUTLASTS_CALL } from "../../../client/core/calls/error-texts.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { RawBatchPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { fault, relayOf } from "../../rig/chaos/mock-relay.ts";

const test = suite("chaos/cuts");

const LOST_COMMIT = fault("lost-answer", "prewrite balance", { moment: "answer" });
const FAILED_READ = fault("failed-read", "read key");

function nameOf(outcome: Outcome): string {
  if (!outcome.ok) return "lost";
  const { regionError, error } = outcome.response as { regionError?: object; error?: unknown };
  const [name] = Object.entries(regionError ?? {}).find(([, one]) => typeof one === "object") ?? [];
  return name ?? (error ? "error" : "success");
}

test("a client is known by its library for gRPC", () => {
  const agents = [
    "grpc-go/1.54.0",
    "tonic/0.10.2",
    "rutile/2",
    "grpc-java-netty/1.48.0",
    undefined,
  ];
  assert.equal(
    agents.map((agent) => senderOf({ "user-agent": agent }).client),
    ["go", "rust", "rutile", "java", "other"],
  );
});

test("client-go's commit loses its connection, and its repeat gets a final error", async () => {
  const { begin, acted } = relayOf(replaying([LOST_COMMIT]), "go");
  const txn = begin("one-phase");
  assert.is(nameOf(await txn.commit("balance")), "lost");
  assert.is(nameOf(await txn.commit("balance")), "raftEntryTooLarge");
  assert.is(acted[0]!.effect(), "this commit took effect, and its client got no answer");
});

test("client-go's marked repeats of a read fail, and the program's retry passes", async () => {
  const { call } = relayOf(replaying([{ ...FAILED_READ, seconds: 0 }]), "go");
  const get = (isRetryRequest: boolean) =>
    call("RawGet", { key: "key", context: { isRetryRequest } });
  assert.is(await get(false), LOST);
  for (let i = 0; i < 30; i++) assert.is(await get(true), LOST);
  assert.ok(isSuccess(await get(false)));
});

test("client-go's repeats of a range's deletion fail, although they have no mark", async () => {
  const { call, arrived } = relayOf(replaying([fault("lost-request", "write key")]), "go");
  for (let i = 0; i < 5; i++) assert.is(await call("RawDeleteRange", { startKey: "key" }), LOST);
  assert.is(arrived.length, 0);
});

test("Java's attempts of one raw call fail, and an equal call passes meanwhile", async () => {
  const { call } = relayOf(replaying([FAILED_READ]), "java");
  const get = (trace: number) =>
    call("RawGet", { key: "key", context: { traceContext: Uint8Array.of(trace) } });
  const names = [];
  for (const trace of [1, 1, 2, 1, 3]) names.push(nameOf(await get(trace)));
  assert.equal(names, ["lost", "lost", "success", "lost", "success"]);
});

test("a partial batch writes its lower keys, fails, and splits no region", async () => {
  const { call, arrived } = relayOf(replaying([fault("partial-batch", "write key")]));
  const pairs = ["key/3", "key/1", "key/4", "key/2"].map((key) => ({
    key,
    value: Uint8Array.of(1),
  }));
  assert.is(await call("RawBatchPut", { pairs, ttls: [3n, 1n, 4n, 2n] }), LOST);
  const sent = arrived.map(({ request }) => request as RawBatchPutRequest);
  assert.equal(
    sent.map((one) => [one.pairs, one.ttls]),
    [
      [
        [pairs[1], pairs[3]],
        [1n, 2n],
      ],
    ],
  );
});

test("an answer that its client no longer waits for cannot be lost", async () => {
  const { begin, state, acted } = relayOf(replaying([LOST_COMMIT]), "rutile");
  state.isOpen = false;
  await begin("one-phase").commit("balance");
  assert.equal(acted, []);
});

test("times tell a repeat from a new call where a client does not mark it", () => {
  const typeOf = (client: string, attempts: Partial<Attempts>, nowMs: number): string => {
    const target = { exchange: { client, call: { method: "KvScan", request: {} } } } as Target;
    const all = { count: 10, firstMs: 0, lastMs: 0, longestPauseMs: 0, ...attempts };
    return outagePolicy(target)(target, all, nowMs).type;
  };
  assert.is(typeOf("go", {}, 85_000), "fail");
  assert.is(typeOf("go", {}, 111_000), "new call");
  assert.is(typeOf("java", { lastMs: 9700, longestPauseMs: 400 }, 10_000), "fail");
  assert.is(typeOf("java", { lastMs: 9990, longestPauseMs: 400 }, 10_000), "new call");
  assert.is(typeOf("java", { lastMs: 9790, longestPauseMs: 2000 }, 10_000), "fail");
  assert.is(typeOf("other", { lastMs: 9700, longestPauseMs: 400 }, 10_000), "new call");
});

test("Rust's call fails eleven times, at last by its connection, and its retry passes", async () => {
  const { call, arrived } = relayOf(replaying([FAILED_READ]));
  const names = [];
  for (let i = 0; i < 12; i++) names.push(nameOf(await call("RawGet", { key: "key" })));
  const [lost, hints] = [Array(4).fill("lost"), Array(6).fill("notLeader")];
  assert.equal(names, [...lost, ...hints, "lost", "success"]);
  assert.is(arrived.length, 1);
});

test("a raw scan of Rust or Python, which is not repeated, fails once", async () => {
  const { call } = relayOf(replaying([fault("failed-read", "scan key")]));
  assert.is(await call("RawScan", { startKey: "key" }), LOST);
  assert.ok(isSuccess(await call("RawScan", { startKey: "key" })));
});

test("rutile/client sends its call alone, and is told that the outage outlasts it", async () => {
  const { call } = relayOf(replaying([FAILED_READ]), "rutile");
  assert.is(await call("RawGet", { key: "key" }, true), SEND_ALONE);
  assert.equal(await call("RawGet", { key: "key" }), { ...LOST, message: OUTAGE_OUTLASTS_CALL });
  assert.ok(isSuccess(await call("RawGet", { key: "key" }, true)));
});

test("an error of the store ends the repeat of a raw write that has taken effect", async () => {
  const lost = fault("store-error", "write key", { moment: "answer" });
  const { call, arrived } = relayOf(replaying([lost]), "go");
  const put = async () => nameOf(await call("RawPut", { key: "key" }));
  assert.equal([await put(), await put(), arrived.length], ["lost", "error", 1]);
  assert.is(await put(), "success");
});

test("only the locks of a commit that is cut off expire at once", async () => {
  const locked = (lockVersion: bigint) => ({ locked: { lockVersion, lockTtl: 3000 } });
  const answer = ({ method }: { method: string }) =>
    method === "KvBatchGet" ? { pairs: [1n, 9n].map((ts) => ({ error: locked(ts) })) } : undefined;
  const lost = fault("lost-request", "commit balance");
  const { begin, call, arrived } = relayOf(replaying([lost]), "rust", answer);
  await begin().commit("balance");
  const read = await call("KvBatchGet", { keys: ["balance"], version: 20n });
  const { pairs } = (read.ok && read.response) as { pairs: { error: ReturnType<typeof locked> }[] };
  assert.equal(
    pairs.map(({ error }) => error.locked.lockTtl),
    [1, 3000],
  );
  for (const lockTs of [1n, 9n]) await call("KvCheckTxnStatus", { lockTs, currentTs: 21n });
  assert.equal(
    arrived.slice(-2).map(({ request }) => (request as { currentTs: bigint }).currentTs),
    [MAX_TIMESTAMP, 21n],
  );
});

test("a defect is named only for the client that has it, and after its cause", async () => {
  const linesOf = async (client: "go" | "rust", faults: Parameters<typeof replaying>[0]) => {
    const { call, injector } = relayOf(replaying(faults), client);
    await call("RawGet", { key: "key" });
    return injector.traffic.defects.describe().join("\n");
  };
  assert.match(await linesOf("rust", [fault("busy", "read key")]), /defect.*\n.*was busy/);
  assert.is(await linesOf("go", [fault("busy", "read key")]), "");
  assert.is(await linesOf("rust", [FAILED_READ]), "");
});

test.run();
