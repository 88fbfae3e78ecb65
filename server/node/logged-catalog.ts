import { entryAt } from "../../engine/raft/log.ts";
import { type LogIndex, nextIndex } from "../../engine/base/ids.ts";
import { apply, type Catalog } from "../../engine/placement/catalog/catalog.ts";
import { decodeCommand } from "../../engine/placement/catalog/command-codec.ts";
import type { PlacementState } from "../../engine/placement/state.ts";

/**
 * The catalog after the log's commands up to `last`, committed or not. A member that has only been
 * opened has applied nothing since its checkpoint, and may know its stores only from its log.
 */
export function loggedCatalog(
  { applied, catalog, raft: { log }, wire }: PlacementState,
  last: LogIndex = log.last,
): Catalog {
  let logged = catalog;
  for (let index = nextIndex(applied.index); index <= last; index = nextIndex(index)) {
    const { type, data } = entryAt(log, index);
    const command = type === "normal" && data.length > 0 ? decodeCommand(data, wire) : undefined;
    if (command?.ok === true) logged = apply(logged, command.value).catalog;
  }
  return logged;
}
