import * as assert from "uvu/assert";
import { FOR_USERS, SCENARIOS } from "../../../scenarios/index.ts";
import { loadScenario } from "../../../cli/sim/scenarios/load.ts";
import { layoutText } from "../../../sim/frontends/batch/downtime.ts";
import { suite } from "../../harness.ts";
import { said } from "../../rig/sim/command-line.ts";
import { loadDefinition } from "../../rig/sim/deployments.ts";

const test = suite("the files of a deployment");

const zones = { a: {}, b: {}, c: {} };
const ruleIn = (zone: string, count: number): object => ({
  group_id: "geo",
  rules: [
    {
      id: "r",
      role: "voter",
      count,
      label_constraints: [{ key: "zone", op: "in", values: [zone] }],
    },
  ],
});

test("a mistake is named with its field, or with its file and line", async () => {
  const crash = (fields: object): object => ({ faults: [{ type: "crash", at: "1s", ...fields }] });
  const step = (fields: object): object => ({
    cluster: { zones },
    steps: [{ at: "1s", ...fields }],
  });
  const config = (files: object): object => ({ cluster: { zones, config: files } });
  const files = {
    "typo.toml": "[raftstore]\nraft-election-timeout-tick = 5\n",
    "fast.toml": "raftstore.raft-election-timeout-ticks = 3\n",
    "dr.toml": 'replication-mode.replication-mode = "dr-auto-sync"\n',
    "five.toml": "replication.max-replicas = 5\n",
  };
  const cases: readonly (readonly [object, string])[] = [
    [{ cluster: { members: 8 } }, "cluster.members must be an integer from 1 to 7"],
    [{ cluster: { zones: { a: { members: 0 } } } }, "cluster has 0 members of PD"],
    [{ cluster: { zones, stores: 6 } }, 'give "stores" for each zone instead'],
    [{ cluster: { zones: { "a b": {} } } }, "a name must be made of letters"],
    [{ cluster: { zones: { a: { store: 2 } } } }, 'unknown field "cluster.zones.a.store"'],
    [{ cluster: { zones, roundTrips: { a: { b: "1ms" } } } }, "lacks the time between a and c"],
    [{ cluster: { zones, roundTrips: 20 } }, "cluster.roundTrips must be a duration"],
    [{ cluster: { roundTrips: "1ms" } }, "cluster.roundTrips needs cluster.zones"],
    [{ cluster: { zones }, settings: "drawn" }, "a deployment has its own settings"],
    [{ bounds: { writeUnavailable: "1s" } }, 'unknown field "bounds.writeUnavailable"'],
    [crash({ target: "zone a" }), "needs a deployment; add cluster.zones"],
    [crash({ for: "forever" }), "needs a deployment"],
    [{ cluster: { zones }, ...crash({ target: "zone d" }) }, '"zone c", not "zone d"'],
    [step({ type: "remove-store", target: "pd 1" }), "steps[0].target must be one of"],
    [step({ type: "add-store" }), 'steps[0].zone is missing; it must be one of "a", "b", "c"'],
    [
      { ...step({ type: "rolling-restart", at: "1m" }), duration: "1m" },
      "duration must be over 60s",
    ],
    [step({ type: "set-rules", rules: "none.json" }), "steps[0].rules (none.json): "],
    [step({ type: "set-rules", rules: { rules: [] } }), "needs a group_id"],
    [{ cluster: { zones, rules: ruleIn("a", 2) } }, "matching stores, and would have"],
    [config({ store: "none.toml" }), "cannot read the configuration"],
    [config({ store: "typo.toml" }), ": typo.toml:2: unknown configuration key raftstore.raft-"],
    [config({ store: "fast.toml" }), "fast.toml: raftstore.raft-election-timeout-ticks must be"],
    [config({ pd: "dr.toml" }), "dr.toml:1: replication-mode.replication-mode is not supported"],
    [{ cluster: { replicas: 3, config: { pd: "five.toml" } } }, "five.toml sets 5; remove one"],
  ];
  for (const [definition, text] of cases) {
    const outcome = await loadDefinition(definition, files).then(
      () => "it is accepted",
      (error: Error) => error.message,
    );
    assert.ok(outcome.includes(text), `${text}: ${outcome}`);
  }
});

