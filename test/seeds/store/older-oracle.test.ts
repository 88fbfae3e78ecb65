/** A store whose PD runs on an older copy of its data, and does not catch up by itself. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { describeProblems } from "../../../engine/base/problems.ts";
import { composeTimestamp, physicalOf } from "../../../engine/base/timestamp.ts";
import { ErrorType } from "../../../engine/protocol/gen/pdpb.ts";
import type { StoreEvidence } from "../../../engine/protocol/gen/recoverypb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { DEFAULT_STORE } from "../../../engine/store/defaults.ts";
import type { MaxTsConfig, StoreEffect } from "../../../engine/store/index.ts";
import { COMMITS_AHEAD } from "../../../engine/store/timestamps/older-oracle.ts";
import { suite } from "../../harness.ts";
import { commitCall, contextOf, getCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { ScriptedPlacement } from "../../rig/store/driver.ts";
import { Cluster, type Node } from "../../rig/store/harness.ts";

const test = suite("store/older oracle");

const HOUR_MS = 3_600_000;
const WAITS = /^region: read index not ready, reason the store waits until PD's timestamps/;

class Placement extends ScriptedPlacement {
  level = LATEST_LEVEL;
  refusal: string | undefined;
  registered: StoreEvidence | undefined;
  reported: StoreEvidence | undefined;

  override answer(call: PdCall): PdReply {
    const reply = super.answer(call);
    if (call.method === "StoreHeartbeat") this.reported = call.request.evidence;
    if (call.method !== "PutStore" || reply.method !== "PutStore") return reply;
    this.registered = call.request.evidence;
    if (this.refusal !== undefined) {
      const error = { type: ErrorType.UNKNOWN, message: this.refusal };
      const header = { ...reply.response.header!, error };
      return { method: "PutStore", response: { ...reply.response, header, mustRegister: true } };
    }
    return { method: "PutStore", response: { ...reply.response, featureLevel: this.level } };
  }
}

class Store extends Cluster {
  override placement = new Placement();
  readonly node: Node = this.nodes[0]!;
  warnings: string[] | undefined = [];

  constructor(action: MaxTsConfig["action"] = "error", level = LATEST_LEVEL, resolveMs = 0) {
    super(1, { resolveMs, maxTs: { ...DEFAULT_STORE.maxTs, action, syncMs: 500 } });
    this.placement.level = level;
    this.run(3000);
  }

  override perform(node: Node, effects: readonly StoreEffect[]): void {
    for (const effect of effects) if (effect.type === "log") this.warnings?.push(effect.message);
    super.perform(node, effects);
  }

  get context() {
    return contextOf(this.replicaAt(this.node, ""));
  }

  setOracle(ms: number): void {
    this.placement.oracleMs = ms;
    this.run(600);
  }

  /** A timestamp ahead of the oracle is asked back once. */
  send(call: ReturnType<typeof getCall>): void {
    const first = said(this.call(this.node, call));
    assert.is(first === "done" ? first : said(this.call(this.node, call)), "done");
  }

  commit(key: string, ms: number, value = "v"): void {
    this.send(prewriteCall(this.context, key, value, composeTimestamp(ms, 10)));
    this.send(commitCall(this.context, key, composeTimestamp(ms, 10), composeTimestamp(ms, 11)));
  }

  restart(oracleMs: number): void {
    this.crash(this.node);
    this.placement.oracleMs = oracleMs;
    this.start(this.node);
    this.run(5000);
  }

  read(key: string): string {
    const ts = composeTimestamp(this.placement.oracleMs!, 1000);
    return said(this.call(this.node, getCall(this.context, key, ts)));
  }
}

