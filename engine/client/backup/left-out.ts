/** Finds the keys in the range of a backup that are of another kind than the backup. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { decodeMemcomparable, SUFFIX_BYTES } from "../../base/memcomparable.ts";
import { ClusterData } from "./cluster-data.ts";
import { quoted } from "./entries.ts";
import type { Manifest } from "./manifest.ts";
import type { Run } from "./ports.ts";

/** After this many pages, only the first of each region is read. All would cost a second backup. */
const WHOLE_PAGES = 100;

/** A description of each kind of keys that `plan` leaves out, with an example. */
export async function keysLeftOut(run: Run, plan: Manifest): Promise<string[]> {
  const { mode, keyspace, apiVersion } = plan;
  // Only TiDB's transactional keys lie outside the keyspaces.
  if (apiVersion === 2 && keyspace === undefined) return [];
  const first = async (
    scope: Partial<Manifest>,
    fits: (key: Key) => boolean,
  ): Promise<Key | undefined> => {
    const data = new ClusterData(run, { ...plan, ...scope });
    const now = await data.now();
    for (let { start } = plan, pages = 0; ;) {
      let last: Key | undefined;
      for await (const chunk of data.scan({ start, end: plan.end }, now, true)) {
        const found = chunk.find(({ key }) => fits(key));
        if (found !== undefined) return found.key;
        if (++pages < WHOLE_PAGES) continue;
        last = chunk.at(-1)!.key;
        break;
      }
      if (last === undefined) return undefined;
      ({ end: start } = await data.cluster.locate(data.backoff(), last));
      if (start === EMPTY_KEY) return undefined;
    }
  };
  if (apiVersion === 2) {
    const other = mode === "raw" ? "transactional" : "raw";
    const key = await first({ mode: other }, () => true);
    return key === undefined ? [] : [describe(other, key)];
  }
  // Both kinds share the column families. Transactions keep their long values in `default`.
  const found: string[] = [];
  if (mode !== "raw" || plan.cf !== "default") {
    const key = await first({ mode: "raw", cf: "default" }, (one) => !isTransactional(one));
    if (key !== undefined) found.push(describe("raw", key));
  }
  if (mode !== "raw") return found;
  for (const cf of ["lock", "write"].filter((name) => name !== plan.cf)) {
    const key = await first({ cf }, () => true);
    if (key === undefined) continue;
    if (!isTransactional(key)) found.push(`raw keys of the column family ${cf} (use --cf ${cf})`);
    else if (cf === "write") found.push("transactional keys (back them up without --raw)");
  }
  return found;
}

/** Whether a stored key has the form of a lock's key or of a version's. */
function isTransactional(stored: Key): boolean {
  const decoded = decodeMemcomparable(stored);
  return decoded.ok && [0, SUFFIX_BYTES].includes(stored.length - decoded.end);
}

const describe = (mode: Manifest["mode"], key: Key): string =>
  `${mode} keys, such as ${quoted(key)} (back them up ${mode === "raw" ? "with" : "without"} --raw)`;
