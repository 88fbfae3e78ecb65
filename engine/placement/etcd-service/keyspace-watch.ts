/** `WatchKeyspaces`. A stream is a revision: a slow reader gets each keyspace's latest state. */
import type { WatchKeyspacesResponse } from "../../protocol/gen/keyspacepb.ts";
import { header } from "../answer.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { listKeyspaces } from "../keyspaces/keyspaces.ts";

const KEYSPACES_PER_RESPONSE = 256;

/** The next response for a stream that has been sent all changes up to revision `sent`. */
export function pollKeyspaces(
  catalog: Catalog,
  sent: number,
): { readonly response: WatchKeyspacesResponse; readonly revision: number } | undefined {
  if (catalog.keyspaces.revision <= sent) return undefined;
  const changed = listKeyspaces(catalog.keyspaces)
    .filter(({ revision }) => revision > sent)
    .sort((a, b) => a.revision - b.revision)
    .slice(0, KEYSPACES_PER_RESPONSE);
  const response = { header: header(catalog), keyspaces: changed.map(({ meta }) => meta) };
  return { response, revision: changed.at(-1)!.revision };
}