const PLACES: Readonly<Record<string, (store: Store) => void>> = {
  "the log's last entry": (store) => store.commit("k", HOUR_MS),
  "the memtable": (store) => {
    store.commit("k", HOUR_MS);
    store.commit("older", HOUR_MS - 500);
    store.commit("a", HOUR_MS - 400);
  },
  "a table": (store) => {
    store.commit("k", HOUR_MS);
    for (let i = 0; i < 30; i++) store.commit(`older ${i}`, HOUR_MS - 500, "x".repeat(200));
    store.run(500);
    const tables = store.node.state!.storage.tree.version.levels.write.flat();
    assert.ok(tables.some(({ summary }) => summary!.newestTs >= composeTimestamp(HOUR_MS, 0)));
  },
  "an asynchronous lock": (store) => {
    const startTs = composeTimestamp(HOUR_MS, 10);
    store.send(prewriteCall(store.context, "k", "v", startTs, { useAsyncCommit: true }));
  },
};

for (const [place, write] of Object.entries(PLACES)) {
  test(`a restarted store serves only above a commit in ${place}`, () => {
    const store = new Store();
    store.setOracle(HOUR_MS - 1500);
    store.commit("first", HOUR_MS - 1500);
    store.setOracle(HOUR_MS);
    write(store);
    store.restart(HOUR_MS - 1);
    const { issuedMs, commitsEndMs, unconfirmedEndMs } = store.placement.registered!;
    assert.equal([issuedMs, commitsEndMs, unconfirmedEndMs], [HOUR_MS - 1500, HOUR_MS + 1, 0]);
    assert.match(store.read("k"), WAITS);
    const problems = () => describeProblems(store.node.state!.problems, store.now).join();
    assert.match(problems(), `reset-ts ${composeTimestamp(HOUR_MS + 1, 0)}`);
    store.setOracle(HOUR_MS + 1);
    assert.match(store.read("k"), place.endsWith("lock") ? /lock/ : /v/);
    assert.not.match(store.read("k"), WAITS);
    assert.is(problems(), "");
  });
}

test("a running store stops serving when the oracle goes back, and tells PD at once", () => {
  const store = new Store();
  store.setOracle(HOUR_MS);
  store.commit("k", HOUR_MS);
  store.node.state = {
    ...store.node.state!,
    config: { ...store.node.config, storeHeartbeatMs: HOUR_MS },
  };
  store.setOracle(2000);
  assert.is(store.placement.reported?.issuedMs, HOUR_MS);
  assert.match(store.read("k"), WAITS);
  store.setOracle(HOUR_MS + 1);
  assert.not.match(store.read("k"), WAITS);
});

test("the timestamp of resolved rounds does not go back with the oracle", () => {
  const store = new Store("error", LATEST_LEVEL, 200);
  const roundMs = (oracleMs: number): number => {
    store.setOracle(oracleMs);
    return physicalOf(store.node.state!.resolver.ts);
  };
  assert.equal([HOUR_MS, 2000, HOUR_MS + 1].map(roundMs), [HOUR_MS, HOUR_MS, HOUR_MS + 1]);
});

test("a commit that a client has dated ahead stops no store, and is not reported as certain", () => {
  const store = new Store("log");
  store.commit("k", 1000);
  store.commit("ahead", HOUR_MS);
  store.restart(1001);
  assert.is(store.placement.registered!.commitsEndMs, 1001);
  assert.is(store.placement.registered!.unconfirmedEndMs, HOUR_MS + 1);
  assert.not.match(store.read("k"), /^region/);
  assert.is(store.warnings!.filter((line) => line === COMMITS_AHEAD).length, 1);
});

test("a store that PD tells to wait serves nothing, names the cause, and registers later", () => {
  const store = new Store();
  store.commit("k", 1000);
  store.placement.refusal = "run recover-pd";
  store.restart(1001);
  store.run(6000);
  assert.match(store.read("k"), /^region/);
  assert.match(describeProblems(store.node.state!.problems, store.now).join(), "run recover-pd");
  store.placement.refusal = undefined;
  store.run(2000);
  assert.not.match(store.read("k"), /^region/);
});

test.run();
