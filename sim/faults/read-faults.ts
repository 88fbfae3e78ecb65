/**
 * Reads fail or return wrong bytes, or files are absent, for a while. Nothing stored changes, so no
 * budget limits this: it may hit all replicas at once, or the only one.
 */
import type { FileName } from "../../engine/storage/disk.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { decodeHeader, HEADER_BYTES } from "../../engine/storage/frame.ts";
import { isMarkerFile, markersIn } from "../../engine/storage/marker.ts";
import { tableNumber } from "../../engine/storage/table/file.ts";
import { chance, pick } from "../base/random.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { listed, machineCalled } from "../cluster/targets.ts";
import { READ_FAULTS, type ReadFault } from "../disk/read-fault.ts";
import { isAlive } from "../kernel/inbox.ts";
import { restart } from "../kernel/machines/process.ts";
import { on } from "../kernel/run-state.ts";
import type { Machine } from "../kernel/world.ts";
import { lasting, type TimedFault } from "./definition.ts";

export interface BadReads {
  readonly type: "bad_reads";
  readonly kind: ReadFault["kind"];
  readonly machines: readonly string[];
  /** `all files` includes the log, the manifest and PD's catalog, which only a start reads. */
  readonly files: "all files" | "newest files" | "all tables" | "some tables";
  readonly period: number;
  readonly restarts: boolean;
}

const DOWN_US = 10_000;
const EFFECTS = {
  read_error: "unreadable",
  wrong_read: "misread",
  absent_file: "absent",
  slow_error: "unreadable after a delay",
  stat_error: "without a readable size",
  no_descriptors: "without a file descriptor",
};

interface BadReadsSpec {
  readonly type: "bad_reads";
  readonly kinds?: readonly ReadFault["kind"][];
}

export const BAD_READS: TimedFault<BadReadsSpec, BadReads> = {
  types: ["bad_reads"],
  events: {
    bad_reads: {
      kind: "text",
      machines: "list",
      files: "text",
      period: "number",
      restarts: "flag",
    },
  },
  draw({ servers, stores }, random, { kinds = READ_FAULTS }) {
    const files = pick(random, ["all files", "newest files", "all tables", "some tables"] as const);
    const among: readonly Machine[] = files.endsWith("files") ? servers : stores;
    return {
      type: "bad_reads",
      kind: pick(random, kinds),
      machines: (chance(random, 500_000) ? among : [pick(random, among)]).map(({ name }) => name),
      files,
      period: pick(random, [1, 1, 2, 3, 7]),
      restarts: files.endsWith("files") || chance(random, 250_000),
    };
  },
  inject(world, event) {
    const machines = event.machines.flatMap((name) => machineCalled(world, name) ?? []);
    if (machines.length === 0) return undefined;
    const ends = machines.map((machine) => {
      if (event.restarts && isAlive(machine)) restart(world, machine, "process", DOWN_US);
      return begin(machine, event);
    });
    return { end: () => ends.forEach((end) => end()) };
  },
  describe: ({ kind, machines, files, restarts }, lastsUs) =>
    `${files} of ${listed(machines)} are ${EFFECTS[kind]} ${lasting(lastsUs)}${restarts ? ", during a restart" : ""}`,
  install: (world) =>
    on(world, FAULTS_ENDED, () => {
      for (const { disk } of world.servers) disk.readFault = undefined;
    }),
};

/** Returns what ends the fault. */
function begin(machine: Machine, { kind, files, period }: BadReads): () => void {
  const { disk } = machine;
  // Only the marker shows that a newest file is absent, and only once it names that file.
  const mayAffect = (file: FileName): boolean =>
    kind !== "absent_file" ||
    (!isMarkerFile(file) && (!isNewest(machine, file) || isMarked(machine, file)));
  const affects = (file: FileName): boolean => {
    const table = tableNumber(file);
    if (files === "newest files") return isNewest(machine, file) && mayAffect(file);
    if (table !== undefined) return files !== "some tables" || table % 3 === period % 3;
    return files === "all files" && mayAffect(file);
  };
  const fault: ReadFault = { kind, affects, period, reads: 0, onHit: (one) => disk.noteHarm(one) };
  disk.readFault = fault;
  // A simulated store is so small that its cache would hide the fault.
  if (machine.kind === "store") machine.tables.clear();
  return () => {
    if (disk.readFault === fault) disk.readFault = undefined;
  };
}

function isMarked({ disk }: Machine, file: FileName): boolean {
  const marker = markersIn(disk.list()).at(0);
  if (fileNumber("log", file) === undefined)
    return marker?.manifest === fileNumber("manifest", file);
  const read = disk.observer().read(file, 0, HEADER_BYTES);
  const head = read.ok ? decodeHeader("log", read.bytes) : read;
  return head.ok && head.header.sequence <= (marker?.batch ?? 0);
}

const isNewest = ({ disk }: Machine, file: FileName): boolean =>
  (["log", "manifest"] as const).some(
    (kind) => disk.list().findLast((one) => fileNumber(kind, one) !== undefined) === file,
  );
