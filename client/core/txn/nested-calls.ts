/**
 * Calls on the client from inside a transaction's function, unless they have `separate`.
 *
 * A write would commit on its own. It would survive a rollback, happen again in each attempt, and
 * could wait for the transaction's own locks. So it is refused. A read is validated by a
 * serializable commit (`commit/client-reads.ts`), and so are those of a nested transaction.
 */
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { isObject } from "../arguments.ts";
import type { Committing } from "../commit/commit-plan.ts";
import { ClientError } from "../errors.ts";
import type { ClientReadNotes, Ports, RunningBody, TransactionNotes } from "../ports.ts";
import type { Cluster } from "../routing/cluster.ts";
import { isSameDatabase } from "../routing/same-database.ts";
import { isOwnCheck } from "./internal-options.ts";

const NO_BODIES: readonly RunningBody[] = [];

/** The functions of the transactions of any client that make this call, the innermost last. */
const enclosingBodies = ({ observer }: Ports): readonly RunningBody[] =>
  observer?.bodies?.enclosing() ?? NO_BODIES;

/** Whether a function of one of `client`'s transactions makes this call, without `separate`. */
export const isNested = (ports: Ports, client: object, options: unknown): boolean =>
  enclosingBodies(ports).some((body) => body.client === client) && !isSeparate(options);

/** Where a read on a client of `cluster` with these options must be noted, if anywhere. */
export function enclosingReads(cluster: Cluster, options: unknown): ClientReadNotes | undefined {
  const body = enclosingBodies(cluster.ports).findLast((one) => one.cluster === cluster);
  return body && !isSeparate(options) && !isOwnCheck(options) ? body.clientReads() : undefined;
}

/** Passes the reads of a nested transaction outwards. None is older than its `startTs`. */
export const passingTo = (outer: ClientReadNotes, startTs: Timestamp): TransactionNotes => ({
  addKey: (key) => outer.at(startTs).addKey(key),
  addRange: (range) => outer.at(startTs).addRange(range),
  addExpiry: outer.addExpiry,
});

/** The reads of the enclosing functions for which a write to `cluster` is a separate one. */
export const readsAround = (cluster: Cluster): readonly ClientReadNotes[] =>
  enclosingBodies(cluster.ports).flatMap((body) =>
    isSameDatabase(body.cluster, cluster) ? (body.clientReads() ?? []) : [],
  );

/** For a commit that the functions of other transactions may have begun. */
export function noteSeparateWrites(cluster: Cluster, committing: Committing): void {
  const { buffer, deletion, serializable } = committing;
  for (const reads of readsAround(cluster)) {
    // A function may call the `commit` of its own transaction.
    if (reads === serializable?.onClient) continue;
    if (deletion !== undefined) reads.addSeparateWrite(deletion);
    for (const [key, { type }] of buffer.all()) if (type !== "lock") reads.addSeparateWrite(key);
  }
}

export const nestedWrite = (): ClientError =>
  new ClientError(
    "misuse",
    "a write on the client inside a transaction's function would not be part of that transaction: use the function's transaction in place of the client, or pass { separate: true } to commit the write on its own. If the write belongs to no transaction, a queue or pool that such a function also uses has started it: wrap each task in AsyncResource.bind() when you add it",
  );

const isSeparate = (options: unknown): boolean => isObject(options) && options["separate"] === true;
