/** The keyspaces of the catalog, and the commands that create and change them. */
import { idKey } from "../../base/big-endian.ts";
import { type Key, keyToBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { produce } from "../../base/immer.ts";
import {
  DEFAULT_KEYSPACE,
  isKeyspaceName,
  KEYSPACE_NAME_RULE,
  MAX_KEYSPACE_ID,
} from "../../base/keyspace.ts";
import * as tree from "../../base/tree.ts";
import { KeyspaceMeta, KeyspaceState, KeyspaceStateName } from "../../protocol/gen/keyspacepb.ts";
import { utf8Size } from "../../protocol/utf8.ts";
import type { SafePoints } from "../safe-point.ts";

export interface Keyspace {
  readonly id: number;
  readonly meta: KeyspaceMeta;
  /** The revision of the last change of `meta`. */
  readonly revision: number;
  /** Undefined if it uses the unified ones. Global barriers are kept with those. */
  readonly safePoints: SafePoints | undefined;
}

export interface Keyspaces {
  readonly byId: tree.Tree<Keyspace>;
  readonly idByName: tree.Tree<number>;
  /** The highest of any keyspace. */
  readonly revision: number;
}

/** An undefined value stands for an absent key. */
export type ConfigEntries = readonly (readonly [key: string, value: string | undefined])[];

/** `now` is in seconds since the Unix epoch. */
export type KeyspaceCommand =
  | {
      readonly type: "create";
      readonly id: number;
      readonly name: string;
      readonly config: ConfigEntries;
      readonly now: number;
    }
  | {
      readonly type: "set_state";
      readonly id: number;
      readonly state: KeyspaceState;
      readonly now: number;
    }
  | {
      readonly type: "edit_config";
      readonly id: number;
      readonly config: ConfigEntries;
      readonly expected: ConfigEntries;
    };

type CommandOf<Type> = Extract<KeyspaceCommand, { readonly type: Type }>;

export const MAX_KEYSPACES = 4096;
export const PRECONDITION_FAILED = "keyspace config precondition failed";
const MAX_CONFIG_BYTES = 2048;
const GC_MANAGEMENT = "gc_management_type";
/** PD reserves the highest ids. */
const RESERVED_IDS = 1024;

const { ENABLED, DISABLED, ARCHIVED, TOMBSTONE } = KeyspaceState;
const NEXT_STATES: ReadonlyMap<KeyspaceState, readonly KeyspaceState[]> = new Map([
  [ENABLED, [DISABLED]],
  [DISABLED, [ENABLED, ARCHIVED]],
  [ARCHIVED, [TOMBSTONE]],
]);

export const INITIAL_REVISION = 1;

export function initialKeyspaces(): Keyspaces {
  const meta = KeyspaceMeta.make({ keyspace: { case: "id", value: 0 }, name: DEFAULT_KEYSPACE });
  const empty: Keyspaces = { byId: tree.empty(), idByName: tree.empty(), revision: 0 };
  return withKeyspace(empty, { id: 0, meta, revision: INITIAL_REVISION, safePoints: undefined });
}

/**
 * Stores know only ids. With an id that follows from the name, a keyspace that is created again
 * after the loss of the catalog finds its data. DO NOT CHANGE.
 */
export const idOfName = (name: string): number =>
  1 + (crc32(keyToBytes(name as Key)) % (MAX_KEYSPACE_ID - RESERVED_IDS));

export const keyspaceById = ({ byId }: Keyspaces, id: number | undefined): Keyspace | undefined =>
  id === undefined ? undefined : tree.get(byId, idKey(id));

export const keyspaceByName = (keyspaces: Keyspaces, name: string): Keyspace | undefined =>
  keyspaceById(keyspaces, tree.get(keyspaces.idByName, name as Key));

/** Lists the keyspaces in ascending order of id. */
export function listKeyspaces(
  { byId }: Keyspaces,
  from: number = 0,
  limit: number = MAX_KEYSPACES,
): Keyspace[] {
  const found: Keyspace[] = [];
  for (const [, keyspace] of tree.entries(byId, idKey(from))) {
    if (found.push(keyspace) >= limit) break;
  }
  return found;
}

export function withKeyspace(
  { byId, idByName, revision }: Keyspaces,
  keyspace: Keyspace,
): Keyspaces {
  return {
    byId: tree.set(byId, idKey(keyspace.id), keyspace),
    idByName: tree.set(idByName, keyspace.meta.name as Key, keyspace.id),
    revision: Math.max(revision, keyspace.revision),
  };
}

/** Returns the cause if the command is refused. */
export function applyKeyspace(
  keyspaces: Keyspaces,
  unified: SafePoints,
  command: KeyspaceCommand,
): Keyspaces | string {
  if (command.type === "create") return create(keyspaces, unified, command);
  const old = keyspaceById(keyspaces, command.id);
  if (old === undefined) return `keyspace ${command.id} does not exist`;
  const meta =
    command.type === "set_state" ? setState(old.meta, command) : editConfig(old.meta, command);
  if (typeof meta === "string") return meta;
  if (meta === old.meta) return keyspaces;
  return withKeyspace(keyspaces, { ...old, meta, revision: keyspaces.revision + 1 });
}

function create(
  keyspaces: Keyspaces,
  unified: SafePoints,
  command: CommandOf<"create">,
): Keyspaces | string {
  const { id, name, now } = command;
  if (!isKeyspaceName(name)) return `a keyspace name must be ${KEYSPACE_NAME_RULE}`;
  if (keyspaceByName(keyspaces, name) !== undefined) return `keyspace already exists: ${name}`;
  if (id > MAX_KEYSPACE_ID) return `a keyspace id must be at most ${MAX_KEYSPACE_ID}`;
  const other = keyspaceById(keyspaces, id)?.meta.name;
  if (other !== undefined)
    return `keyspace ${name} cannot have id ${id}, which ${other} has: choose another name or id`;
  if (keyspaces.byId.size >= MAX_KEYSPACES) return `at most ${MAX_KEYSPACES} keyspaces are allowed`;
  const config = edited(new Map([[GC_MANAGEMENT, "keyspace_level"]]), command.config);
  if (typeof config === "string") return config;
  const gc = config.get(GC_MANAGEMENT);
  if (gc !== "keyspace_level" && gc !== "unified")
    return `${GC_MANAGEMENT} must be keyspace_level or unified`;
  const times = { createdAt: now, stateChangedAt: now };
  return withKeyspace(keyspaces, {
    id,
    meta: KeyspaceMeta.make({ keyspace: { case: "id", value: id }, name, config, ...times }),
    revision: keyspaces.revision + 1,
    // After a recovery of PD, the unified point is above any at which the keyspace was collected.
    safePoints:
      gc === "unified"
        ? undefined
        : { gc: 0n, transaction: unified.transaction, moves: 0, barriers: [] },
  });
}

function setState(
  meta: KeyspaceMeta,
  { state, now }: CommandOf<"set_state">,
): KeyspaceMeta | string {
  if (meta.name === DEFAULT_KEYSPACE) return "cannot modify default keyspace's state";
  if (state === meta.state) return meta;
  if (NEXT_STATES.get(meta.state)?.includes(state) !== true)
    return `cannot change keyspace state from ${KeyspaceStateName(meta.state)} to ${KeyspaceStateName(state)}`;
  return produce(meta, (draft) => {
    draft.state = state;
    draft.stateChangedAt = now;
  });
}

function editConfig(meta: KeyspaceMeta, command: CommandOf<"edit_config">): KeyspaceMeta | string {
  if (meta.state !== ENABLED && meta.state !== DISABLED) {
    return `cannot change the config of a keyspace that is ${KeyspaceStateName(meta.state)}`;
  }
  const unmet = command.expected.find(([key, value]) => meta.config.get(key) !== value);
  if (unmet !== undefined) return `${PRECONDITION_FAILED}: key ${JSON.stringify(unmet[0])}`;
  const config = edited(meta.config, command.config);
  if (typeof config === "string") return config;
  if (config.get(GC_MANAGEMENT) === meta.config.get(GC_MANAGEMENT)) return { ...meta, config };
  return `${GC_MANAGEMENT} is fixed when a keyspace is created`;
}

function edited(
  old: KeyspaceMeta["config"],
  entries: ConfigEntries,
): KeyspaceMeta["config"] | string {
  const config = new Map(old);
  for (const [key, value] of entries) {
    if (value === undefined) config.delete(key);
    else config.set(key, value);
  }
  const bytes = [...config].reduce((sum, [key, value]) => sum + utf8Size(key + value), 0);
  return bytes <= MAX_CONFIG_BYTES
    ? config
    : `a keyspace's config has at most ${MAX_CONFIG_BYTES} bytes`;
}
