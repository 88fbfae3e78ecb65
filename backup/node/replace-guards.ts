/**
 * `--replace` deletes keys, so it changes only the keyspaces and raw keys that the user has named.
 */
import { EVERYWHERE, isEmptyRange, within } from "../../engine/base/range.ts";
import { entriesIn } from "../core/chain-files.ts";
import type { Chain } from "../core/chain.ts";
import { ClusterData } from "../core/cluster-data.ts";
import { describeScope, firstKey } from "../core/coverage.ts";
import { nextChunk, withPrefix } from "../core/entries.ts";
import { clusterInfo, keyspacesOf } from "../core/pd-calls.ts";
import { refuse, type Run } from "../core/ports.ts";
import type { PartsRequest } from "./load-parts.ts";

const MAX_NAMED_KEYSPACES = 5;

/** Returns the chains of `selected` to replace. Refuses if one would change unnamed data. */
export async function namedForReplacing(
  run: Run,
  request: PartsRequest,
  selected: readonly Chain[],
): Promise<readonly Chain[]> {
  if (!request.isEmbedded) await requireKeyspace(run, request, selected);
  if (request.mode === "raw" || request.replaceRaw === true) return selected;
  const transactional = selected.filter(([{ mode }]) => mode !== "raw");
  for (const chain of selected.filter(([{ mode }]) => mode === "raw")) {
    if (transactional.length > 0 && !(await hasRawKeys(run, request, chain))) continue;
    const what = describeScope(chain[0]);
    if (request.isEmbedded)
      refuse(`an embedded database cannot hold the ${what}: leave them out with --transactional`);
    const remedy =
      transactional.length === 0
        ? "confirm that with --raw"
        : "leave them alone with --transactional, or replace both kinds with --replace-raw";
    refuse(`--replace would replace the ${what}, which cannot be undone: ${remedy}`);
  }
  return transactional;
}

/** The target's keyspaces count too, because the user may mean one that the backup lacks. */
async function requireKeyspace(
  run: Run,
  { chain: [backup], keyspace, fromKeyspace, allKeyspaces }: PartsRequest,
  selected: readonly Chain[],
): Promise<void> {
  const isOpen = backup.apiVersion === 2 && backup.spans?.includes("keyspace") === true;
  if (!isOpen || (keyspace ?? fromKeyspace) !== undefined || allKeyspaces === true) return;
  const names = new Set(selected.map(([scope]) => scope.keyspace ?? "TiDB's keys"));
  if ((await clusterInfo(run, run.connect("transactional", undefined))).apiVersion === 2)
    for await (const { name } of keyspacesOf(run)) names.add(name);
  if (names.size === 1) return;
  const named = [...names].slice(0, MAX_NAMED_KEYSPACES).join(", ");
  refuse(
    `--replace must know which keyspace to roll back, because there are several (${named}${names.size > MAX_NAMED_KEYSPACES ? " and more" : ""}): name one with --keyspace NAME, or all of the backup with --all-keyspaces`,
  );
}

/** Whether the backup or the target has a key of this chain's scope in the restored range. */
async function hasRawKeys(run: Run, request: PartsRequest, chain: Chain): Promise<boolean> {
  const [backup] = chain;
  const range = within(request.range ?? EVERYWHERE, backup);
  if (isEmptyRange(range)) return false;
  if ((await nextChunk(entriesIn(run, chain, range))) !== undefined) return true;
  if (request.isEmbedded) return false;
  const keyspace = request.keyspace ?? backup.keyspace;
  const target = { ...backup, ...withPrefix(request.addPrefix, range), keyspace };
  const info = await clusterInfo(run, run.connect("transactional", undefined));
  if (info.apiVersion === 2) {
    let exists = false;
    for await (const { name } of keyspacesOf(run)) exists ||= name === keyspace;
    if (!exists) return false;
  }
  return (await firstKey(new ClusterData(run, target), target, info)) !== undefined;
}
