/** What the benchmark reads from the stores' directories and logs. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

export function directoryBytes(directory: string): number {
  return readdirSync(directory).reduce(
    (sum, file) => sum + (statSync(join(directory, file), { throwIfNoEntry: false })?.size ?? 0),
    0,
  );
}

/**
 * Elections that were won after a timeout. A leader transfer skips the pre-vote, and a region's
 * first election replaces no leader: neither counts.
 */
export function countElections(logs: readonly string[]): number {
  const firstTerms = new Map<string, number>();
  const won: { readonly region: string; readonly term: number }[] = [];
  for (const log of logs) {
    const timedOut = new Set<string>();
    const changes = readFileSync(log, "utf8").matchAll(/region=(\d+).*role=(\w+).*term=(\d+)/g);
    for (const [, region = "", role, text] of changes) {
      const term = Number(text);
      if (role === "leader") {
        firstTerms.set(region, Math.min(term, firstTerms.get(region) ?? term));
        if (timedOut.has(region)) won.push({ region, term });
      }
      if (role === "pre_candidate") timedOut.add(region);
      else if (role !== "candidate") timedOut.delete(region);
    }
  }
  if (firstTerms.size === 0) throw new Error("the stores' logs report no leader");
  return won.filter(({ region, term }) => term !== firstTerms.get(region)).length;
}
