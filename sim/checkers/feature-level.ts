/**
 * Feature level: while any node supports only a released level, every message and every file of
 * every node has the format of that release. After an upgrade, all nodes reach the new level.
 */
import { readU32 } from "../../engine/base/big-endian.ts";
import { hex, keyFromBytes } from "../../engine/base/bytes.ts";
import { type FeatureLevel, levelOfTag } from "../../engine/base/features.ts";
import type { WriteEffect } from "../../engine/storage/disk.ts";
import { FRAME_BYTES, HEADER_BYTES } from "../../engine/storage/frame.ts";
import type { Machine, World } from "../kernel/world.ts";
import { LEVEL_11_FORMATS } from "./level-11-formats.ts";
import { LEVEL_12_FORMATS } from "./level-12-formats.ts";
import { LEVEL_13_FORMATS } from "./level-13-formats.ts";
import type { LevelFormats, Shape } from "./shapes.ts";
import { runCodec } from "./failures.ts";
import { passed, violated } from "./verdict.ts";
import { isSurvivor } from "../../engine/placement/catalog/recovery-state.ts";
import { goneServers, leftOutOf } from "../cluster/left-out.ts";
import { on } from "../kernel/run-state.ts";
import { MESSAGE_SENT, EFFECT_STARTING } from "../kernel/events.ts";

const RELEASED: ReadonlyMap<FeatureLevel, LevelFormats> = new Map([
  [11, LEVEL_11_FORMATS],
  [12, LEVEL_12_FORMATS],
  [13, LEVEL_13_FORMATS],
]);

export const isOldBuild = ({ knobs }: World, { config }: Machine): boolean =>
  config.maxLevel === knobs.firstLevel;

/** A server that is lost for good reads no format, and the operator may have removed it. */
export const isUpgrading = (world: World): boolean =>
  world.knobs.upgrades &&
  world.servers.some(
    (one) => isOldBuild(world, one) && !(one.status === "broken" && goneServers(world).has(one)),
  );

/**
 * The formats that the nodes are limited to: during an upgrade, and throughout a run at a released
 * level. Undefined if they may use all of this build's.
 */
function frozenFormats(world: World): LevelFormats | undefined {
  const { featureLevel, firstLevel } = world.knobs;
  return RELEASED.get(isUpgrading(world) ? firstLevel : featureLevel);
}

export function watchFormats(world: World): void {
  on(world, MESSAGE_SENT, checkMessage);
  on(world, EFFECT_STARTING, (_, machine, effect) => {
    if (effect.type === "write") checkWrite(world, machine, effect);
  });
}

/** `encode` is called only if the formats are limited. */
export function checkMessage(world: World, machine: Machine, encode: () => Uint8Array): void {
  const formats = frozenFormats(world);
  if (formats === undefined) return;
  const bytes = runCodec(world, machine, encode);
  if (bytes !== undefined)
    checkShape(world, machine, "message", formats[machine.kind].message, bytes);
}

export function checkWrite(world: World, machine: Machine, { operations }: WriteEffect): void {
  const formats = frozenFormats(world);
  if (formats === undefined) return;
  for (const operation of operations) {
    if (operation.type === "create" && !formats.fileName.test(operation.file))
      report(world, machine, `the file ${operation.file}`);
    // What is rewritten was checked when it was first written.
    if (operation.type !== "append" || operation.isRewrite === true) continue;
    const { file, bytes } = operation;
    const kind = (["log", "manifest", "catalog"] as const).find((prefix) =>
      file.startsWith(prefix),
    );
    if (kind === undefined) continue;
    if (kind === "log" && bytes.every((byte) => byte === 0)) continue;
    const magic: string = keyFromBytes(bytes.subarray(0, 8));
    let at = magic.startsWith("RUTILE") ? HEADER_BYTES : 0;
    if (at > 0 && (kind === "catalog" || !formats.magic[kind].includes(magic)))
      report(world, machine, `version ${bytes[7]} of ${file}`);
    const shape = kind === "catalog" ? formats.catalogChunk : formats[machine.kind][kind];
    while (at < bytes.length) {
      const end = at + FRAME_BYTES + readU32(bytes, at + 24);
      checkShape(world, machine, kind, shape, bytes.subarray(at + FRAME_BYTES, end));
      at = end;
    }
    if (kind === "manifest") checkTables(world, machine, formats);
  }
}

function checkShape(
  world: World,
  machine: Machine,
  kind: string,
  shape: Shape,
  bytes: Uint8Array,
): void {
  if (shape(bytes, world.wire)) passed(world, "feature level");
  else report(world, machine, `a new ${kind} format (${hex(bytes.subarray(0, 80))})`);
}

/** Tables are written by jobs, and are complete before the manifest names them. */
function checkTables(world: World, machine: Machine, formats: LevelFormats): void {
  const disk = machine.disk.observer();
  const damaged = machine.disk.damaged();
  for (const file of disk
    .list()
    .filter((name) => name.startsWith("table") && !damaged.includes(name))) {
    const read = disk.read(file, Math.max(0, (disk.size(file) ?? 0) - 8), 8);
    const magic: string = read.ok ? keyFromBytes(read.bytes) : "";
    if (magic.startsWith("RUTILET") && !formats.magic.table.includes(magic))
      report(world, machine, `a new version of ${file}`);
  }
}

/** A node that should have the new level and does not. A node that is left out may hold it back. */
export function lacksLevel(world: World): Machine | undefined {
  if (!world.knobs.upgrades || isUpgrading(world) || leftOutOf(world).size > 0) return undefined;
  if (hasLostOldStore(world)) return undefined;
  return world.servers.find(({ state }) => state?.storage.log.level !== world.knobs.featureLevel);
}

/** A store that lost its disk before its upgrade holds the level back until it is removed. */
export const hasLostOldStore = ({ members, stores, knobs }: World): boolean =>
  members.some(({ state }) =>
    state?.catalog.stores.some(
      (store) =>
        isSurvivor(store) &&
        levelOfTag(store.gitHash) < knobs.featureLevel &&
        stores.every(({ id }) => id !== store.id),
    ),
  );

function report(world: World, machine: Machine, what: string): void {
  const { name, config } = world.servers.find((one) => isOldBuild(world, one)) ?? machine;
  const text = `${machine.name} uses ${what} while ${name} supports only feature level ${config.maxLevel}`;
  violated(world, "feature level", text, { nodes: [machine.name, name] });
}
