/** The commands of `rutile ctl` for settings, rules and schedulers, on one store with TLS. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { planOf, tlsFlagsOf } from "../../rig/cluster/ctl-cluster.ts";
import { afterRun, suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("runtime/ctl-scheduling");

const certificates = await makeCertificates();
afterRun(() => certificates.remove());

let files = 0;

function groupFile(count: number, bounds: object = {}): string {
  const path = join(certificates.directory, `${++files}.json`);
  const rules = [{ id: "r", role: "voter", count, ...bounds }];
  writeFileSync(path, JSON.stringify({ group_id: "q", group_override: true, rules }));
  return path;
}

/** The keys in the manual's table for the placement driver. */
function settingsOfManual(): readonly string[] {
  const page = readFileSync(
    new URL("../../../../docs/reference/settings.md", import.meta.url),
    "utf8",
  );
  const table = /\| key of `pd-server`.*\n.*\n((?:\|.*\n)+)/.exec(page)![1]!;
  return table.split("\n").flatMap((row) => row.split("|")[1]?.match(/(?<=`)[\w.-]+(?=`)/g) ?? []);
}

const stepsOf = (store: string): readonly (readonly [line: string, expected: RegExp])[] => [
  ["config set split-merge-interval 90m", /^0 /],
  ["config show split-merge-interval", /^0 schedule.split-merge-interval = "1h30m0s"\n$/],
  ["config set max-replica 5", /^4 .*did you mean max-replicas/],
  [
    "config set max-replicas 2",
    /^0 warning: .*pd\/default needs 2 matching stores, and would have 1/,
  ],
  ["config set max-replicas 3 --json", /^0 \{"done":true,.*"warnings":\["add or label stores: /],
  ["config set replication.max-replicas 2 --force", /^0 /],
  ["config set max-replicas 1", /^0 /],
  ["config set max-replicas many", /^4 .*max-replicas must be/],
  ["config show gc.life-time", /^0 gc.life-time = "10m0s"\n$/],
  ["config set life-time 1h", /^4 .*gc.life-time cannot be changed online: .*file of each/],
  ["config set leader-schedule-limit 9 --ttl 1h", /^0 /],
  ["config show leader-schedule-limit", /= 9\n$/],
  ["config set leader-schedule-limit 9 --ttl 0", /^0 /],
  ["config show leader-schedule-limit", /= 4\n$/],
  [`config show pd-heartbeat-tick-interval --store ${store}`, /^0 raftstore.* = "200ms"/],
  [`store status ${store}`, /^0 .*"trouble": null/s],
  [`store label ${store} zone=a host=b`, /^0 /],
  [`store label ${store} host=`, /^0 /],
  ["stores", / zone=a +[\d.]+ (bytes|KiB)\n$/],
  ["config set location-labels zones,host", /^0 warning: .* zones; did you mean zone\?\nlocation/],
  ["config set location-labels zone", /^0 location/],
  [`store weight ${store} 2 0.5`, /^0 /],
  ["store limit all 40 --type add-peer", /^0 /],
  [`store limit ${store}`, /\n\d+ +40 +15\n$/],
  [
    `rule set ${groupFile(2)}`,
    /^4 warning: .* no location labels.*\n.*rule q\/r needs 2 matching stores, and would have 1/,
  ],
  [`rule set ${groupFile(1)} --wait 1m`, /^0 .*all regions satisfy the rules\n$/s],
  ["rule list", /\npd +default .* yes\nq +r +voter +1 .* -\n/],
  ["rule show q", /"group_override": true/],
  [`rule set ${groupFile(1, { start_key: "61" })}`, /^4 .*encoded, it is 6100000000000000F8/i],
  [`rule set ${groupFile(1, { start_key: "a/" })}`, /^2 .*stored as 612F000000000000F9/i],
  [`rule set ${groupFile(1, { start_key: ["a"], end_key: '["a"]' })}`, /^0 /],
  ["rule list", / in part\nq +r +voter +1 +0261000000000000FA\.\.026100FF00000000FB /i],
  ["rule remove q", /^0 /],
  ["rule show q", /^1 .*not found/],
  ["rule remove pd default", /^4 .*no rule/],
  ["region-label set a/b schedule=deny --start 6100000000000000f8", /^0 /],
  ["region-label list", /\na\/b +schedule=deny +6100000000000000f8\.\.\(end\)/i],
  ["region-label remove a/b", /^0 /],
  ["region-label list", /^0 $/],
  ["scheduler remove balance-leader-scheduler", /^0 /],
  ["scheduler pause balance-region-scheduler 10m", /^0 /],
  ["scheduler list", /balance-leader-scheduler +off.*balance-region-scheduler +paused until/s],
  ["scheduler resume all", /^0 /],
  ["scheduler add balance-leader-scheduler", /^0 /],
  ["scheduler list", /balance-leader-scheduler +on.*balance-region-scheduler +on/s],
  ["scheduler add evict-leader-scheduler", /^2 .*needs a store/],
  ["operator add transfer-peer 2 1", /^2 .*REGION_ID FROM_STORE_ID TO_STORE_ID/],
  ["member remove pd0", /^4 .*it is the only one/],
  ["may-stop pd0", /^1 no: .*placement driver would have 0 of 1 voters .*every stop is an outage/s],
  ["feature-level --wait 1m --json", /^0 \{"level":(\d+),"latest":\1,/],
  ["safe-point list", /^0 .*\(collected\)/s],
  ["safe-point list --json", /^0 \{"gcSafePoint":"(\d+)","checkedSafePoint":"\1"/],
  ["reset-ts 2020-01-01T00:00:00Z", /^0 /],
];

test("each command changes what the next one shows, or is refused with its cause", async () => {
  const cluster = await startSmallCluster(planOf(certificates));
  const flags = Object.entries({ pd: cluster.pd, ...tlsFlagsOf(certificates) });
  const ctl = ctlWith(...flags.map(([name, value]) => `--${name}=${value}`));
  try {
    await eventually("a healthy cluster", async () => (await ctl("health")).startsWith("0 "));
    for (const [line, expected] of stepsOf(cluster.store.endpoints["addr"]!))
      await ctl.says(line, expected);
    for (const key of settingsOfManual())
      await ctl.says(`config show ${key}`, new RegExp(`^0 ${key} = `));
    const [, member] = /\n(\S+)/.exec(await ctl("members"))!;
    await ctl.says(`member leader-priority ${member} -2`, /^0 member .* has leader priority -2/);
    await ctl.says("members", /PRIORITY\n.* -2\n$/);
    const [, region, store] = /\n(\d+) +\S+ +\S+ +(\d+)/.exec(await ctl("regions"))!;
    await ctl.says(`operator add remove-peer ${region} ${store}`, /^4 .*would have 0 of 0 voters/);
    await ctl.says(`scheduler add evict-leader-scheduler ${store}`, /^0 /);
    await ctl.says("scheduler list", new RegExp(`evict-leader-scheduler +on +${store}\n`));
    await ctl.says(`scheduler remove evict-leader-scheduler ${store}`, /^0 /);
    await ctl.says("scheduler list", /evict-leader-scheduler +off/);
  } finally {
    await cluster.stop();
  }
});

test.run();
