/** The real pd-ctl against a follower. `PD_CTL` is the path of the binary. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { skip, suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { type Api, withApi } from "../../rig/cluster/pd-api-cluster.ts";

const test = suite("cluster/pd-ctl");
const RULES = "config placement-rules";
const BUNDLE = { group_id: "g", rules: [{ id: "r", role: "learner", count: 1 }] };

/** Commands, and what their output contains once white space and quotes are removed. */
const script = (store: number, region: number): readonly (readonly [string, string])[] => [
  ["cluster", "max_peer_count:3"],
  ["cluster status", "is_initialized:true"],
  ["health", "health:true"],
  ["keyspace create shop --config owner=web", "name:shop,state:ENABLED"],
  ["keyspace update-config shop --update a=b --remove owner", "keyspace_level,a:b}"],
  ["keyspace update-state shop disabled", "state:DISABLED"],
  ["keyspace show name shop", "state:DISABLED"],
  ["keyspace show id 0", "name:DEFAULT"],
  ["keyspace list --limit 1 --page_token 1", "name:shop"],
  ["member", "name:pd2"],
  ["member leader show", "client_urls:[http"],
  ["service-gc-safepoint", "service_id:gc_worker"],
  ["service-gc-safepoint delete backup", "successfully"],
  ["store", "count:3"],
  ["store --state Tombstone", "count:0"],
  ["store check up", "count:3"],
  [`store label ${store} zone=east`, "Success"],
  [`store weight ${store} 2 3`, "Success"],
  [`store ${store}`, "leader_weight:2"],
  ["store limit all 30", "Success"],
  [`store limit ${store} 20 add-peer`, "Success"],
  ["store limit", `${store}:{add-peer:20,remove-peer:30}`],
  ["store remove-tombstone", "Success"],
  ["label", "key:zone,value:east"],
  ["label store zone east", "count:1"],
  ["config set location-labels zone", "Success"],
  ["label isolation", `region-map:map[${region}:none]`],
  [`store label ${store} zone --delete`, "updated"],
  ["config set leader-schedule-limit 8", "Success"],
  ["config set low-space-ratio 7", "[400]low-space-ratiomustbe"],
  ["config show", "leader-schedule-limit:8"],
  ["config show replication", "location-labels:zone"],
  ["config show cluster-version", "8.5.0"],
  ["region", "count:1"],
  [`region ${region}`, "role_name:Voter"],
  ["region key ff00", `id:${region}`],
  ["region keys --format=raw a z", "count:1"],
  ["region scan", `id:${region}`],
  [`region store ${store}`, "count:1"],
  ["region topsize", "count:1"],
  ["region topwrite byte", "count:1"],
  ["region check hist-size", "count:1"],
  ["region range-holes", "[]"],
  ["hot read", "as_leader"],
  ["hot store", "bytes-write-rate"],
  [`${RULES} load`, "rules.json"],
  [`${RULES} save`, "Success"],
  [`${RULES} rule-bundle set --in=bundle.json`, "successfully"],
  [`${RULES} show --group=g --id=r`, "role:learner"],
  [`${RULES} show --region=${region} --detail`, "rule-fits"],
  ["region check miss-peer", "count:1"],
  [`${RULES} rule-group set g 5 false`, "Success"],
  [`${RULES} rule-bundle get g`, "group_index:5"],
  [`${RULES} rule-bundle delete --regexp ^g`, "successfully"],
  [`${RULES} rule-group show`, "[{id:pd}]"],
  ["scheduler remove balance-region-scheduler", "Success"],
  ["scheduler show --status disabled", "[balance-region-scheduler]"],
  ["scheduler resume balance-leader-scheduler", "Success"],
  ["scheduler pause balance-leader-scheduler 600", "Success"],
  ["scheduler show --status paused", "balance-leader-scheduler"],
  [`scheduler add evict-leader-scheduler ${store}`, "Success"],
  ["scheduler config evict-leader-scheduler", `store-id-ranges:{${store}:`],
  [`scheduler remove evict-leader-scheduler-${store}`, "Success"],
  [`operator add add-peer ${region} 999`, "store999notfound"],
  [`operator add split-region ${region} --policy=usekey --keys=6100000000000000f8`, "Success"],
  [`operator check ${region}`, "admin-split-region"],
];

