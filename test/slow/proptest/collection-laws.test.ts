/**
 * The three laws of collections at every commit, while generated writers of two releases, builds
 * and drops run under faults. The model computes the entries from the stored bytes of the records.
 * `COLLECTION_RUNS` sets the number of runs.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import {
  ClientError,
  type Collection,
  type Snapshot,
  type Transaction,
} from "../../../client/index.ts";
import { TupleFormat } from "../../../client/typed/tuple.ts";
import { arbitraryScenario } from "../../../proptest/arbitrary.ts";
import {
  codecs,
  collection,
  Coverage,
  simulate,
  type SimulatedProcess,
  type Simulation,
  subspace,
} from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";

const test = suite("simulation/collection-laws");

const RUNS = Number(process.env["COLLECTION_RUNS"] ?? 30);
const IDS = 6;
const CODES = 9;
const NAMES = ["byCode", "byDepot"] as const;
type Name = (typeof NAMES)[number];
type Parcel = { code: number; depot: number };

/** Version 2 moves `depot` into `place`. A depot of 0 has no entry. */
function declare(version: number, names: readonly Name[]) {
  const depotOf = (p: any): number => (version === 1 ? p.depot : p.place.depot);
  const all = {
    byCode: { key: ["integer"], of: (p: any) => [p.code], unique: true, staged: version === 2 },
    byDepot: { key: ["integer"], of: (p: any) => (depotOf(p) === 0 ? undefined : [depotOf(p)]) },
  };
  const parcels: Collection<
    readonly [number],
    any,
    any,
    Record<Name, readonly [number]>
  > = collection("parcels", {
    key: ["integer"],
    value: codecs.json<any>(),
    version,
    migrations: version === 1 ? {} : { 2: ({ code, depot }) => ({ code, place: { depot } }) },
    indexes: Object.fromEntries(names.map((name) => [name, all[name]])) as any,
  }) as any;
  const stored = ({ code, depot }: Parcel) =>
    version === 1 ? { code, depot } : { code, place: { depot } };
  return {
    parcels,
    names,
    stored,
    parcelOf: (p: any): Parcel => ({ code: p.code, depot: depotOf(p) }),
  };
}
type Release = ReturnType<typeof declare>;

const raw = subspace("parcels", { key: ["integer"], value: codecs.bytes });
const DEFINITION = `${new TupleFormat(["parcels"], []).packKey([])}\xfe`;
const bytesOf = (key: string): Uint8Array => Buffer.from(key, "latin1");
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** The rows `value/id/expiry` that the index must have, in their order. */
async function modelOf(snapshot: Snapshot, name: Name): Promise<string[]> {
  const rows: string[] = [];
  for await (const { key, value, expiresAtMs } of raw.scan(snapshot)) {
    const { code, depot, place } = JSON.parse(textOf(value).replace(/^rutile\/v\d /, ""));
    const indexed = name === "byCode" ? code : (depot ?? place.depot);
    if (name === "byCode" || indexed !== 0) rows.push(`${indexed}/${key[0]}/${expiresAtMs}`);
  }
  return rows.toSorted();
}

async function storedEntries(snapshot: Snapshot, name: Name): Promise<string[]> {
  const types = name === "byCode" ? (["integer"] as const) : (["integer", "integer"] as const);
  const format = new TupleFormat([name], types, DEFINITION);
  const rows: string[] = [];
  for await (const entry of snapshot.scan({ prefix: format.packPrefix([], "prefix") })) {
    const [id] = new TupleFormat([], ["integer"]).unpackKey(keyFromBytes(entry.value))!;
    const [indexed] = format.unpackKey(keyFromBytes(entry.key))!;
    rows.push([indexed, id, entry.expiresAtMs].map(String).join("/"));
  }
  return rows;
}

const READER = declare(2, NAMES);

/** Undefined if the index refuses the read. */
async function listed(from: Snapshot | Transaction, { parcels, parcelOf }: Release, name: Name) {
  const rows: string[] = [];
  try {
    for await (const { key, value, expiresAtMs } of parcels.indexes[name].scan(from, {
      pageSize: 3,
    }))
      rows.push(
        `${parcelOf(value)[name === "byCode" ? "code" : "depot"]}/${key[0]}/${expiresAtMs}`,
      );
  } catch (error) {
    if (error instanceof ClientError && /not ready.*build\(client\)/.test(error.message))
      return undefined;
    throw error;
  }
  return rows;
}

