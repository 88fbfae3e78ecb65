/**
 * Without its newest segment or manifest, a directory looks like one that a crash has left. So from
 * feature level 9 the name of an empty file, the marker, records a synced batch and the current
 * manifest. It is renamed before the log reports a batch that begins a segment or follows a new
 * manifest, and at a clean stop.
 */
import type { DiskOperation, FileName } from "./disk.ts";
import type { LogEffect } from "../base/log.ts";
import { segmentFile } from "./files.ts";

export interface Marker {
  readonly batch: number;
  /** 0 before the first manifest. */
  readonly manifest: number;
}

const NAME = /^current-(0|[1-9]\d{0,14})-(0|[1-9]\d{0,14})$/;

export const markerFile = ({ batch, manifest }: Marker): FileName => `current-${batch}-${manifest}`;

export const isMarkerFile = (file: FileName): boolean => NAME.test(file);

/** Oldest first. A directory has several if a copy of it was put back over its files. */
export const markersIn = (files: readonly FileName[]): readonly Marker[] =>
  files
    .flatMap((file) => {
      const found = NAME.exec(file);
      return found === null ? [] : { batch: Number(found[1]), manifest: Number(found[2]) };
    })
    .sort((a, b) => a.batch - b.batch || a.manifest - b.manifest);

/** The old marker is created again, so that its absence cannot fail the write. */
export function replaceMarker(old: Marker | undefined, next: Marker): readonly DiskOperation[] {
  const [file, to] = [markerFile(old ?? next), markerFile(next)];
  const rename: DiskOperation[] = file === to ? [] : [{ type: "rename", file, to }];
  return [{ type: "create", file }, ...rename, { type: "sync_directory" }];
}

const MIXED = "the directory mixes two states, as when a copy is put back over its files";
const REMEDY = "Restore a copy only into an empty directory";
export const EARLIER_STATE_USED: string = `${MIXED}. The earlier state is used. ${REMEDY}`;
export const LATER_STATE_USED: string = `${MIXED}. The later state is used. ${REMEDY}`;

/** Names a marker, or a segment before a gap, that is not part of the recovered state. */
export function mixtureWarning(
  {
    markers,
    segments,
  }: { readonly markers: readonly Marker[]; readonly segments: readonly number[] },
  used: Marker | undefined,
  firstSegment: number = 0,
): readonly LogEffect[] {
  const [file] = [
    ...markers.filter((marker) => marker !== used).map(markerFile),
    ...segments.filter((number) => number < firstSegment).map(segmentFile),
  ];
  if (file === undefined) return [];
  const message = used === markers.at(-1) ? LATER_STATE_USED : EARLIER_STATE_USED;
  return [{ type: "log", level: "warn", message, fields: { file } }];
}
