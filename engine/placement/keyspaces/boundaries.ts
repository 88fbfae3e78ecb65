/**
 * The region boundaries at both ends of every keyspace, as in PD. TiKV's Rust client depends on
 * them: its raw scan fails in a region that has no end key.
 */
import { encodedKeyspaceRange } from "../../base/keyspace.ts";
import * as tree from "../../base/tree.ts";
import { KeyspaceState } from "../../protocol/gen/keyspacepb.ts";
import type { RangeIndex } from "../policy/range-index.ts";
import { type Keyspaces, listKeyspaces } from "./keyspaces.ts";

/** The regions of a tombstone may merge again. */
export function keyspaceBoundaries(keyspaces: Keyspaces): RangeIndex<never> {
  const index = tree.edit(tree.empty<readonly never[]>());
  const live = listKeyspaces(keyspaces).filter(
    ({ meta }) => meta.state !== KeyspaceState.TOMBSTONE,
  );
  for (const mode of ["raw", "transactional"] as const) {
    for (const { id } of live) {
      const { start, end } = encodedKeyspaceRange(mode, id);
      index.set(start, []);
      index.set(end, []);
    }
  }
  return index.done();
}