async function invariant(snapshot: Snapshot): Promise<void> {
  const definition = await snapshot.get(bytesOf(DEFINITION));
  const indexes: { name: Name; state: string }[] = definition
    ? JSON.parse(textOf(definition)).indexes
    : [];
  for (const name of NAMES) {
    const model = await modelOf(snapshot, name);
    const read = await listed(snapshot, READER, name);
    if (read !== undefined)
      assert.equal(read, model, `${name} serves ${read.join()}, and not ${model.join()}`);
    if (!indexes.some((one) => one.name === name && one.state === "ready")) continue;
    assert.ok(read, `${name} is ready, and refuses a read`);
    const entries = await storedEntries(snapshot, name);
    assert.equal(
      entries,
      model,
      `${name} is ready with ${entries.join()}, and not ${model.join()}`,
    );
    const values = new Set(model.map((row) => row.split("/")[0]));
    if (name === "byCode") assert.is(values.size, model.length, `duplicates in ${model.join()}`);
  }
}

/** A release also meets values of a later version, and indexes that it lacks. */
function tolerate(error: unknown): void {
  if (!(error instanceof ClientError)) throw error;
  if (error.reason === "misuse" && !/upgrade this program/.test(error.message)) throw error;
}

const anyWrite = fc.record({
  kind: fc.constantFrom("put", "put", "put", "update", "insert", "delete", "clear"),
  id: fc.nat(IDS - 1),
  code: fc.nat(CODES - 1),
  depot: fc.nat(2),
  expireInMs: fc.constantFrom(undefined, undefined, undefined, 300, 2500),
});
const anyTransaction = fc.record({
  writes: fc.array(anyWrite, { minLength: 1, maxLength: 3 }),
  isConcurrent: fc.boolean(),
  pauseMs: fc.constantFrom(0, 100, 400, 900),
  /** Between the writes and the commit. */
  lingerMs: fc.constantFrom(0, 0, 0, 700, 2500),
  options: fc.record({
    pessimistic: fc.boolean(),
    isolation: fc.constantFrom("snapshot", "serializable", "read_committed"),
    asyncCommit: fc.boolean(),
    onePC: fc.boolean(),
  }),
});
const anyStep = fc.record({
  release: fc.nat(1),
  name: fc.constantFrom(...NAMES),
  call: fc.constantFrom("build", "build", "build", "drop"),
  pauseMs: fc.constantFrom(0, 300, 1200),
});
const anyPlan = fc.record({
  names: fc.tuple(fc.subarray([...NAMES]), fc.subarray([...NAMES], { minLength: 1 })),
  newVersion: fc.constantFrom(1, 2),
  /** The records of a subspace, which the collection adopts. */
  adopted: fc.array(anyWrite, { maxLength: 4 }),
  writers: fc.array(fc.array(anyTransaction, { minLength: 3, maxLength: 6 }), {
    minLength: 2,
    maxLength: 3,
  }),
  operators: fc.array(fc.array(anyStep, { minLength: 1, maxLength: 3 }), {
    minLength: 1,
    maxLength: 2,
  }),
});
type ValueOf<T> = T extends fc.Arbitrary<infer Value> ? Value : never;

async function apply(
  t: Transaction,
  release: Release,
  write: ValueOf<typeof anyWrite>,
): Promise<void> {
  const { parcels, stored, parcelOf } = release;
  const { kind, id, expireInMs } = write;
  if (kind === "delete") await parcels.delete(t, [id]);
  else if (kind === "clear") await parcels.clear(t, { start: [id], end: [id + 2] });
  else if (kind === "update") {
    const old = await parcels.get(t, [id]);
    if (old)
      await parcels.put(t, [id], stored({ ...parcelOf(old), depot: write.depot }), { expireInMs });
  } else await parcels[kind](t, [id], stored(write), { expireInMs });
}