test("a file's settings apply, and each key that does not is named", async () => {
  const { deployment } = await loadDefinition(
    { cluster: { zones, config: { store: "store.toml", pd: "pd.toml" } } },
    {
      "store.toml": `memory-usage-limit = "64GiB"
        security.ca-path = "/no/such/ca.pem"
        server.grpc-concurrency = 4
        raftstore.max-peer-down-duration = "5m"
        raftstore.raft-election-timeout-ticks = 50`,
      "pd.toml": `schedule.max-store-down-time = "5m"
        security.cacert-path = "/no/such/ca.pem"`,
    },
  );
  const { store, placement, warnings } = deployment!;
  assert.equal([store.region.raft.electionMs, placement.storeDownMs], [5000, 300_000]);
  assert.equal(
    warnings.map((text) => text.replace(/, because.*:/, ":")),
    [
      "store.toml: not simulated: memory-usage-limit",
      "store.toml: not simulated: security.ca-path",
      "store.toml: without effect, as on a real server: server.grpc-concurrency",
      "store.toml: raftstore.max-peer-down-duration does not count the quiet time that a run skips",
      "pd.toml: not simulated: security.cacert-path",
      "pd.toml sets no location labels, so PD may put all replicas of a region in one zone",
    ],
  );
});

test("a campaign notices a change of a file that the scenario names", async () => {
  const digestWith = async (time: string): Promise<string | undefined> => {
    const files = { "pd.toml": `schedule.max-store-down-time = "${time}"` };
    return (await loadDefinition({ cluster: { config: { pd: "pd.toml" } } }, files)).digest;
  };
  assert.is(await digestWith("5m"), await digestWith("5m"));
  assert.is.not(await digestWith("5m"), await digestWith("6m"));
});

test("servers are numbered by zone and host, and the stores of a host are one node", async () => {
  const { deployment } = await loadDefinition({
    cluster: {
      zones: {
        a: { stores: 3, hosts: 2, labels: { region: "eu" } },
        b: { hosts: { big: { labels: { rack: "r1" } }, small: { stores: 0, members: 2 } } },
      },
    },
    steps: [{ type: "add-store", zone: "a", at: "1s" }],
  });
  assert.is(
    layoutText(deployment!),
    "zone a: host a-1 (store 1, store 3, pd 1), host a-2 (store 2), host a-3 (later store 5)\n" +
      "zone b: host big (store 4), host small (pd 2, pd 3)\n",
  );
  const labels = deployment!.stores.map((one) => one.labels.map(({ value }) => value).join(" "));
  assert.equal(labels.slice(1, 4), ["a eu a-2", "a eu a-1 store1:20160 1", "b big r1"]);
});

test("the example loads without a warning", async () => {
  const { deployment } = await loadScenario("examples/zone-loss/scenario.mjs", []);
  assert.equal([deployment?.warnings, deployment?.placement.storeDownMs], [[], 1_800_000]);
});

test("--duration cannot leave out a step", async () => {
  const outcome = await loadScenario("examples/zone-loss/scenario.mjs --duration 5s", []).then(
    () => "it is accepted",
    (error: Error) => error.message,
  );
  assert.match(outcome, '--duration must be over 10s, when "remove store 2" begins');
});

test("the list has the scenarios for users, and the others behind them only on request", async () => {
  const namesOf = async (...flags: string[]): Promise<string[]> => {
    const [list = ""] = (await said(["list", ...flags])).out.trim().split("\n\n");
    return list.split("\n").map((line) => line.split(" ")[0]!);
  };
  assert.equal(await namesOf(), FOR_USERS);
  const all = await namesOf("--all");
  assert.equal([all.slice(0, FOR_USERS.length), all.length], [FOR_USERS, SCENARIOS.length]);
});

test.run();
