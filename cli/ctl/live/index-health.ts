/**
 * The indexes that `health` warns of. They are no problem of the cluster, so they leave its status
 * as it is: a script that waits for healthy nodes must not wait for a build.
 */
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { collectionText, type Target } from "../../../backup/node/collection-definitions.ts";
import { plural } from "../../../runtime/text.ts";
import { CommandError } from "../../common/failure.ts";
import { findCollections, type IndexStatus, statusOf } from "../../collections/search.ts";
import { fetchKeyspaces } from "./keyspaces.ts";
import { type Session, targetOf } from "./session.ts";

/** A check of health must end soon, also beside many collections or an unavailable region. */
const SEARCH_MS = 2000;
const MAX_NAMED_INDEXES = 20;

const PROBLEMS: Readonly<Record<Exclude<IndexStatus, "ready">, string>> = {
  building: "is half built, and refuses reads: run rutile ctl migrate FILE",
  dropping: "is half dropped: run rutile ctl migrate FILE --drop with a file that lacks it",
  marked: "is marked for a repair, and refuses some calls: run rutile ctl migrate FILE",
  duplicates:
    "has duplicates, and refuses some or all reads: correct those that rutile ctl migrate FILE names, and repeat it",
};

export interface IndexHealth {
  readonly warnings: readonly string[];
  /** Whether the search has skipped keys, or time has run out. */
  readonly isCut: boolean;
}

/** Checks the indexes of the collections that the user may read, and leaves out the others. */
export async function indexHealth(session: Session): Promise<IndexHealth> {
  const signal = AbortSignal.timeout(Math.min(SEARCH_MS, session.options.timeoutMs));
  const warnings: string[] = [];
  let hasSkipped = false;
  async function search(target: Target, where: string): Promise<void> {
    const found = findCollections(target, { range: EVERYWHERE, onSkip: () => (hasSkipped = true) });
    for await (const { prefix, indexes } of found)
      for (const index of indexes) {
        const status = statusOf(index);
        if (status === "ready") continue;
        const subject = `index ${index.name} of collection ${collectionText(prefix)}${where}`;
        warnings.push(`${subject} ${PROBLEMS[status]}`);
      }
  }
  const { connection, cluster, options } = session;
  const keyspaces = (await fetchKeyspaces(session).catch(ignoreFailure)) ?? [];
  const enabled = keyspaces.filter(({ state }) => state === "ENABLED").map(({ name }) => name);
  // A cluster with API version 1 has its keys outside all keyspaces.
  for (const keyspace of [undefined, ...enabled]) {
    if (signal.aborted) break;
    const own = new Cluster(cluster.ports, connection.endpoints, "transactional", keyspace);
    const { client } = targetOf({ ...session, cluster: own });
    const where = keyspace === undefined ? "" : ` in keyspace ${keyspace}`;
    await search({ client, options: { ...options, signal } }, where).catch(ignoreFailure);
  }
  const more = warnings.splice(MAX_NAMED_INDEXES).length;
  if (more > 0)
    warnings.push(`${plural(more, "more warning")} of indexes: see rutile ctl collections`);
  return { warnings, isCut: hasSkipped || signal.aborted };
}

function ignoreFailure(error: unknown): undefined {
  if (error instanceof ClientError || error instanceof CommandError) return undefined;
  throw error;
}
