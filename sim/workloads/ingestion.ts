/**
 * A client that ingests versions of its own keys, also below newer ones, and compares reads and
 * duplicate detection with a model. It repeats an ingestion until all of it is acknowledged.
 */
import { inRange, Key, keyFromBytes, keyToBytes, prefixEnd } from "../../engine/base/bytes.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { Pair, Pair_OP, type WriteBatch } from "../../engine/protocol/gen/import_sstpb.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import { below, between, pick, type Random } from "../base/random.ts";
import { noteIngestion, transactionAuthors } from "../checkers/authors.ts";
import { countOutcome } from "../checkers/history.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { World } from "../kernel/world.ts";
import { asynchronous } from "./async-client.ts";
import { backoffOf, holdGc, splitAt } from "./calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { ImportCalls, type Target } from "./import-calls.ts";
import { failureOf, type Library, libraryOf, PATIENCE } from "./library.ts";

const KEYS = 24;
/** Values above 255 bytes are stored outside the write record. */
const LENGTHS: readonly number[] = [1, 1, 40, 300];
const KINDS = [
  [8, "ingest"],
  [1, "abandon"],
  [4, "lock"],
  [6, "read"],
  [3, "detect"],
  [1, "split"],
] as const;

interface Version {
  readonly commitTs: bigint;
  /** Undefined for a delete. */
  readonly value: string | undefined;
}

const MIN_THINK_US = 150_000;

export const INGESTION: WorkloadDefinition<Counts<"importers" | "collectors">> = {
  count: ({ importers = 0 }) => importers,
  client: asynchronous(async (context, ports, operate) => {
    const { world, name, thinkUs } = context;
    const importer = new Importer(context, libraryOf(world, ports));
    await operate(Math.max(thinkUs, MIN_THINK_US), async (random) => {
      const drawn = pickNamed<(typeof KINDS)[number][1]>(random, "kind", KINDS, (kind) => kind);
      const kind = importer.pending === undefined ? drawn : "ingest";
      const failure = await failureOf(importer[kind](random));
      const isDone = failure === undefined && importer.pending === undefined;
      countOutcome(world, name, `ingestion: ${kind}`, isDone ? "ok" : "unknown");
    });
  }),
  features: {
    ingestion: {
      chance: 500_000,
      enable: { importers: 1 },
      happened: (world) =>
        [...transactionAuthors(world).values()].some(
          ({ isIngestion, writes, reported }) =>
            isIngestion === true && writes.size > 0 && reported.type === "committed",
        ),
    },
  },
};

class Importer {
  /** The pairs of the current ingestion that are not acknowledged. */
  pending: WriteBatch | undefined;
  readonly #world: World;
  readonly #name: string;
  readonly #library: Library;
  readonly #calls: ImportCalls;
  readonly #prefix: Key;
  readonly #keys: readonly Key[];
  /** Newest first. */
  readonly #versions = new Map<Key, Version[]>();
  /** A timestamp that was put aside for a later ingestion. */
  #oldTs: bigint | undefined;
  readonly #hasGc: boolean;
  /** The highest GC barrier that was requested. Versions up to it may be collected. */
  #barrierTs = 0n;

  constructor(
    { world, node, name, workload }: ClientContext<Counts<"collectors">>,
    library: Library,
  ) {
    this.#hasGc = Boolean(workload.collectors);
    this.#world = world;
    this.#name = name;
    this.#library = library;
    this.#calls = new ImportCalls(world, node);
    this.#prefix = Key(`${tidbPrefix(world)}index/${name}/`);
    this.#keys = Array.from({ length: KEYS }, (_, i) => Key(this.#prefix + String(10 + i)));
  }

