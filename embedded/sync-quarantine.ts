/** Once corruption has been reported to the application, the next open must check it. */
import * as store from "../engine/store/index.ts";
import type { StoreHost } from "../server/node/store-host.ts";

/** How long the nodes run on so that a quarantine reaches the disk. */
const QUARANTINE_MS = 10_000;

export async function syncQuarantine({ driver }: StoreHost): Promise<void> {
  const deadline = performance.now() + QUARANTINE_MS;
  const isPending = (state: store.StoreState): boolean =>
    store.diskFailure(state) === undefined &&
    (state.storage.tree.toVerify !== state.storage.tree.unreadable ||
      store
        .damage(state)
        .some(
          ({ region, cause }) => cause === undefined && !state.storage.tree.quarantined.has(region),
        ));
  while (isPending(driver.state) && performance.now() < deadline)
    await new Promise((resolve) => setTimeout(resolve, 1));
}
