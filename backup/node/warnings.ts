/** What the commands and the calls of `rutile/embedded` say about a backup. */
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import type { Chain } from "../core/chain.ts";
import { CLUSTER_FILE, type ClusterFile } from "./cluster-file.ts";

/** A smaller lead passes while a restore is being prepared. */
const MAX_LEAD_MS = 60_000;
const UNITS = [
  ["days", 86_400_000],
  ["hours", 3_600_000],
  ["minutes", 60_000],
] as const;

export const notInBackup = (what: string): string => `not in the backup: ${what}`;
export const notRestored = (what: string): string => `not restored: ${what}`;

export const outdatedFiles = (count: number): string =>
  `the cluster differs from ${count} of the interrupted backup's files, whose keys are read again`;

export const leftOutOf = (file: ClusterFile | undefined): readonly string[] =>
  file?.leftOut ?? [
    `resource groups, placement rules, region labels and keys of another kind, if there were any (${CLUSTER_FILE} is missing, as in a backup of release 0.2.0)`,
  ];

/** Apart from what it leaves out. `reaches` is the end of its log, if it has one. */
export function backupWarnings(
  [[backup, ...bases], ...parts]: readonly [Chain, ...Chain[]],
  hint = "",
  reaches?: Timestamp,
): string[] {
  if (backup.mode === "raw") return [];
  const files = [backup, ...parts.flat()].flatMap((one) => one.files);
  const isEmpty = bases.length === 0 && files.every(({ puts }) => puts === 0);
  return [
    ...(isEmpty ? [`the backup holds no keys${hint}`] : []),
    ...clockWarnings(reaches ?? backup.timestamp),
  ];
}

export function clockWarnings(timestamp: Timestamp): string[] {
  const lead = leadOf(timestamp);
  if (lead === undefined) return [];
  return [
    `the backup's time is ${lead}. A restore moves the target's time there, and a cluster may need --allow-early-expiry for that`,
  ];
}

/** Undefined unless `timestamp` is well ahead. */
export function leadOf(timestamp: Timestamp): string | undefined {
  const leadMs = physicalOf(timestamp) - Date.now();
  if (leadMs <= MAX_LEAD_MS) return undefined;
  const [unit, ms] = UNITS.find(([, length]) => leadMs >= 2 * length) ?? ["seconds", 1000];
  return `${Math.round(leadMs / ms)} ${unit} ahead of this machine's clock`;
}

/** A restore of a prefix has found nothing. */
export const NOTHING_WRITTEN = "no key was written";
