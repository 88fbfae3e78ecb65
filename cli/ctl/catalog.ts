/**
 * Checks the catalog file that a placement member would load at its next start. Other catalog files
 * are obsolete, and a crash may have left them incomplete.
 */
import { concatBytes } from "../../engine/base/bytes.ts";
import { createWire } from "../../engine/base/wire.ts";
import { loadCatalogFile } from "../../engine/placement/snapshot-file.ts";
import { GROUP } from "../../engine/placement/state.ts";
import type { Damage } from "../../engine/storage/damage.ts";
import type { DiskReader } from "../../engine/storage/disk.ts";
import type { Recovered } from "../../engine/storage/types.ts";

export function catalogDamage(
  reader: DiskReader,
  { groups, applyStates }: Recovered,
): Damage | undefined {
  const restored = groups.find(({ region }) => region === GROUP)?.restored;
  const stored =
    restored === undefined
      ? applyStates.find(({ region }) => region === GROUP)?.meta
      : concatBytes(restored.chunks);
  const loaded = stored && loadCatalogFile(reader, stored, createWire());
  return loaded?.ok === false ? loaded : undefined;
}
