/**
 * The last client of a run of recorded transactions: clears away what locks are left, has every
 * region commit, reads all versions of all keys, and has everything judged.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../engine/client/backoff.ts";
import type { Cluster } from "../../../engine/client/cluster.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import { MvccGetByKeyRequest, type MvccInfo, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { checkRecorded } from "./checks.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { StoredVersion } from "../../checkers/versions.ts";
import type { World } from "../../kernel/world.ts";
import { AUDITOR } from "../../kernel/names.ts";
import { asyncClient } from "../async-client.ts";
import { clearLocks, untilItSucceeds } from "../leftovers.ts";
import { libraryOf, PATIENCE } from "../library.ts";
import { probeRegions } from "../probes.ts";
import { numbersIn } from "../../checkers/cell.ts";
import type { WorkloadState } from "./state.ts";
import { collectedVersions, archivesOf } from "../../checkers/version-archive.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { allowedGc } from "../../checkers/safe-points.ts";
import type { Audit } from "../../liveness/phase.ts";

const REPEATABLE = { timeoutMs: 1000, repeatable: true } as const;
const CONCURRENT_READS = 32;

export function recordedAudit(world: World, node: number, workloadState: WorkloadState): Audit {
  const client = asyncClient(world, node, AUDITOR, async (ports) => {
    const library = libraryOf(world, ports);
    const { cluster } = library;
    await clearLocks(world, ports, cluster, audit);
    await probeRegions(world, ports, library, audit);
    const versions: StoredVersion[] = [];
    const readKey = async (key: string): Promise<void> => {
      const stored = await untilItSucceeds(ports, () => {
        audit.doing = `reads the versions of ${key}`;
        return versionsOf(world, ports, cluster, key);
      });
      const archived = archivesOf(world).versionArchive?.versions.get(key)?.values() ?? [];
      const collected = collectedVersions(archived, stored, allowedGc(world).safePoint);
      if (collected.length > 0) reached(world, "old version removed");
      versions.push(...stored, ...collected);
    };
    const keys = [...workloadState.keys];
    while (keys.length > 0) await Promise.all(keys.splice(0, CONCURRENT_READS).map(readKey));
    passed(world, "leftover locks");
    checkRecorded(world, workloadState, versions);
    audit.done = true;
  });
  const audit: Audit = { client, doing: "starts", done: false, seen: new Map() };
  return audit;
}

async function versionsOf(
  world: World,
  ports: Ports,
  cluster: Cluster,
  key: string,
): Promise<readonly StoredVersion[]> {
  const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
  const response = await cluster.send(backoff, key as Key, REPEATABLE, (context) => ({
    method: "MvccGetByKey",
    request: MvccGetByKeyRequest.make({ context, key: key as Key }),
  }));
  const { info, error } = response;
  if (error !== "")
    violated(world, "answers", `the versions of ${key}: ${error}`, { nodes: [AUDITOR] });
  if (info?.lock !== undefined) {
    const text = `transaction ${info.lock.startTs} still holds ${key}`;
    violated(world, "leftover locks", text, { nodes: [AUDITOR] });
  }
  return info === undefined ? [] : versionsIn(key, info);
}

function versionsIn(key: string, { writes, values }: MvccInfo): readonly StoredVersion[] {
  const versions: StoredVersion[] = [];
  for (const { type, startTs, commitTs, shortValue } of writes) {
    const kind = TYPES.get(type);
    if (kind === undefined) continue;
    const long = values.find((one) => one.startTs === startTs)?.value;
    const value = shortValue.length > 0 ? shortValue : long;
    const numbers = kind === "put" ? numbersIn(value) : [];
    versions.push({ key, type: kind, startTs, commitTs, numbers });
  }
  return versions;
}

/** Rollbacks are no versions. */
const TYPES: ReadonlyMap<Op, StoredVersion["type"]> = new Map([
  [Op.Put, "put"],
  [Op.Del, "delete"],
  [Op.Lock, "lock"],
]);