test("pd-ctl shows and changes the cluster", async () => {
  const binary = process.env["PD_CTL"] ?? skip("PD_CTL is not set");
  const cwd = mkdtempSync(join(tmpdir(), "rutile-pd-ctl-"));
  writeFileSync(join(cwd, "bundle.json"), JSON.stringify(BUNDLE));
  await withApi(async ({ follower, stores, regions, ok }) => {
    const run = (command: string): Promise<string> =>
      new Promise((resolve) => {
        const child = execFile(
          binary,
          ["-u", follower, ...command.split(" ")],
          { cwd },
          (error, out, err) => resolve(`${out}${err}${error?.message ?? ""}`.replace(/[\s"]/g, "")),
        );
        // pd-ctl reads further arguments from a pipe until it ends.
        child.stdin?.end();
      });
    const { id, leader } = (await regions())[0]!;
    const store = stores.find((one) => one !== leader?.store_id)!;
    const failures: string[] = [];
    for (const [command, expected] of script(store, id)) {
      const output = await run(command);
      if (!output.includes(expected)) failures.push(`${command}: ${output.slice(0, 300)}`);
    }
    assert.equal(failures, []);
    await eventually("the split", async () => (await regions()).length === 2);
    assert.match(await run("operator history"), "admin-split-region");
    const ids = (await regions()).map((region) => region.id).join(" ");
    await eventually("a merge operator", async () =>
      (await run(`operator add merge-region ${ids}`)).includes("Success"),
    );
    await eventually("the merge", async () => (await regions()).length === 1);
    assert.match(await run(`store delete ${store}`), "Success");
    assert.match(await run("store check offline"), "count:1");
    assert.match(await run(`store cancel-delete ${store}`), "Success");
    assert.match(await run("store check up"), "count:3");
    await changeMembers(run, follower, ok);
  }).finally(() => rmSync(cwd, { recursive: true }));
});

interface MemberJson {
  readonly name: string;
  readonly member_id: number;
  readonly client_urls: readonly string[];
}

async function changeMembers(
  run: (command: string) => Promise<string>,
  url: string,
  ok: Api["ok"],
): Promise<void> {
  const list = async (): Promise<MemberJson[]> =>
    (await ok<{ members: MemberJson[] }>("GET /members")).members;
  const members = await list();
  const own = members.find((member) => member.client_urls.includes(url))!;
  const [second, third] = members.filter((member) => member !== own);
  // Commands are refused while a leader change is in progress.
  const prints = async (command: string, text: string): Promise<void> => {
    const outputs = new Set<string>();
    await eventually(command, async () => {
      const output = await run(command);
      outputs.add(output);
      return output.includes(text);
    }).catch(() => assert.unreachable(`${command}: ${[...outputs].join("; ")}`));
  };
  await prints(`member leader transfer ${own.name}`, "Success");
  await prints("member leader show", `name:${own.name}`);
  await prints("member leader resign", "Success");
  assert.match(
    await run("member leader show"),
    new RegExp(`name:(${second!.name}|${third!.name})`),
  );
  await prints("member leader transfer nobody", "notfound");
  await prints(`member leader_priority ${own.name} -- -5`, "Success");
  await prints("member", "leader_priority:-5");
  await prints(`member leader_priority ${own.name} 0`, "Success");
  await prints(`member leader transfer ${own.name}`, "Success");
  await prints(`member delete name ${second!.name}`, "Success");
  await prints(`member delete id ${third!.member_id}`, "Success");
  assert.equal(
    (await list()).map(({ name }) => name),
    [own.name],
  );
  await prints(`member delete name ${own.name}`, "noothervoterwouldremain");
}

test.run();
