/**
 * Each backup, and each restore of one, must hold exactly what the transactions of the run had
 * committed at its timestamp. The history is what clients sent and were told. The final records
 * decide the transactions whose clients were told nothing, unless GC may have removed them.
 */
import { equalBytes, escaped, inRange, type Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { World } from "../kernel/world.ts";
import { type Authors, type Intent, transactionAuthors } from "./authors.ts";
import type { KeyRecords } from "./records.ts";
import { passed, violated } from "./verdict.ts";
import { replicaChecker } from "./replicas.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** Backups are restored below it. */
export const RESTORED_PREFIX = "restored/";

/** BR restores below it, with the timestamps of the original transactions or with new ones. */
export const COPY_PREFIX: string = `${RESTORED_PREFIX}br/`;
/** Of that prefix and the name of one restore. */
export const COPY_PREFIX_BYTES = 32;

/** The final audit writes its probes into every region, also below the prefix. */
export const isCopy = (key: Key): boolean =>
  key.startsWith(COPY_PREFIX) && !key.endsWith("\0probe");

export interface BackupContents extends KeyRange {
  readonly client: string;
  readonly what: string;
  readonly timestamp: bigint;
  readonly values: ReadonlyMap<Key, Uint8Array>;
}

export const recordedBackups: PerRun<BackupContents[]> = perRun(() => []);

interface Change {
  readonly startTs: bigint;
  /** Undefined if the outcome is unknown. */
  readonly commitTs: bigint | undefined;
  readonly value: Uint8Array | undefined;
}

export function checkBackups(world: World, records: readonly KeyRecords[]): void {
  const backups = recordedBackups(world);
  if (backups.length === 0) return;
  const history = changesByKey(world, records);
  for (const { client, what, start, end, timestamp, values } of backups) {
    const written = [...history.keys()].filter((key) => inRange(key, start, end));
    for (const key of new Set([...written, ...values.keys()])) {
      const found = values.get(key);
      const possible = valuesAt(history.get(key) ?? [], timestamp);
      if (possible.some((one) => (one && found ? equalBytes(one, found) : one === found))) continue;
      const text = `${what} has ${describe(found)} for key "${escaped(key)}", which held ${possible.map(describe).join(" or ")} at ${timestamp}`;
      return violated(world, "backups", text, { nodes: [client] });
    }
    passed(world, "backups");
  }
}

/** Each record that BR has restored, also in part, must copy a write to the original key. */
export function copyProblem(authors: Authors, records: readonly KeyRecords[]): string | undefined {
  const all = [...authors.values()].filter(({ told }) => told.type !== "refused");
  for (const { key, versions } of records) {
    const intents = all.flatMap(
      ({ writes }) => writes.get(key.slice(COPY_PREFIX_BYTES) as Key) ?? [],
    );
    for (const { commitTs, write, value } of versions) {
      const isSame = (intent: Intent): boolean =>
        intent.type === write.type &&
        (write.type === "delete" || (value !== undefined && equalBytes(value, intent.value)));
      if (!intents.some(isSame)) return `key "${escaped(key)}": version ${commitTs} is not a copy`;
    }
  }
  return undefined;
}

/** The changes of each key, without those that were certainly rolled back. */
function changesByKey(world: World, records: readonly KeyRecords[]): Map<Key, Change[]> {
  const commits = new Map<bigint, bigint>();
  for (const { commitTs, write } of records.flatMap(({ versions }) => versions)) {
    if (write.type !== "rollback") commits.set(write.startTs, commitTs);
  }
  const history = new Map<Key, Change[]>();
  for (const { startTs, writes, told } of transactionAuthors(world).values()) {
    const commitTs = told.type === "committed" ? told.commitTs : commits.get(startTs);
    const mayBeCollected = told.type === "nothing" && startTs <= replicaChecker(world).safePoint;
    if (commitTs === undefined && !mayBeCollected) continue;
    for (const [key, { type, value }] of writes) {
      if (type === "lock") continue;
      const changes = history.get(key) ?? [];
      changes.push({ startTs, commitTs, value: type === "put" ? value : undefined });
      history.set(key, changes);
    }
  }
  return history;
}

function valuesAt(changes: readonly Change[], timestamp: bigint): (Uint8Array | undefined)[] {
  let newest: Change | undefined;
  const undecided: Change[] = [];
  for (const change of changes) {
    const { startTs, commitTs } = change;
    if (startTs >= timestamp) continue;
    if (commitTs === undefined) undecided.push(change);
    else if (commitTs <= timestamp && commitTs > (newest?.commitTs ?? 0n)) newest = change;
  }
  return [newest, ...undecided].map((change) => change?.value);
}

const describe = (value: Uint8Array | undefined): string =>
  value === undefined ? "nothing" : `"${escaped(value.subarray(0, 24)).trimEnd()}"`;
