/**
 * `process.js SETUP` is the application on one system. It answers each order with a report, and
 * fails if a read misses a row.
 */
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Codec, LIST_LENGTH, openDatabase, type Target } from "./databases.ts";
import { withProfile } from "./profile.ts";
import { Rows } from "./rows.ts";

export interface Setup {
  readonly target: Target;
  readonly codec: Codec;
  readonly isCollection: boolean;
  readonly rows: number;
  readonly bytes: number;
}

export type Step = "load" | "get" | "list" | "scan" | "update" | "insert";

export interface Order {
  readonly step: Step | "build";
  readonly callers: number;
  /** A load ends at this number of rows. The other steps end after `ms`. */
  readonly loadTo: number;
  readonly ms: number;
  /** A file for the CPU profile. */
  readonly profile?: string;
}

export interface Report {
  /** Rows for a load or a scan, and otherwise operations. */
  readonly units: number;
  readonly ms: number;
  /** Of a build. */
  readonly remark?: string;
}

const LOAD_BATCH = 100;
const HEAP_EVERY_WRITES = 50;
/** SQLite's calls block, so without this its process would not notice the end of the benchmark. */
const CALLS_PER_TURN = 1000;

const setup = JSON.parse(process.argv[2]!) as Setup;
const database = await openDatabase(setup.target, setup.codec, setup.isCollection);
const rows = new Rows(setup.rows, setup.bytes);
let count = 0;

async function insert(length: number): Promise<number> {
  await database.insert(Array.from({ length }, () => rows.at(count++)));
  return length;
}

/** Each returns its units. */
const STEPS: Readonly<Record<Step, (order: Order) => Promise<number>>> = {
  load: ({ loadTo }) => insert(Math.min(LOAD_BATCH, loadTo - count)),
  async get() {
    const id = rows.anyId();
    assert.equal((await database.get(id))?.id, id);
    return 1;
  },
  async list() {
    const owner = rows.anyOwner();
    const found = await database.list(owner);
    assert(found.length === LIST_LENGTH && found.every((row) => row?.owner === owner));
    return 1;
  },
  async scan() {
    let sum = 0;
    await database.scan(({ number }) => (sum += number + 1));
    assert.equal(sum, (count * (count + 1)) / 2);
    return count;
  },
  async update() {
    await database.update(rows.anyId());
    return 1;
  },
  insert: () => insert(1),
};

/** Beside the build, each caller updates and inserts rows. A write that fails ends the process. */
async function build(order: Order): Promise<Report> {
  let [writes, ms, peakBytes] = [0, 0, 0];
  const heapBytes = (): number => process.memoryUsage().heapUsed;
  const startBytes = heapBytes();
  const units = await database.build!(async (building) => {
    const begun = performance.now();
    const isRunning = (): boolean => ms === 0;
    const caller = async (): Promise<void> => {
      while (isRunning()) {
        await STEPS[++writes % 2 === 0 ? "update" : "insert"](order);
        if (writes % HEAP_EVERY_WRITES === 0) peakBytes = Math.max(peakBytes, heapBytes());
      }
    };
    const callers = Promise.all(Array.from({ length: order.callers }, caller));
    const [result] = await Promise.all([
      building.finally(() => (ms = performance.now() - begun)),
      callers,
    ]);
    return result;
  });
  const [start, peak] = [startBytes, peakBytes].map((bytes) => Math.round(bytes / 2 ** 20));
  return { units, ms, remark: `${writes} writes, none failed; heap ${start} MiB, at most ${peak}` };
}

async function run(order: Order): Promise<Report> {
  if (order.step === "build") return build(order);
  const step = STEPS[order.step];
  const begun = performance.now();
  const goesOn = (): boolean =>
    order.step === "load" ? count < order.loadTo : performance.now() - begun < order.ms;
  let units = 0;
  const caller = async (): Promise<void> => {
    for (let calls = 1; goesOn(); calls++) {
      const done = await step(order);
      units += done;
      if (calls % CALLS_PER_TURN === 0) await nextTurn();
    }
  };
  await Promise.all(Array.from({ length: order.callers }, caller));
  return { units, ms: performance.now() - begun };
}

process.on("disconnect", () => process.exit());
process.on("message", (order: Order) => {
  const running = order.profile ? withProfile(order.profile, () => run(order)) : run(order);
  void running.then((report) => process.send!(report));
});
process.send!({ units: 0, ms: 0 });
