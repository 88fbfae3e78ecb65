/** Finds in the nodes' logs where Rutile has protected a client from a defect, unlike TiKV. */
import { createReadStream, existsSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Traits } from "../../engine/protocol/clients.ts";
import { PROTECTED } from "../../engine/protocol/protections.ts";

/** The excluded trait is no defect, and no node logs it. */
export type Protection = Exclude<keyof Traits, "continuesOpenScans">;

/** What happens on TiKV, as `test/outside/tikv-clients/losses.test.ts` shows. */
const DEFECTS: Readonly<Record<Protection, string>> = {
  skipsKeysWithoutRoute:
    "Rust, Python: a lookup failed, after which a commit, or Rust's raw batch, skips keys and reports success",
  keepsUnconnectedRoute:
    "Rust, Python: a route led to a store that was down. Python's commit then skips keys and reports success, and Rust 0.4.0 reports an error",
  locksAtNewTimestamp:
    "Rust, Python: a key was locked at a later time than it was read, which can lose an update",
  takesExpiryForRollback:
    "Rust: it met an expired pessimistic lock, and could roll back a part of a commit",
  commitsMissingSecondaries:
    "Rust: cleanup_locks met an asynchronous commit, and would commit it even if it lacked a key",
  commitsCheckedKeys:
    "Rust: an asynchronous commit that inserts and deletes a key would be rolled back after its success",
  cleansUpUnchecked: "Python: a reader could roll back a part of a committed transaction",
  rollsBackUnchecked:
    "Rust, Python: a rollback after a commit of unknown outcome could undo a part of it",
  stallsAtMissingPrimary: "Rust: each read would fail at a lock whose primary key was not written",
  scansDownFromEmptyKey:
    "Rust: a reverse scan without an upper end would find no keys, or fail if there are several regions",
  dropsLastRegion: "Java: a scan of a snapshot without an end would omit the last region",
  stopsAtFirstRegion: "Rust: a raw scan without an end would stop after one region",
  ignoresScanErrors:
    "Python: a raw scan would get a region error, which it takes for an empty region",
  misreadsOpenEnds: "Rust: a raw scan would leave its range, repeat keys or omit keys",
};

const PROTECTIONS = Object.keys(DEFECTS) as readonly Protection[];

/** The logs may be text or JSON. */
export async function readProtections(logs: readonly string[]): Promise<ReadonlySet<Protection>> {
  const found = new Set<Protection>();
  for (const path of logs.filter((one) => existsSync(one)))
    for await (const line of createInterface({ input: createReadStream(path) })) {
      const named = line.includes(PROTECTED) && PROTECTIONS.find((one) => line.includes(one));
      if (named) found.add(named);
    }
  return found;
}

/** The lines for a summary, or none. */
export function describeProtections(acted: ReadonlySet<Protection>): readonly string[] {
  if (acted.size === 0) return [];
  return [
    "Rutile protected the client from its own defects. TiKV does not, so the program may fail there (docs/reference/client-defects.md):",
    ...PROTECTIONS.filter((one) => acted.has(one)).map((one) => `  ${DEFECTS[one]}`),
  ];
}
