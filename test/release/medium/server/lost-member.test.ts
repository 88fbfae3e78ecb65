/**
 * A placement member whose directory is lost stands aside until it is removed, and then returns.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import type { Members } from "../../../../engine/placement/admin/dashboard-types.ts";
import { pdSettings } from "../../../../server/config/pd.ts";
import type { RunningNode } from "../../../../server/node/node.ts";
import { startPdServer } from "../../../../server/node/pd-server.ts";
import { suite } from "../../../harness.ts";
import { ctlWith } from "../../../rig/cli/ctl-command.ts";
import { eventually } from "../../../rig/runtime/eventually.ts";
import { freePort } from "../../../../bench/cluster/ports.ts";

const test = suite("runtime/lost member");

const NAMES = ["pd1", "pd2", "pd3"];

test("an empty member waits until the old one is removed, and then serves again", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-members-"));
  const ports = new Map<string, { readonly client: number; readonly peer: number }>();
  for (const name of NAMES) {
    ports.set(name, { client: await freePort(), peer: await freePort() });
  }
  const url = (name: string, port: "client" | "peer"): string =>
    `http://127.0.0.1:${ports.get(name)?.[port]}`;
  const initialCluster = NAMES.map((name) => `${name}=${url(name, "peer")}`).join(",");
  const nodes = new Map<string, RunningNode>();
  const lines: string[] = [];
  let seed = 0;
  const start = async (name: string, joinUrls?: readonly string[]): Promise<void> => {
    seed += 1;
    const clientUrls = [url(name, "client")];
    const peerUrls = [url(name, "peer")];
    const dataDir = join(directory, name);
    const cluster = joinUrls === undefined ? { initialCluster } : { join: joinUrls };
    const flags = { name, dataDir, clientUrls, peerUrls, ...cluster };
    const settings = pdSettings(flags, {}, { seed, clusterIdSeed: 1n });
    if (!settings.ok) throw new Error(settings.detail);
    const log = (_: string, message: string, fields: object = {}): void => {
      lines.push(`${name}: ${message} ${JSON.stringify(fields)}`);
    };
    const logger = { log, close: () => undefined };
    const started = await startPdServer(settings.value, logger, (reason) => {
      throw new Error(reason);
    });
    if (!started.ok) throw new Error(started.detail);
    nodes.set(name, started.node);
  };
  // A connection that is kept would go on with the server that has stopped: it is this process.
  const headers = { connection: "close" };
  const isHealthy = async (name: string): Promise<boolean> =>
    (await fetch(`${url(name, "client")}/health`, { headers })).status === 200;
  const ctl = ctlWith(`--pd=${url("pd1", "client")},${url("pd3", "client")}`);
  try {
    for (const name of NAMES) await start(name);
    for (const name of NAMES) await eventually(`${name} has a leader`, () => isHealthy(name));
    await nodes.get("pd2")?.stop();
    nodes.delete("pd2");
    rmSync(join(directory, "pd2"), { recursive: true });
    await start("pd2");
    const isTold = (): Promise<boolean> =>
      Promise.resolve(lines.some((line) => /^pd2: .*rutile ctl member remove pd2/.test(line)));
    await eventually("the operator is told what to do", isTold);
    assert.not(await isHealthy("pd2"));
    const get = async (name: string, path: string): Promise<string> =>
      (await fetch(url(name, "client") + path, { headers })).text();
    await eventually("the overview names pd2 and the remedy", async () =>
      /placement member pd2 has not joined: .*rutile ctl member remove pd2/.test(
        await get("pd1", "/dashboard/api/overview"),
      ),
    );
    for (const name of ["pd1", "pd3"]) {
      await eventually(`${name} reports only pd2 as unhealthy`, async () => {
        const all = JSON.parse(await get(name, "/pd/api/v1/health")) as {
          name: string;
          health: boolean;
        }[];
        return all.every((member) => member.health === (member.name !== "pd2"));
      });
    }
    const metrics = (await get("pd1", "/metrics")) + (await get("pd3", "/metrics"));
    assert.match(metrics, 'pd_member_unavailable{member="pd2"} 1');
    await ctl.says("members", /\npd2 .*has not joined/);
    await ctl.says("member remove pd4", /^1 .*member pd4 not found/);
    await ctl.says("member remove pd3", /^4 .*1 of 2 voters: member pd2 .*has not joined/);
    await ctl.says("member remove pd2 --wait 1m", /^0 .*member pd2 removed\n$/s);
    await eventually("pd2 has a leader", () => isHealthy("pd2"));
    await eventually("no member has a problem", async () => {
      const { members } = JSON.parse(await get("pd1", "/dashboard/api/members")) as Members;
      return members.length === 3 && members.every(({ problem }) => problem === undefined);
    });
    await ctl.says("may-stop pd1 --wait 1m", /^0 .*yes: member pd1 may be stopped now\n$/s);
    await ctl.says("member remove pd2", /^4 .*it has joined again.*\[y\/N\].*not confirmed/, "n\n");
    await ctl.says("member transfer-leader pd2", /^0 /);
    await eventually("pd2 leads", async () => /\npd2 .* leader\n/.test(await ctl("members")));

    // The manual's replacement at another address. The others keep their `--initial-cluster`.
    await nodes.get("pd3")?.stop();
    nodes.delete("pd3");
    rmSync(join(directory, "pd3"), { recursive: true });
    await ctl.says("member remove pd3 --wait 1m --yes", /^0 /);
    ports.set("pd3", { client: await freePort(), peer: await freePort() });
    await start("pd3", [url("pd1", "client"), url("pd2", "client")]);
    await ctl.says("may-stop pd1 --wait 1m", /^0 /);
    await nodes.get("pd1")?.stop();
    await start("pd1");
    await ctl.says("may-stop pd2 --wait 1m", /^0 /);

    await ctl.says("member leader-priority pd3 5", /^0 /);
    await eventually("pd3 leads", async () => /\npd3 .* leader +5\n/.test(await ctl("members")));
    await ctl.says("member leader-priority pd1 -1", /^0 /);
    await ctl.says("member transfer-leader pd1", /^0 .*member pd3 has a higher leader priority/s);
  } finally {
    for (const node of nodes.values()) await node.stop();
    rmSync(directory, { recursive: true });
  }
});

test.run();
