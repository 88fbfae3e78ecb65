/** Writes stored entries directly, as no request may: records with any timestamp or any damage. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { RawCommand } from "../../../engine/raw/command.ts";
import { propose } from "../../../engine/region/drive.ts";
import { encodeWrites } from "../../../engine/region/propose.ts";
import type { ColumnFamily } from "../../../engine/storage/types.ts";
import { closeTurn, openTurn } from "../../../engine/store/working-copy.ts";
import type { Cluster } from "./harness.ts";

interface Pair {
  readonly key: Key;
  readonly value: Uint8Array;
}

/** Puts the pairs, and deletes the bare keys, in the first region. */
export function plant(cluster: Cluster, cf: ColumnFamily, changes: readonly (Pair | Key)[]): void {
  const { node, replica } = cluster.leaderAt("");
  const commands = changes.map((one): RawCommand =>
    typeof one === "string"
      ? { type: "delete", cf, key: one }
      : { type: "put", cf, key: one.key, value: one.value, expiresAt: 0 },
  );
  const turn = openTurn(node.state!, cluster.now, node.tables, false);
  propose(turn, replica, [{ data: encodeWrites(turn, replica, commands, 0), callers: [] }]);
  const { state, effects } = closeTurn(turn);
  node.state = state;
  cluster.perform(node, effects);
  cluster.settle();
}
