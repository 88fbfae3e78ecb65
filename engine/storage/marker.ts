/**
 * Without its newest segment or manifest, a directory looks like one that a crash has left. So from
 * feature level 9 the name of an empty file, the marker, records a synced batch and the current
 * manifest. It is renamed before the log reports a batch that begins a segment or follows a new
 * manifest, and at a clean stop.
 */
import type { DiskOperation, FileName } from "./disk.ts";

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
