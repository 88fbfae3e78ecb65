/** Helpers that write keys to a store's tree, freeze it, and check the results. */
import { Key } from "../../../../engine/base/bytes.ts";
import { LogIndex, RegionId, Term } from "../../../../engine/base/ids.ts";
import type { ApplyState } from "../../../../engine/storage/lsm/types.ts";
import { Workspace } from "../../../../engine/storage/lsm/workspace.ts";
import { stackOf, withMemtable } from "../../../../engine/storage/state.ts";
import type { StorageEffect } from "../../../../engine/storage/types.ts";
import { bytes } from "../records.ts";
import type { TreeRig } from "./rig.ts";

export const applyState = (region: number, applied: number): ApplyState => ({
  region: RegionId(region),
  applied: LogIndex(applied),
  appliedTerm: Term(1),
  meta: bytes(`region ${region}`),
});

/** Puts these keys, with 30 bytes each. */
export function put(rig: TreeRig, ...keys: readonly string[]): void {
  const workspace = new Workspace(stackOf(rig.state), rig.tables);
  const value = bytes("v".repeat(30));
  for (const key of keys) workspace.perform({ type: "put", cf: "default", key: Key(key), value });
  rig.state = withMemtable(rig.state, workspace.done());
}

export function get(rig: TreeRig, key: string): Uint8Array | undefined {
  return new Workspace(stackOf(rig.state), rig.tables).get("default", Key(key));
}

export const keysFrom = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(3, "0")}`);

export const effects = <T extends StorageEffect["type"]>(
  rig: TreeRig,
  type: T,
): Extract<StorageEffect, { readonly type: T }>[] =>
  rig.seen.filter((effect) => effect.type === type) as never;

export function frozen(rig: TreeRig, applied: number, ...keys: readonly string[]): void {
  put(rig, ...keys);
  rig.input({ type: "freeze", applyStates: [applyState(1, applied)] });
}
