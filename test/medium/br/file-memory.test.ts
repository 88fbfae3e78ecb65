/** The memory that the data files of backups and restores take on a store, in virtual time. */
import { setImmediate as settled } from "node:timers/promises";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { hex } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import { type DataFilePorts, DataFileSaver } from "../../../backup/core/br/data-files.ts";
import {
  ADMIT_WITHIN_MS,
  FILE_COPIES,
  FileAdmission,
} from "../../../backup/core/br/file-admission.ts";
import { inTurns, Slots } from "../../../backup/core/br/limiters.ts";
import { dataFileName } from "../../../backup/core/data-file.ts";
import type { Signal } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import { DIGEST_BYTES } from "../../../engine/storage/backup-file/format.ts";
import { savingDataFiles } from "../../../server/br/data-files.ts";
import { type AdmittedScans, preparingFiles } from "../../../server/br/file-requests.ts";
import { RestoreTurns } from "../../../runtime/jobs/restore-turns.ts";
import { Requests } from "../../../server/service/requests.ts";
import { suite } from "../../harness.ts";

const test = suite("br/file-memory");
const MIB = 1 << 20;
const DIGEST = new Uint8Array(DIGEST_BYTES);
const location = rpc.BackupLocation.make({ planDigest: DIGEST });
const logger = { log: () => undefined, close: () => undefined };

class VirtualClock {
  nowMs = 0;
  readonly #sleepers: { readonly atMs: number; readonly wake: () => void }[] = [];

  sleep(ms: number, signal?: Signal): Promise<void> {
    return new Promise((wake) => {
      this.#sleepers.push({ atMs: this.nowMs + ms, wake });
      signal?.addEventListener("abort", wake);
    });
  }

  /** Runs until nothing sleeps. */
  async run(): Promise<void> {
    for (await settled(); this.#sleepers.length > 0; await settled()) {
      const next = this.#sleepers.sort((a, b) => a.atMs - b.atMs).shift()!;
      this.nowMs = next.atMs;
      next.wake();
    }
  }
}

const portsOf = (
  clock: VirtualClock,
  storage: ReturnType<DataFilePorts["open"]>,
): DataFilePorts => ({
  clock,
  open: () => storage,
  sha256: () => Promise.resolve(DIGEST),
});

function requestOf(method: string, index: number, bytes: number): unknown {
  if (method !== "KvImport")
    return { file: rpc.DataFileRequest.make({ first: Uint8Array.of(index), maxBytes: bytes }) };
  const stored = { location, name: dataFileName(index), fileBytes: bytes, sha256: hex(DIGEST) };
  return { file: rpc.UploadedFile.make({ source: rpc.StoredFile.make(stored) }) };
}

const anyCall = fc.record({
  method: fc.constantFrom("KvScan", "RawScan", "KvImport", "BR"),
  mib: fc.integer({ min: 1, max: 12 }),
  startMs: fc.nat(5000),
  takesMs: fc.nat(3000),
  isRefused: fc.boolean(),
  cancelMs: fc.option(fc.nat(6000), { freq: 2 }),
});

test("files stay within their share, every call ends once, and all memory returns", async () => {
  const isBounded = fc.property(fc.array(anyCall, { minLength: 5 }), async (calls) => {
    const [clock, memory] = [new VirtualClock(), new Slots(16 * MIB)];
    const held = new Map<unknown, number>();
    const asked = new Map<Ticket, (typeof calls)[number]>();
    let [peak, outcomes] = [0, 0];
    const hold = async (
      holder: unknown,
      { mib, takesMs }: (typeof calls)[number],
    ): Promise<void> => {
      held.set(holder, FILE_COPIES * mib * MIB);
      if (held.size > 1)
        peak = Math.max(
          peak,
          [...held.values()].reduce((a, b) => a + b),
        );
      await clock.sleep(takesMs);
      held.delete(holder);
    };
    const requests: Requests = new Requests({
      request(ticket) {
        const call = asked.get(ticket)!;
        void hold(ticket, call).then(() =>
          call.isRefused ? requests.refuse(ticket, 1, "") : requests.answer(ticket, {}),
        );
      },
      cancelled: (ticket) => void held.delete(ticket),
    });
    const storage = { read: () => clock.sleep(300).then(() => DIGEST), write: () => settled() };
    const isStaging = (ticket: Ticket): boolean => held.has(ticket);
    requests.prepare = preparingFiles(portsOf(clock, storage), memory, isStaging, new WeakMap());
    const end = (): void => void (outcomes += 1);
    const done = calls.map(async (call, index) => {
      const { method, mib, startMs, cancelMs } = call;
      await clock.sleep(startMs);
      if (method === "BR")
        return inTurns(
          1,
          memory,
          FILE_COPIES * mib * MIB,
        )(new Ending(), () => hold(call, call)).then(end);
      const waiter = { answered: end, refused: end, cancelled: end };
      const ticket = requests.ask(method, requestOf(method, index, mib * MIB), waiter);
      asked.set(ticket, call);
      return cancelMs === null
        ? undefined
        : clock.sleep(cancelMs).then(() => requests.cancel(ticket));
    });
    await clock.run();
    assert.is(outcomes, calls.length);
    await Promise.all(done);
    assert.ok(peak <= memory.count, `${peak} bytes were held`);
    assert.type(memory.take(memory.count, new Ending()), "function");
  });
  await fc.assert(isBounded);
});