  async ingest(random: Random): Promise<void> {
    const authors = transactionAuthors(this.#world);
    const { commitTs } = (this.pending ??= await this.#newBatch(random));
    noteIngestion(authors, this.#name, this.pending);
    while (this.pending.pairs.length > 0) {
      const target = await this.#locate(this.pending.pairs[0]!.key);
      if (target === undefined) return;
      const pairs: readonly Pair[] = this.pending.pairs.filter(({ key }) => holds(target, key));
      const metas = await this.#calls.write(target, divided({ commitTs, pairs }, random));
      if (metas.length === 0 || !(await this.#calls.ingest(target, metas))) return;
      for (const pair of pairs) this.#record(commitTs, pair);
      this.pending = { commitTs, pairs: this.pending.pairs.slice(pairs.length) };
    }
    this.pending = undefined;
    authors.get(commitTs)!.reported = { type: "committed", commitTs };
  }

  /** Pairs that are written and never ingested must stay invisible. */
  async abandon(random: Random): Promise<void> {
    const batch = await this.#newBatch(random);
    const target = await this.#locate(pick(random, this.#keys));
    if (target !== undefined) await this.#calls.write(target, [batch]);
  }

  /** Leaves a record that points to the last change, which a later ingestion can outdate. */
  async lock(random: Random): Promise<void> {
    const key = pick(random, this.#keys);
    const options = { ...PATIENCE, pessimistic: true, asyncCommit: false, onePC: false };
    await this.#library.txn.transaction(async (transaction) => {
      await transaction.put(`${tidbPrefix(this.#world)}row/${this.#name}`, key);
      await transaction.lockKeys([key]);
    }, options);
  }

  async read(random: Random): Promise<void> {
    const replicaRead = pick(random, ["leader", "follower"] as const);
    const snapshot = await this.#library.txn.snapshot(undefined, { ...PATIENCE, replicaRead });
    const pairs = [...(await snapshot.batchGet(this.#keys, PATIENCE))];
    for await (const pair of snapshot.scan({ ...PATIENCE, prefix: this.#prefix })) pairs.push(pair);
    const live = this.#keys.flatMap((key) => {
      const value = this.#versions.get(key)?.[0]?.value;
      return value === undefined ? [] : `${key}=${value}`;
    });
    const seen = pairs.map(({ key, value }) => `${keyFromBytes(key)}=${textOf(value)}`);
    this.#compare("a batch get and a scan", seen, [...live, ...live]);
  }

  async detect(random: Random): Promise<void> {
    const some = pick(random, this.#keys);
    const drawnTs = this.#versions.get(some)?.[below(random, 4)]?.commitTs ?? 0n;
    const minCommitTs = drawnTs > this.#barrierTs ? drawnTs : this.#barrierTs;
    const target = await this.#locate(some);
    if (target === undefined) return;
    const fields = { startKey: this.#prefix, endKey: prefixEnd(this.#prefix), minCommitTs };
    const pairs = await this.#calls.duplicates(target, fields);
    if (pairs === undefined) return;
    const expected = this.#keys
      .filter((key) => holds(target, key))
      .flatMap((key) => {
        const puts: string[] = [];
        for (const { commitTs, value } of this.#versions.get(key) ?? []) {
          if (value !== undefined) puts.push(`${key}@${commitTs}=${value}`);
          if (value === undefined || commitTs <= minCommitTs) break;
        }
        return puts.length > 1 ? puts : [];
      });
    const seen = pairs.map(({ key, commitTs, value }) => `${key}@${commitTs}=${textOf(value)}`);
    this.#compare("DuplicateDetect", seen, expected);
  }

  /** Does not wait for the split, so that it can interrupt the next ingestion. */
  split(random: Random): Promise<void> {
    const key = pick(random, this.#keys);
    const { cluster } = this.#library;
    const waiting = cluster.ports.clock.sleep(below(random, 300), undefined);
    void failureOf(waiting.then(() => splitAt(cluster, key)));
    return Promise.resolve();
  }

  async #newBatch(random: Random): Promise<WriteBatch> {
    const { txn } = this.#library;
    this.#oldTs ??= await txn.timestamp(PATIENCE);
    if (this.#hasGc && this.#barrierTs < this.#oldTs - 1n) {
      const oldTs = this.#oldTs;
      // The timestamp is dropped unless the barrier is confirmed.
      [this.#barrierTs, this.#oldTs] = [oldTs - 1n, undefined];
      await holdGc(this.#world, this.#library.cluster, this.#name, this.#barrierTs);
      this.#oldTs = oldTs;
    }
    let commitTs: bigint = await txn.timestamp(PATIENCE);
    if (below(random, 3) === 0) [commitTs, this.#oldTs] = [this.#oldTs, commitTs];
    const oneIn = between(random, 1, 8);
    const pairs = this.#keys
      .filter(() => below(random, oneIn) === 0)
      .map((key) => {
        if (below(random, 5) === 0) return Pair.make({ key, op: Pair_OP.Delete });
        const text = String(below(random, 1_000_000)).padEnd(pick(random, LENGTHS));
        return Pair.make({ key, value: keyToBytes(Key(text)) });
      });
    return { commitTs, pairs };
  }

  #record(commitTs: bigint, { key, op, value }: Pair): void {
    const version = { commitTs, value: op === Pair_OP.Delete ? undefined : textOf(value) };
    const all = this.#versions.getOrInsertComputed(key, () => []);
    all.push(version);
    all.sort((a, b) => Number(b.commitTs - a.commitTs));
  }

  #compare(what: string, seen: readonly string[], expected: readonly string[]): void {
    const [got, wanted] = [seen, expected].map((items) =>
      items.toSorted((a, b) => (a < b ? -1 : 1)),
    );
    const at = [...got!, undefined].findIndex((item, i) => item !== wanted![i]);
    if (at < 0) return passed(this.#world, "ingestion");
    const text = `${what} gave ${got![at] ?? "nothing"} instead of ${wanted![at] ?? "nothing"}`;
    violated(this.#world, "ingestion", `${this.#name}: ${text}`, { nodes: [this.#name] });
  }

  async #locate(key: Key): Promise<Target | undefined> {
    const { cluster } = this.#library;
    const found = await cluster.placement.region(backoffOf(cluster), encodeKey(key));
    return found?.leader === undefined ? undefined : { region: found.region, peer: found.leader };
  }
}

function divided({ commitTs, pairs }: WriteBatch, random: Random): readonly WriteBatch[] {
  const size = between(random, 2, KEYS);
  return Array.from({ length: Math.ceil(pairs.length / size) }, (_, i) => ({
    commitTs,
    pairs: pairs.slice(i * size, (i + 1) * size),
  }));
}

const holds = ({ region }: Target, key: Key): boolean =>
  inRange(encodeKey(key), region.startKey, region.endKey);

const textOf = (value: Uint8Array): string => keyFromBytes(value).trimEnd();
