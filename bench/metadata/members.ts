/** The real placement members of the benchmark, and what their processes use. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cpuSeconds } from "../cluster/cpu.ts";
import { memberArgs, Node } from "../cluster/node.ts";
import { freePorts } from "../cluster/ports.ts";

const FOUNDERS = 3;

/** Returns three founding members and one that joins them. None is started. */
export async function createMembers(directory: string, settings: string): Promise<Node[]> {
  const config = join(directory, "pd.toml");
  writeFileSync(config, settings);
  const ports = await freePorts(2 * (FOUNDERS + 1));
  const all = Array.from({ length: FOUNDERS + 1 }, (_, i) => ({
    name: `pd${i + 1}`,
    client: `http://127.0.0.1:${ports[2 * i]}`,
    peer: `http://127.0.0.1:${ports[2 * i + 1]}`,
  }));
  const founders = all.slice(0, FOUNDERS);
  const initial = new Map(founders.map(({ name, peer }) => [name, peer]));
  return all.map(({ name, ...urls }, i) => {
    const files = { "data-dir": join(directory, name), config };
    const args = memberArgs(name, urls, files, i < FOUNDERS ? initial : undefined);
    if (i === FOUNDERS) args.push(`--join=${founders.map(({ client }) => client).join()}`);
    const address = new URL(urls.client).host;
    const log = join(directory, `${name}.log`);
    return new Node({ name, address, statusUrl: `${urls.client}/health`, log, args });
  });
}

export interface Usage {
  readonly cpuSeconds: number;
  readonly peakMiB: number;
}

/** Returns the usage of each running member, by its process id. */
export function usageOf(members: readonly Node[]): Map<number, Usage> {
  const usage = new Map<number, Usage>();
  for (const member of members.filter(({ running }) => running)) {
    const pid = member.pid()!;
    const peakKiB = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))![1];
    usage.set(pid, { cpuSeconds: cpuSeconds(pid), peakMiB: Number(peakKiB) / 1024 });
  }
  return usage;
}

/** Returns the CPU time of the member's main thread, or NaN if it does not run. */
export const mainThreadMs = (member: Node): number =>
  member.running
    ? Number.parseInt(readFileSync(`/proc/${member.pid()}/schedstat`, "latin1"), 10) / 1e6
    : Number.NaN;
