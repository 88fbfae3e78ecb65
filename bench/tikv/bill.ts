/** The bytes that stores keep on the disk, write to it, and send to each other. */
import { execFileSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Node } from "../cluster/rutile.ts";

/** Both systems keep this file only to free its space when the disk is full. */
const PLACEHOLDER = "space_placeholder_file";

export const directoryOf = ({ log, name }: Node): string => join(dirname(log), name);

export function diskBytes(stores: readonly Node[]): number {
  const files = stores.flatMap((store) =>
    readdirSync(directoryOf(store), { recursive: true, withFileTypes: true }),
  );
  return files
    .filter(({ name }) => name !== PLACEHOLDER)
    .map(({ parentPath, name }) => statSync(join(parentPath, name), { throwIfNoEntry: false }))
    .reduce((sum, stats) => sum + 512 * (stats?.blocks ?? 0), 0);
}

/** What has been sent on each open connection between these processes, by its two addresses. */
export function sentBytes(pids: readonly number[]): ReadonlyMap<string, number> {
  if (pids.length < 2) return new Map();
  const sockets = execFileSync("ss", ["-tinpHO", "state", "established"], { encoding: "utf8" })
    .split("\n")
    .filter((line) => pids.includes(Number(/pid=(\d+)/.exec(line)?.[1])))
    .map((line) => {
      const [, , own = "", peer = ""] = line.split(/\s+/);
      return { own, peer, bytes: Number(/bytes_sent:(\d+)/.exec(line)?.[1] ?? 0) };
    });
  const ends = new Set(sockets.map(({ own, peer }) => `${peer} ${own}`));
  const all = sockets.map(({ own, peer, bytes }) => [`${own} ${peer}`, bytes] as const);
  return new Map(all.filter(([name]) => ends.has(name)));
}

export const sentBetween = (
  before: ReadonlyMap<string, number>,
  after: ReadonlyMap<string, number>,
): number =>
  after.entries().reduce((sum, [name, bytes]) => sum + bytes - (before.get(name) ?? 0), 0);