async function runWriter(
  { txn, sleep }: SimulatedProcess,
  release: Release,
  plan: ValueOf<typeof anyTransaction>[],
  sim: Simulation,
) {
  // The transaction goes on after a failed write, which must have left nothing.
  const caught = (error: any): void => {
    sim.sometimes("a writer lacks an index", /which this program lacks/.test(error.message));
    sim.sometimes("a unique value is taken", /in the unique index byCode/.test(error.message));
    tolerate(error);
  };
  for (let next; (next = plan.shift()) !== undefined;) {
    const { writes, isConcurrent, pauseMs, lingerMs, options } = next;
    await sleep(pauseMs);
    const body = async (t: Transaction): Promise<void> => {
      if (isConcurrent)
        await Promise.all(writes.map((one) => apply(t, release, one).catch(caught)));
      else for (const one of writes) await apply(t, release, one).catch(caught);
      await sleep(lingerMs);
    };
    await txn.transaction(body, { ...options, attempts: 3 }).catch(tolerate);
    const name = release.names[plan.length % 2];
    if (name === undefined) continue;
    // This connection may have a definition from before the snapshot.
    const read = async (): Promise<void> => {
      const snapshot = await txn.snapshot();
      const rows = await listed(snapshot, release, name);
      if (rows !== undefined)
        assert.equal(rows, await modelOf(snapshot, name), `a read of ${name}`);
    };
    await read().catch(tolerate);
  }
}

async function runOperator(
  { txn, sleep }: SimulatedProcess,
  releases: Release[],
  steps: ValueOf<typeof anyStep>[],
  sim: Simulation,
) {
  // After a crash, it repeats the step.
  for (; steps.length > 0; steps.shift()) {
    const { release, name, call, pauseMs } = steps[0]!;
    const { parcels, names } = releases[release]!;
    await sleep(pauseMs);
    try {
      if (call === "drop") await parcels.dropIndex(txn, name);
      else if (names.length > 0) {
        const { added } = await parcels.indexes[names.includes(name) ? name : names[0]!].build(txn);
        sim.sometimes("a build adds entries", added > 0);
      }
      sim.sometimes("a drop ends", call === "drop");
    } catch (error) {
      tolerate(error);
      sim.sometimes("a build finds duplicates", (error as ClientError).reason === "exists");
    }
  }
}

/** Without faults, the new release can always make all indexes ready. */
async function finish({ txn }: Simulation): Promise<void> {
  const { parcels } = READER;
  await parcels.indexes.byDepot.build(txn).catch(async (error) => {
    // The locks of a crashed process may outlast a call.
    if (error.reason !== "timeout") throw error;
    await parcels.indexes.byDepot.build(txn);
  });
  const codes = new Set<number>();
  for await (const { key, value } of parcels.scan(txn)) {
    if (codes.has(value.code)) await parcels.delete(txn, key);
    codes.add(value.code);
  }
  await parcels.indexes.byCode.build(txn);
  for (const name of NAMES)
    assert.equal(await parcels.indexes[name].check(txn), { missing: 0, stale: 0, duplicates: 0 });
}

test("the three laws hold at every commit of two releases, builds and drops", async () => {
  const coverage = new Coverage();
  const property = fc.property(arbitraryScenario(), anyPlan, async (world, plan) => {
    const releases = [declare(1, plan.names[0]), declare(plan.newVersion, plan.names[1])];
    const setup = async ({ txn, split }: Simulation): Promise<void> => {
      for (const { id, code, depot } of plan.adopted)
        await txn.put(raw.pack([id]), JSON.stringify({ code: code % 3, depot }));
      if (plan.writers.length === 3) await split(bytesOf(DEFINITION));
    };
    const program = async (sim: Simulation): Promise<void> => {
      const start = (body: (p: SimulatedProcess) => Promise<void>) =>
        sim.process(body, { restart: true });
      const writers = plan.writers
        .map((all) => [...all])
        .map((left, i) => start((p) => runWriter(p, releases[(i + 1) % 2]!, left, sim)));
      const operators = plan.operators
        .map((all) => [...all])
        .map((left) => start((p) => runOperator(p, releases, left, sim)));
      await Promise.all([...writers, ...operators]);
      await sim.heal();
      await finish(sim);
    };
    await simulate(program, { ...world, setup, invariant, coverage });
  });
  await fc.assert(property, {
    numRuns: RUNS,
    plugins: [fc.defaultReporter({ includeErrorInReport: true })],
  });
  if (RUNS >= 200) coverage.demand();
  if (process.env["COLLECTION_RUNS"] !== undefined) console.log(String(coverage));
});

test.run();
