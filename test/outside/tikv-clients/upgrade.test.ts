/**
 * TiKV's clients write in all their modes while a cluster of the last release is upgraded node by
 * node, as the manual says. No relay sees their requests, so no defect excuses a lost write.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { splitAt } from "../../../bench/cluster/split.ts";
import { CURRENT_CLI, type Release, releasedCli, RELEASES } from "../../../bench/released.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import type { RealClient } from "../../rig/tikv-clients/real-client.ts";
import { selectedClients } from "../../rig/tikv-clients/selection.ts";
import { skip, suite, tally } from "../../harness.ts";
import { appends } from "../../rig/tikv-clients/chaos/appends.ts";
import { connectAuditor } from "../../rig/tikv-clients/chaos/audit.ts";
import { type History, isRead } from "../../rig/tikv-clients/chaos/history.ts";
import { Program } from "../../rig/tikv-clients/chaos/program.ts";
import { registers } from "../../rig/tikv-clients/chaos/registers.ts";
import { BORDERS } from "../../rig/tikv-clients/chaos/run.ts";
import { type Round, Trial } from "../../rig/tikv-clients/chaos/trial.ts";

const RELEASE = Object.keys(RELEASES).at(-1) as Release;

const test = suite("TiKV's clients: a rolling upgrade");

test.withChecks(`no write is lost in an upgrade from ${RELEASE}`, async () => {
  const released = releasedCli(RELEASE) ?? skip(`the history lacks release ${RELEASE}`);
  const clients = await selectedClients();
  for (const isRaw of [true, false]) await check(released, clients, isRaw);
});

function check(cli: string, clients: readonly RealClient[], isRaw: boolean): Promise<void> {
  return withNodes(async (nodes) => {
    const members = await nodes.founders(["pd1", "pd2", "pd3"]);
    const stores = await Promise.all(["s1", "s2", "s3"].map((name) => nodes.store(name, members)));
    const pd = members.map(({ address }) => address).join();
    await Promise.all(nodes.all.map((node) => node.launch(cli)));
    await ctl(pd, "may-stop", stores[0]!.address);
    await splitAt({ pds: [await leaderOf(members)] }, BORDERS, isRaw);
    const programs = clients.map((client) => new Program(client, isRaw, members[0]!.address));
    const auditor = connectAuditor(pd, isRaw);
    try {
      await Promise.all(programs.map(({ connected }) => connected));
      const round: Round = { kind: undefined, endMs: Infinity };
      const trials: Trial[] = [];
      for (const program of programs) {
        const { language, rawModes, commitModes } = program.client;
        for (const mode of isRaw ? rawModes : commitModes) {
          const history = {
            language,
            mode,
            id: trials.length,
            calls: [],
            attempts: [],
            outages: [],
          };
          trials.push(new Trial(program, round, history, isRaw ? registers : appends, auditor));
        }
      }
      const running = Promise.all(trials.map((trial) => trial.run()));
      await eventually("all clients write", () =>
        trials.every(({ history }) => writesOf(history) > 0),
      );
      await upgrade(pd, members, stores).finally(() => (round.endMs = performance.now()));
      await running;
      for (const trial of trials) await judge(trial);
    } finally {
      for (const program of programs) program.end();
      await auditor.close();
    }
  });
}

/** PD's leader is the last of the members, so that no member of the old release is elected. */
async function upgrade(
  pd: string,
  members: readonly Node[],
  stores: readonly Node[],
): Promise<void> {
  const leader = await leaderOf(members);
  for (const node of [...members.filter((one) => one !== leader), leader, ...stores]) {
    const name = stores.includes(node) ? node.address : node.name;
    await ctl(pd, "may-stop", name);
    await node.stop();
    await node.launch(CURRENT_CLI);
    await ctl(pd, "serving", name);
  }
}

async function leaderOf(members: readonly Node[]): Promise<Node> {
  const { name } = await members[0]!.api<{ name: string }>("leader");
  return members.find((member) => member.name === name)!;
}

function ctl(pd: string, command: string, node: string): Promise<unknown> {
  const args = [CURRENT_CLI, "ctl", `--pd=${pd}`, command, node, "--wait=2m"];
  return promisify(execFile)(process.execPath, args);
}

function writesOf({ calls }: History): number {
  return calls.filter((call) => !isRead(call) && call.outcome === "ok").length;
}

async function judge(trial: Trial): Promise<void> {
  const { history, program } = trial;
  const { problems } = await trial.judge();
  const title = `${program.client.name}, ${history.mode}: ${writesOf(history)} acknowledged writes`;
  if (problems.length === 0) tally.passed(title);
  else tally.failed(title, problems.slice(0, 5).join("\n"));
}

test.run();
