/**
 * Runs jobs on a worker thread, which accesses the store's directory itself, so that only a job and
 * its outcome cross between threads. Jobs alternate slice by slice.
 */
import type { MessagePort } from "node:worker_threads";
import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";
import type { PinnedDirectory } from "../files/directory.ts";
import { DirectoryReader } from "../files/reader.ts";
import { DirectoryWriter } from "../files/writer.ts";
import { bufferCollector } from "./buffer-gc.ts";
import { endedWith, refused, nextSlice } from "./code.ts";
import type { JobCode, JobReport, JobRequest, JobEnded } from "./code.ts";
import { Pace, bytesOf } from "./pace.ts";
import { CountingReader, countWrites, type IoCount, noIo } from "../../engine/storage/io-counts.ts";
import { RestoreTurns } from "./restore-turns.ts";
import type { ReadAhead } from "../../engine/storage/table/stream.ts";
import { EncryptionLayer } from "../../engine/storage/encryption/layer.ts";
import { NODE_CIPHER } from "../encryption/cipher.ts";

const BUFFER_SLACK_BYTES = 4 << 20;

/**
 * Runs every job that comes through `port` and answers with its outcome. The default of
 * `collectBuffers` sets a flag of V8 for the whole process.
 */
export function serveJobs(
  port: MessagePort,
  directory: PinnedDirectory,
  code: JobCode,
  collectBuffers: () => void = bufferCollector(BUFFER_SLACK_BYTES),
): void {
  const reader = new DirectoryReader(directory);
  const writer = new DirectoryWriter(directory);
  const restores = new RestoreTurns();
  port.on("message", (order: JobRequest) => {
    const io = noIo();
    const start = (buffers?: ReadAhead): Promise<JobEnded> =>
      run(order, reader, writer, (job, disk) => code(job, disk, buffers), io, collectBuffers);
    const isRestore = order.job.type === "build" && order.job.restore !== undefined;
    void (isRestore ? restores.run(start) : start()).then((outcome) => {
      // A removed table keeps its disk space while it is open here.
      reader.close();
      writer.closeFiles();
      port.postMessage({ outcome, io } satisfies JobReport);
      collectBuffers();
    });
  });
}

async function run(
  { ticket, job, keys }: JobRequest,
  reader: DirectoryReader,
  writer: DirectoryWriter,
  code: JobCode,
  io: IoCount,
  afterSlice: () => void,
): Promise<JobEnded> {
  const pace = new Pace(job.bytesPerSecond, performance.now());
  const layer = keys && new EncryptionLayer(reader, keys, NODE_CIPHER);
  const slices = code(job, new CountingReader(layer ?? reader, io));
  for (;;) {
    const next = nextSlice(slices);
    if (next.done === true) return endedWith(ticket, next.value);
    countWrites(io, next.value);
    const failure = writer.perform(layer?.translate(next.value) ?? next.value);
    if (failure !== undefined) return refused(ticket, failure);
    afterSlice();
    const delayMs = pace.delay(bytesOf(next.value), performance.now());
    await (delayMs > 0 ? sleep(delayMs) : turn());
  }
}
