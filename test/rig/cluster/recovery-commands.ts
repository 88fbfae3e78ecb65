/** What the tests of disaster recovery do as an operator. */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { CURRENT_CLI } from "../../../bench/released.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Node } from "../../../bench/cluster/nodes.ts";
import { eventually } from "../runtime/eventually.ts";
import type { RegionJson } from "./pd-api-cluster.ts";

export const FAST_STORE =
  '[raftstore]\npd-heartbeat-tick-interval = "300ms"\npd-store-heartbeat-tick-interval = "300ms"\n';

/** The exit status, a space and the output. */
export const run = (program: string, args: readonly string[]): Promise<string> =>
  new Promise((resolve) => {
    const child = execFile(program, args, { timeout: 120_000 }, (error, stdout, stderr) =>
      resolve(`${error?.signal ?? error?.code ?? 0} ${stdout}${stderr}`),
    );
    // pd-ctl reads further arguments from a pipe.
    child.stdin?.end();
  });

export const flagOf = ({ args }: Node, name: string): string =>
  args.find((arg) => arg.startsWith(`--${name}=`))!.slice(name.length + 3);

export function recoverPd(
  member: Node,
  stores: readonly Node[],
  ...flags: string[]
): Promise<string> {
  const running = stores
    .filter((store) => store.running)
    .map((store) => flagOf(store, "status-addr"));
  const stopped = stores
    .filter((store) => !store.running)
    .map((store) => `--data-dir=${flagOf(store, "data-dir")}`);
  const named = running.length === 0 ? stopped : [`--stores=${running.join()}`, ...stopped];
  return run(process.execPath, [
    CURRENT_CLI,
    "ctl",
    "recover-pd",
    `--pd=${member.address}`,
    ...named,
    ...flags,
  ]);
}

export async function restartEmpty(members: readonly Node[]): Promise<void> {
  await Promise.all(members.map((member) => member.kill()));
  for (const member of members) rmSync(flagOf(member, "data-dir"), { recursive: true });
  await Promise.all(members.map((member) => member.launch()));
  await eventually(
    "the members have a leader",
    async () => (await members[0]!.level()) === LATEST_LEVEL,
  );
}

export async function post(member: Node, path: string, body: unknown): Promise<string> {
  const options = { method: "POST", body: JSON.stringify(body), headers: { connection: "close" } };
  const response = await fetch(`http://${member.address}/pd/api/v1/${path}`, options);
  return `${response.status} ${await response.text()}`;
}

/** Waits until the regions, in key order, have so many voters with data and no other peers. */
export const untilVoters = (member: Node, counts: readonly number[]): Promise<void> =>
  eventually(`regions have ${counts.join()} voters`, async () => {
    const { regions = [] } = await member.api<{ regions?: RegionJson[] }>("regions");
    const isSettled = regions.every(
      ({ peers, pending_peers }) =>
        pending_peers.length === 0 && peers.every((peer) => peer.role_name === "Voter"),
    );
    return isSettled && regions.map(({ peers }) => peers.length).join() === counts.join();
  });

export const textOf = (bytes: Uint8Array | undefined): string | undefined =>
  bytes && Buffer.from(bytes).toString();
