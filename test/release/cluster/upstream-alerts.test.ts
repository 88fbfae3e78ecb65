/**
 * A real Prometheus finds the series of TiKV's and PD's alert rules, and sees a dead store and a
 * full disk. If `UPSTREAM_ALERT_RULES` lists the files of those rules, separated by commas, it
 * loads them too. Their alerts must then fire, and the manual must list each rule that finds no
 * series.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { parse } from "yaml";
import { type Node, type Nodes, withNodes } from "../../../bench/cluster/nodes.ts";
import { freePort } from "../../../bench/cluster/ports.ts";
import { skip, suite } from "../../harness.ts";
import { readDeployFile } from "../../rig/cluster/deploy/definitions.ts";
import { MEMBER_SERIES, STORE_SERIES } from "../../rig/cluster/deploy/upstream-series.ts";
import { eventually } from "../../rig/runtime/eventually.ts";

const test = suite("cluster/upstream-alerts");

const RULE_FILES = process.env["UPSTREAM_ALERT_RULES"]?.split(",") ?? [];
const SELECTOR = /\b(?:tikv|tidb|pd|etcd|process)_\w+(?:\{[^}]*\})?/g;
/** The conditions of a dead store and of a full disk, in the series that those rules use. */
const CONDITIONS = [
  'pd_cluster_status{type="store_down_count"} == 1 and on (instance) etcd_server_is_leader == 1',
  'pd_cluster_status{type="store_low_space_count"} == 1',
  'pd_regions_status{type="down-peer-region-count"} > 0',
  'tikv_store_size_bytes{type="available"} == 0',
];
const ALERTS = [
  "PD_cluster_down_tikv_nums",
  "PD_down_peer_region_nums",
  "PD_cluster_low_space",
  "TiKV_low_space",
];

type Holds = (query: string) => Promise<boolean>;

async function withPrometheus(
  nodes: Nodes,
  member: Node,
  stores: readonly Node[],
  body: (holds: Holds) => Promise<void>,
): Promise<void> {
  const path = join(nodes.directory, "prometheus.yml");
  const targets = stores.map(({ statusUrl }) => new URL(statusUrl).host);
  const config = {
    global: { scrape_interval: "3s", evaluation_interval: "3s" },
    rule_files: RULE_FILES,
    scrape_configs: [
      { job_name: "pd", static_configs: [{ targets: [member.address] }] },
      { job_name: "tikv", params: { labels: ["tikv"] }, static_configs: [{ targets }] },
    ],
  };
  writeFileSync(path, JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const args = [
    `--config.file=${path}`,
    `--storage.tsdb.path=${join(nodes.directory, "tsdb")}`,
    `--web.listen-address=${address}`,
  ];
  const prometheus = spawn("prometheus", args, { stdio: "ignore" });
  const exited = once(prometheus, "exit");
  try {
    await body(async (query) => {
      const url = `http://${address}/api/v1/query?${String(new URLSearchParams({ query }))}`;
      const response = await fetch(url).catch(() => undefined);
      if (response?.ok !== true) return false;
      return ((await response.json()) as { data: { result: unknown[] } }).data.result.length > 0;
    });
  } finally {
    prometheus.kill("SIGKILL");
    await exited;
  }
}

/** The rules of `RULE_FILES` that select a series which Prometheus does not have. */
async function rulesWithoutSeries(holds: Holds): Promise<string[]> {
  const names = new Set<string>();
  for (const file of RULE_FILES) {
    const { groups } = parse(readFileSync(file, "utf8")) as {
      groups: { rules: { alert: string; expr: string }[] }[];
    };
    for (const { alert, expr } of groups.flatMap(({ rules }) => rules))
      for (const [selector] of expr.matchAll(SELECTOR))
        if (!(await holds(selector))) names.add(alert);
  }
  return [...names].sort();
}

function rulesListedInManual(): string[] {
  const [, table = ""] = readDeployFile("../docs/operate/tikv-alerts.md").split(
    "## Rules that find no series",
  );
  return Array.from(table.matchAll(/`((?:TiKV|TiDB|PD)_\w+)`/g), ([, name]) => name!).sort();
}

test("the alerts of TiKV and PD find their series, and show a dead store and a full disk", () => {
  if (spawnSync("prometheus", ["--version"]).error !== undefined) skip("promtool is not installed");
  return withNodes(async (nodes) => {
    // The dead store keeps its replica, so that its region stays degraded.
    const schedule =
      '[schedule]\nmax-store-down-time = "30s"\nenable-remove-down-replica = false\n';
    const member = await nodes.member("pd", schedule);
    // The capacity is far below the free space of any host, so that no store is short of space.
    const roomy = '[raftstore]\ncapacity = "1GiB"\n';
    const stores: Node[] = [];
    for (const name of ["a", "b", "dead"]) stores.push(await nodes.store(name, [member], roomy));
    await Promise.all(nodes.all.map((node) => node.start()));
    // No disk has this much free space, so the store refuses writes as on a full one.
    const full = await nodes.store("full", [member], '[storage]\nreserve-space = "1PiB"\n');
    await withPrometheus(nodes, member, [...stores, full], async (holds) => {
      await eventually("three stores have a replica", () =>
        holds('count(tikv_raftstore_region_count{type="region"} > 0) == 3'),
      );
      for (const [job, all] of [
        ["tikv", STORE_SERIES],
        ["pd", MEMBER_SERIES],
      ] as const)
        for (const series of all)
          await eventually(series, () => holds(`${series} and on (job) up{job="${job}"}`), 20_000);
      for (const series of [
        'pd_tso_events{type="save"}',
        "etcd_disk_wal_fsync_duration_seconds_count",
      ])
        await eventually(`${series} counts`, () => holds(`${series} > 0`));
      if (RULE_FILES.length > 0)
        assert.equal(await rulesWithoutSeries(holds), rulesListedInManual());
      for (const query of [...CONDITIONS, 'ALERTS{alertstate="firing"}'])
        assert.not(await holds(query), `a healthy cluster has ${query}`);

      await Promise.all([stores[2]!.kill(), full.start()]);
      const alerts = RULE_FILES.length === 0 ? [] : ALERTS;
      const firing = alerts.map((name) => `ALERTS{alertname="${name}",alertstate="firing"}`);
      for (const query of [...CONDITIONS, ...firing])
        await eventually(query, () => holds(query), 180_000);
    });
  });
});

test.run();
