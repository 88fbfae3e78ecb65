/** An embedded database whose two directories do not belong together. */
import { catalogOf } from "../engine/placement/index.ts";
import type { PlacementState } from "../engine/placement/state.ts";
import * as store from "../engine/store/index.ts";
import { MEMBER_DIRECTORY, STORE_DIRECTORY } from "./directory.ts";

export const OLDER_MEMBER: string = `is an earlier copy than "${STORE_DIRECTORY}". The database keeps all commits, but its time may have moved ahead, and older versions can no longer be read. Copy and restore only the whole directory`;
const OLDER_STORE = `its directory "${STORE_DIRECTORY}" is an earlier copy than "${MEMBER_DIRECTORY}", and lacks commits. Put back the current "${STORE_DIRECTORY}", replace the whole directory with one copy, or restore a backup`;

/** Why the database cannot be opened, if so. The member must lead. */
export function mismatch(member: PlacementState, state: store.StoreState): string | undefined {
  const { clusterId, bootstrapped, stores } = catalogOf(member);
  const identity = store.identity(state);
  if (identity === undefined)
    return bootstrapped ? `its directory "${STORE_DIRECTORY}" has lost its files` : undefined;
  if (identity.cluster !== clusterId)
    return `its directories "${MEMBER_DIRECTORY}" and "${STORE_DIRECTORY}" are not of the same database`;
  // The member would refuse the store too, but with the remedies of a cluster.
  const recorded = stores.find(({ id }) => id === identity.store)?.directoryMark ?? 0;
  return state.pd.marks.durable < recorded ? OLDER_STORE : undefined;
}