test("a refusal names the remedy, and a repeated request keeps its position", async () => {
  const [callers, fileMs] = [32, 1100];
  const clock = new VirtualClock();
  const admission = new FileAdmission(new Slots(MIB), clock);
  const reasons = new Set<string>();
  let longestMs = 0;
  const save = async (id: number, sinceMs: number): Promise<void> => {
    const admitted = await admission.admit({ id, bytes: MIB }, new Ending());
    if (typeof admitted === "function") {
      longestMs = Math.max(longestMs, clock.nowMs - sinceMs);
      return clock.sleep(fileMs).then(admitted);
    }
    reasons.add(admitted.serverIsBusy!.reason);
    await clock.sleep(id % 97);
    return save(id, sinceMs);
  };
  const done = Array.from({ length: callers }, async (_, caller) => {
    for (let file = 0; file < 5; file++) await save(100 * caller + file, clock.nowMs);
  });
  await Promise.all([clock.run(), ...done]);
  assert.match([...reasons].join(), /memory-usage-limit.*--concurrency/);
  assert.ok(longestMs <= callers * fileMs + ADMIT_WITHIN_MS, `a file waited for ${longestMs} ms`);
});

test("a file that is being written counts with its own size", async () => {
  for (const [fileBytes, expected] of [
    [1000, 5],
    [4 * MIB, 2],
  ] as const) {
    const [clock, memory] = [new VirtualClock(), new Slots(16 * MIB)];
    let [writes, most, written] = [0, 0, 0];
    const write = async (): Promise<void> => {
      most = Math.max(most, (writes += 1));
      await clock.sleep(100);
      [writes, written] = [writes - 1, written + 1];
    };
    const ports = portsOf(clock, { read: () => Promise.resolve(DIGEST), write });
    const made = { file: rpc.DataFile.make({ buffers: [new Uint8Array(fileBytes)] }) };
    const requests: Requests = new Requests({
      request: (ticket) => requests.answer(ticket, made),
      cancelled: () => undefined,
    });
    const scans: AdmittedScans = new WeakMap();
    requests.intercept = savingDataFiles(ports, memory.count, scans, logger);
    requests.prepare = preparingFiles(ports, memory, () => false, scans);
    const calls = Array.from({ length: 12 }, (_, i) => {
      const asked = { location, name: dataFileName(i), maxBytes: 4 * MIB };
      return requests.outcome("KvScan", { file: rpc.DataFileRequest.make(asked) });
    });
    await Promise.all([clock.run(), ...calls]);
    assert.equal([most, written], [expected, 12]);
    assert.type(memory.take(memory.count, new Ending()), "function");
  }
});

test("writes that outlast their calls are bounded in bytes", async () => {
  const clock = new VirtualClock();
  let writes = 0;
  const write = (): Promise<void> => new Promise(() => void (writes += 1));
  const ports = portsOf(clock, { read: () => Promise.resolve(DIGEST), write });
  const saver = new DataFileSaver(ports, 4 * MIB);
  const request = rpc.DataFileRequest.make({ location, name: dataFileName(1) });
  const file = rpc.DataFile.make({ buffers: [new Uint8Array(2 * MIB)] });
  for (const expected of [/not answered/, /not answered/, /too many files/]) {
    const [{ problem }] = await Promise.all([saver.save(request, file), clock.run()]);
    assert.match(problem, expected);
  }
  assert.is(writes, 2);
});

test("a call of BR that hangs gives its memory back when it is cancelled", async () => {
  const [memory, cancelled] = [new Slots(MIB), new Ending()];
  void inTurns(1, memory, MIB)(cancelled, () => new Promise(() => undefined));
  const next = memory.take(MIB, new Ending());
  assert.instance(next, Promise);
  cancelled.abort();
  assert.type(await next, "function");
});

test("BR's tasks that hang leave half of the memory to others", async () => {
  const memory = new Slots(8 * MIB);
  const inTurn = inTurns(8, memory, 2 * MIB);
  let started = 0;
  for (let i = 0; i < 8; i++) void inTurn(new Ending(), () => new Promise(() => started++));
  await settled();
  assert.is(started, 2);
  assert.type(memory.take(4 * MIB, new Ending()), "function");
});

test("the jobs of a restore have their buffer alone, also after one has failed", async () => {
  const turns = new RestoreTurns();
  const used = new Set<Uint8Array>();
  const jobs = [1, 2, 3].map((mark) =>
    turns
      .run(async (buffers) => {
        const bytes = buffers.take(8).fill(mark);
        used.add(bytes);
        await settled();
        if (mark === 2) throw new Error("the job has failed");
        return buffers.take(8)[0];
      })
      .catch(() => "failed"),
  );
  assert.equal(await Promise.all(jobs), [1, "failed", 3]);
  assert.is(used.size, 1);
});

test.run();
