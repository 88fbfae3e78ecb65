/**
 * A bit of a store's log or manifest rots, and the store starts again. Behind the bit may lie what
 * it has acknowledged, so it must refuse to serve, and name the file and the damaged part. Whoever
 * runs it puts an empty disk in, as after a `wipe` and where the damage budget allows one.
 *
 * What was written last to a file is spared: damaged, it cannot be told from what a loss of power
 * has torn, which is no promise broken.
 */
import { readExactly } from "../../engine/storage/damage.ts";
import type { DiskReader, FileName } from "../../engine/storage/disk.ts";
import { type FileKind, fileNumber } from "../../engine/storage/files.ts";
import type { FileHeader, FrameResult } from "../../engine/storage/frame.ts";
import { decodeHeader, HEADER_BYTES, readFrame } from "../../engine/storage/frame.ts";
import { TableCache } from "../../engine/storage/table/cache.ts";
import * as engine from "../../engine/store/index.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { readClock } from "../clock/clock.ts";
import { isAlive } from "../kernel/inbox.ts";
import { crash, loseDisk, startLater } from "../kernel/machines/process.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { below, pick, type Random } from "../base/random.ts";
import { storeCalled } from "../cluster/targets.ts";
import { mayLose } from "../liveness/loss-budget.ts";
import type { InjectedFault, TimedFault } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";

export interface LogRot {
  readonly type: "log_rot";
  readonly machine: string;
  readonly file: FileName;
  readonly offset: number;
  /** Which bit of the byte rots, from 0 to 7. */
  readonly bit: number;
}

export const LOG_ROT: TimedFault<{ readonly type: "log_rot" }, LogRot> = {
  types: ["log_rot"],
  events: { log_rot: { machine: "text", file: "text", offset: "number", bit: "number" } },
  draw: drawLogRot,
  inject: rotLog,
  describe(event, lastsUs) {
    const place = `${event.file} at ${event.offset}`;
    return `${event.machine}: ${place} is corrupted, and it comes back empty in ${seconds(lastsUs)}`;
  },
  isMild: () => true,
};

function drawLogRot(world: World, random: Random): LogRot | undefined {
  const candidates = world.stores.filter(isAlive).flatMap((machine) => {
    const places = placesOf(machine);
    return places.length > 0 ? [{ machine, places }] : [];
  });
  if (candidates.length === 0) return undefined;
  const { machine, places } = pick(random, candidates);
  const { file, end } = pick(random, places);
  const offset = below(random, end);
  return { type: "log_rot", machine: machine.name, file, offset, bit: below(random, 8) };
}

/** The store is back, empty, after `lastsUs`. */
function rotLog(world: World, faultEvent: LogRot, lastsUs: number): InjectedFault | undefined {
  const machine = storeCalled(world, faultEvent.machine);
  if (machine === undefined || !isAlive(machine)) return undefined;
  if (!isPlace(machine, faultEvent) || !mayLose(world, "log_rot", machine)) return undefined;
  crash(world, machine, "process");
  // What was under way in the crash may have taken the file away, or be in it and not synced.
  if (isPlace(machine, faultEvent) && machine.disk.synced(faultEvent.file)) {
    machine.disk.flip(faultEvent.file, faultEvent.offset, 1 << faultEvent.bit);
    checkRefusal(world, machine, faultEvent);
  }
  loseDisk(world, machine, "its log was damaged");
  startLater(world, machine, lastsUs);
  return { end: undefined };
}

/** What the store would say if it were started now. */
function checkRefusal(world: World, machine: StoreMachine, { file, offset }: LogRot): void {
  const { config, clock, disk, name } = machine;
  const tables = new TableCache(disk.observer(), config.cacheBytes);
  const opened = engine.open(tables, config, readClock(clock, world.timeUs));
  const damaged = `${file} is damaged at ${offset}`;
  const about = { nodes: [name] };
  if (opened.ok) {
    violated(world, "refused damage", `${name} opens its data, though ${damaged}`, about);
  } else if (opened.file !== file || opened.offset > offset) {
    const told = `${opened.file} at ${opened.offset}: ${opened.detail}`;
    const text = `${name} refuses its data for ${told}, but ${damaged}`;
    violated(world, "refused damage", text, about);
  } else {
    passed(world, "refused damage");
  }
}

interface FramedFile {
  readonly file: FileName;
  readonly bytes: Uint8Array;
  readonly header: FileHeader;
  readonly frames: readonly Extract<FrameResult, { type: "frame" }>[];
}

/** Each file, and where its last frame begins. */
const placesOf = ({ disk }: StoreMachine): { file: FileName; end: number }[] =>
  framedFiles(disk.observer()).map(({ file, frames }) => ({ file, end: frames.at(-2)!.end }));

const isPlace = (machine: StoreMachine, { file, offset }: LogRot): boolean =>
  placesOf(machine).some((place) => place.file === file && offset < place.end);

/** The log's segments and the last manifest, which a start reads, if they have several frames. */
export function framedFiles(disk: DiskReader): FramedFile[] {
  const named = (kind: FileKind): FileName[] => disk.list().filter((one) => fileNumber(kind, one));
  return [...named("log"), ...named("manifest").slice(-1)].flatMap((file) => {
    const read = readExactly(disk, file, 0, disk.size(file) ?? 0);
    const head = read.ok && decodeHeader(file.startsWith("log") ? "log" : "manifest", read.bytes);
    if (!head || !head.ok) return [];
    const frames = [];
    let frame = readFrame(head.seed, read.bytes, HEADER_BYTES);
    for (; frame.type === "frame"; frame = readFrame(head.seed, read.bytes, frame.end))
      frames.push(frame);
    return frames.length < 2 ? [] : { file, bytes: read.bytes, header: head.header, frames };
  });
}
