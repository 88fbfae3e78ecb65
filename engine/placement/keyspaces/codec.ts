/**
 * Keyspace commands and the catalog section `keyspaces` as wire data.
 *
 *   create       [0, id, now, name, entries]      entries  [[key, value or nil], …]
 *   set_state    [1, id, now, state]
 *   edit_config  [2, id, entries, expected entries]
 *   page         [[KeyspaceMeta, revision, safe points or nil], …]
 *   safe points  see `safe-point-codec.ts`
 */
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import {
  expectBytes,
  expectCount,
  expectList,
  expectOptional,
  expectString,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import { KeyspaceMeta } from "../../protocol/gen/keyspacepb.ts";
import { readSafePoints, safePointsTuple } from "../safe-point-codec.ts";
import {
  type ConfigEntries,
  INITIAL_REVISION,
  type Keyspace,
  type KeyspaceCommand,
  type Keyspaces,
  withKeyspace,
} from "./keyspaces.ts";

/** Counted for the safe points and for each barrier. */
const POINT_BYTES = 64;

export function keyspaceCommandTuple(command: KeyspaceCommand): readonly unknown[] {
  if (command.type === "create") return [0, command.id, command.now, command.name, command.config];
  if (command.type === "set_state") return [1, command.id, command.now, command.state];
  return [2, command.id, command.config, command.expected];
}

export function readKeyspaceCommand(value: unknown): KeyspaceCommand {
  const length = Array.isArray(value) && value[0] === 0 ? 5 : 4;
  const [tag, keyspace, a, b, c] = expectTuple(value, length, "keyspace command");
  const id = expectCount(keyspace, "keyspace id");
  if (tag === 2)
    return { type: "edit_config", id, config: readEntries(a), expected: readEntries(b) };
  const now = expectCount(a, "time");
  if (tag === 1) return { type: "set_state", id, state: expectCount(b, "state"), now };
  if (tag !== 0) malformed("unknown keyspace command");
  return { type: "create", id, name: expectString(b, "name"), config: readEntries(c), now };
}

export function keyspacesPage(
  { byId, revision: latest }: Keyspaces,
  from: Key,
  maxBytes: number,
): { readonly data: unknown; readonly next?: Key } | undefined {
  if (latest === INITIAL_REVISION) return undefined;
  const data: unknown[] = [];
  let size = 0;
  for (const [next, { meta, revision, safePoints }] of tree.entries(byId, from)) {
    if (size >= maxBytes) return { data, next };
    const bytes = KeyspaceMeta.encode(meta);
    data.push([bytes, revision, safePoints && safePointsTuple(safePoints)]);
    size += bytes.length + POINT_BYTES * (1 + (safePoints?.barriers.length ?? 0));
  }
  return { data };
}

export const loadKeyspaces = (keyspaces: Keyspaces, data: unknown): Keyspaces =>
  expectList(data, readKeyspace, "keyspaces").reduce(withKeyspace, keyspaces);

const readEntries = (value: unknown): ConfigEntries => expectList(value, readEntry, "config");

function readEntry(entry: unknown): ConfigEntries[number] {
  const [key, value] = expectTuple(entry, 2, "config entry");
  return [expectString(key, "config key"), expectOptional(value, expectString, "config value")];
}

function readKeyspace(value: unknown): Keyspace {
  const [bytes, revision, points] = expectTuple(value, 3, "keyspace");
  const meta = KeyspaceMeta.decode(expectBytes(bytes, "keyspace"));
  if (!meta.ok || meta.value.keyspace?.case !== "id") return malformed("not a keyspace with an id");
  return {
    id: meta.value.keyspace.value,
    meta: meta.value,
    revision: expectCount(revision, "revision"),
    safePoints: expectOptional(points, readSafePoints, "safe points"),
  };
}
