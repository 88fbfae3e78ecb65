/**
 * Feature level: while any node of an upgrade runs the old build, every message and every file of
 * every node has that build's format. When none does, all nodes reach the new level.
 */
import { readU32 } from "../../engine/base/big-endian.ts";
import { hex, keyFromBytes } from "../../engine/base/bytes.ts";
import { BASE_LEVEL, LATEST_LEVEL, levelOfTag } from "../../engine/base/features.ts";
import type { WriteEffect } from "../../engine/storage/disk.ts";
import { FRAME_BYTES, HEADER_BYTES } from "../../engine/storage/frame.ts";
import type { Machine, World } from "../model.ts";
import { BASE_FILE_NAME, BASE_FORMATS, BASE_MAGIC } from "./base-formats.ts";
import { passed, violated } from "./verdict.ts";
import { isSurvivor } from "../../engine/placement/recovery/state.ts";

export const isOldBuild = ({ config }: Machine): boolean => config.maxLevel === BASE_LEVEL;

export const isUpgrading = (world: World): boolean =>
  world.knobs.upgrades && world.servers.some(isOldBuild);

export function checkFormat(
  world: World,
  machine: Machine,
  kind: "message" | "log" | "manifest",
  bytes: Uint8Array,
): void {
  if (BASE_FORMATS[machine.kind][kind](bytes, world.wire)) passed(world, "feature level");
  else report(world, machine, `a new ${kind} format (${hex(bytes.subarray(0, 80))})`);
}

export function checkWrite(world: World, machine: Machine, { operations }: WriteEffect): void {
  for (const operation of operations) {
    if (operation.type === "create" && !BASE_FILE_NAME.test(operation.file))
      report(world, machine, `the file ${operation.file}`);
    if (operation.type !== "append") continue;
    const { file, bytes } = operation;
    const kind = (["log", "manifest"] as const).find((prefix) => file.startsWith(prefix));
    if (kind === undefined) continue;
    const magic: string = keyFromBytes(bytes.subarray(0, 8));
    let at = magic.startsWith("RUTILE") ? HEADER_BYTES : 0;
    if (at > 0 && magic !== BASE_MAGIC[kind])
      report(world, machine, `version ${bytes[7]} of ${file}`);
    while (at < bytes.length) {
      const end = at + FRAME_BYTES + readU32(bytes, at + 24);
      checkFormat(world, machine, kind, bytes.subarray(at + FRAME_BYTES, end));
      at = end;
    }
    if (kind === "manifest") checkTables(world, machine);
  }
}

/** Tables are written by jobs, and are complete before the manifest names them. */
function checkTables(world: World, machine: Machine): void {
  const disk = machine.disk.observer();
  const damaged = machine.disk.damaged();
  for (const file of disk
    .list()
    .filter((name) => name.startsWith("table") && !damaged.includes(name))) {
    const read = disk.read(file, Math.max(0, (disk.size(file) ?? 0) - 8), 8);
    const magic: string = read.ok ? keyFromBytes(read.bytes) : "";
    if (magic.startsWith("RUTILET") && magic !== BASE_MAGIC.table)
      report(world, machine, `a new version of ${file}`);
  }
}

/** A node that should have the new level and does not. A node that is left out may hold it back. */
export function lacksLevel(world: World): Machine | undefined {
  if (!world.knobs.upgrades || isUpgrading(world) || world.leftOut.size > 0) return undefined;
  if (hasLostOldStore(world)) return undefined;
  return world.servers.find(({ state }) => state?.storage.log.level !== LATEST_LEVEL);
}

/** A store that lost its disk before its upgrade holds the level back until it is removed. */
export const hasLostOldStore = ({ members, stores }: World): boolean =>
  members.some(({ state }) =>
    state?.catalog.stores.some(
      (store) =>
        isSurvivor(store) &&
        levelOfTag(store.gitHash) === BASE_LEVEL &&
        stores.every(({ id }) => id !== store.id),
    ),
  );

function report(world: World, machine: Machine, what: string): void {
  const old = world.servers.find(isOldBuild)?.name ?? "";
  const text = `${machine.name} uses ${what} while ${old} supports only feature level ${BASE_LEVEL}`;
  violated(world, "feature level", text, { nodes: [machine.name, old] });
}
