/** Finds the keys in the range of a backup that are of another kind than the backup. */
import { type Key, prefixEnd } from "../../base/bytes.ts";
import { isEncodedKey } from "../../base/memcomparable.ts";
import { isEmptyRange, type KeyRange } from "../../base/range.ts";
import { ClusterData } from "./cluster-data.ts";
import { quoted } from "./entries.ts";
import type { Manifest } from "./manifest.ts";
import type { Run } from "./ports.ts";

/** The search reads the keys of this many pages. All of them would cost a second backup. */
const WHOLE_PAGES = 100;
/** After those, it reads a few keys in each region, and at this many further prefixes. */
const SEEKS = 500;
const SEEK_KEYS = 8;

/** `unread` is where the first range begins that a search without a result has left out. */
interface Found {
  readonly key?: Key;
  readonly unread?: Key;
}

const isRaw = (key: Key): boolean => !isEncodedKey(key);

/** A description of each kind of keys that `plan` leaves out, or may leave out. */
export async function keysLeftOut(run: Run, plan: Manifest): Promise<string[]> {
  const { mode, keyspace, apiVersion } = plan;
  // Only TiDB's transactional keys lie outside the keyspaces.
  if (apiVersion === 2 && keyspace === undefined) return [];
  const lines: string[] = [];
  const report = async (
    [kind, flags]: readonly [string, string],
    scope: Partial<Manifest>,
    fits: (key: Key) => boolean,
    hasExample = true,
  ): Promise<void> => {
    const { key, unread } = await search(new ClusterData(run, { ...plan, ...scope }), plan, fits);
    const remedy = `(back them up ${flags})`;
    if (key !== undefined)
      lines.push(`${kind}${hasExample ? `, such as ${quoted(key)}` : ""} ${remedy}`);
    if (unread === undefined) return;
    lines.push(
      `${kind}, if there are any: none were found, but the search was cut short, and has not read all keys from ${quoted(unread)} on ${remedy}`,
    );
  };
  const raw = ["raw keys", "with --raw"] as const;
  const transactional = ["transactional keys", "without --raw"] as const;
  if (apiVersion === 2) {
    if (mode === "raw") await report(transactional, { mode: "transactional" }, () => true);
    else await report(raw, { mode: "raw" }, () => true);
    return lines;
  }
  // Both kinds share the column families. Transactions keep their long values in `default`.
  if (mode !== "raw" || plan.cf !== "default")
    await report(raw, { mode: "raw", cf: "default" }, isRaw);
  if (mode !== "raw") return lines;
  for (const cf of ["lock", "write"].filter((name) => name !== plan.cf)) {
    await report(
      [`raw keys of the column family ${cf}`, `with --raw --cf ${cf}`],
      { cf },
      isRaw,
      false,
    );
    if (cf === "write") await report(transactional, { cf }, isEncodedKey, false);
  }
  return lines;
}

/**
 * Searches breadth-first by prefix, because applications keep each kind of data under its own:
 * after a page, it seeks past the keys that share a prefix with it, and reads those later. A region
 * whose tables are known to have no raw keys takes one page.
 */
async function search(
  data: ClusterData,
  whole: KeyRange,
  fits: (key: Key) => boolean,
): Promise<Found> {
  const { pageKeys } = data.run.sizes;
  const now = await data.now();
  const regions = await data.byRegion([whole]);
  let [keys, seeks] = [WHOLE_PAGES * pageKeys, regions.length + SEEKS];
  let [level, deeper]: [KeyRange[], KeyRange[]] = [regions, []];
  for (; level.length > 0; [level, deeper] = [deeper, []]) {
    // The loop also visits the ranges that it appends.
    for (const [i, range] of level.entries()) {
      if (keys <= 0 && seeks-- === 0) {
        const starts = [...level.slice(i), ...deeper].map(({ start }) => start);
        return { unread: starts.reduce((a, b) => (b < a ? b : a)) };
      }
      const limit = keys > 0 ? pageKeys : Math.min(pageKeys, SEEK_KEYS);
      const { entries, next } = await data.keyPage(range, now, limit, fits === isRaw);
      const found = entries.find(({ key }) => fits(key));
      if (found !== undefined) return { key: found.key };
      keys -= entries.length;
      if (next === undefined || isEmptyRange({ start: next, end: range.end })) continue;
      const border = nextPrefix({ start: next, end: range.end });
      deeper.push({ start: next, end: border ?? range.end });
      if (border !== undefined) level.push({ start: border, end: range.end });
    }
  }
  return {};
}

/** The end of the shortest prefix of the range's start that does not cover the whole range. */
function nextPrefix({ start, end }: KeyRange): Key | undefined {
  for (let length = 1; length <= start.length; length++) {
    const border = prefixEnd(start.slice(0, length) as Key);
    if (border !== "" && !isEmptyRange({ start: border, end })) return border;
  }
  return undefined;
}
