/** The log of a backup: its format, and what it gives for each time. No cluster takes part. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { sha256 } from "../../../backup/node/directory.ts";
import { EMPTY_KEY, inRange, Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { checkFiles, type Stored } from "../../../backup/core/chain.ts";
import { DataFileWriter, type FileInfo } from "../../../backup/core/data-file.ts";
import { type Gap, timestampKey, writeSegment } from "../../../backup/core/log-segment.ts";
import { chainAt, checkLog, logExtent } from "../../../backup/core/point-in-time.ts";
import { DEFAULT_SIZES, type Run } from "../../../backup/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { readChain, Volume } from "../../../sim/workloads/backup/directory.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";

const test = suite("backup log");

type Pairs = Readonly<Record<string, string | undefined>>;

/** Sorted runs have two keys, so that they are merged on several levels. */
const run: Run = {
  connect: () => assert.unreachable("no cluster is needed") as never,
  digest: sha256,
  stop: new Ending(),
  timeoutMs: 1,
  concurrency: 2,
  gcTtlSeconds: 1,
  sizes: { ...DEFAULT_SIZES, fileBytes: 20 },
  onPhase: () => undefined,
};

const rangeOf = (start: string, end: string): KeyRange => ({ start: Key(start), end: Key(end) });

function add(writer: DataFileWriter, pairs: Pairs, prefix: Key = EMPTY_KEY): DataFileWriter {
  for (const key of Object.keys(pairs).sort()) {
    const value = pairs[key] === undefined ? undefined : keyToBytes(Key(pairs[key]));
    writer.add({ key: Key(prefix + key), value, expiresAt: 0 });
  }
  return writer;
}

/** A snapshot at 10. Each commit takes the next timestamp. */
class Log {
  readonly volume = new Volume();
  readonly backup: Stored;
  now = Timestamp(10n);
  #number = 0;

  constructor(snapshot: Pairs) {
    this.backup = {
      ...EVERYWHERE,
      id: "id",
      clusterId: 1n,
      apiVersion: 1,
      mode: "transactional",
      keyspace: undefined,
      cf: "default",
      timestamp: this.now,
      base: undefined,
      files: [this.file("b", "000001.data", EVERYWHERE, snapshot)],
      directory: this.volume.directory("b"),
    };
  }

  file(path: string, name: string, range: KeyRange, pairs: Pairs): FileInfo {
    const { info, bytes } = add(new DataFileWriter(), pairs).finish(name, "id", range, sha256);
    this.volume.files(path).set(name, bytes);
    return info;
  }

  async append(commits: readonly Pairs[], gaps: readonly Gap[] = []): Promise<void> {
    const [from, writer] = [this.now, new DataFileWriter()];
    for (const pairs of commits)
      add(writer, pairs, timestampKey((this.now = Timestamp(this.now + 1n))));
    const [lastWithFiles, number] = [this.#number, (this.#number += 1)];
    const segment = { number, from, to: this.now, gaps, parts: [], lastWithFiles };
    await writeSegment(this.backup, segment, writer, sha256);
  }

  /** `pairs` are those of the range at the end of the next segment. */
  gap(range: KeyRange, after: bigint, pairs?: Pairs): Gap {
    const files = pairs ? [this.file("b/log", `${this.now}-000001.data`, range, pairs)] : [];
    return { ...range, cause: "ingestion", after: Timestamp(after), files };
  }

  async at(time: bigint, range: KeyRange = EVERYWHERE): Promise<[Pairs, number]> {
    const [timestamp, scratch] = [Timestamp(time), new Volume().directory("scratch")];
    const log = await logExtent(run, this.backup, timestamp);
    const { chain, gaps } = await chainAt(run, {
      chain: [this.backup],
      log,
      timestamp,
      range,
      scratch,
    });
    await checkFiles(run, chain, range);
    const pairs: Record<string, string> = {};
    for await (const chunk of readChain(chain, range, sha256)) {
      for (const { key, value } of chunk) pairs[key] = keyFromBytes(value!);
    }
    return [pairs, gaps.length];
  }
}

const kept = (pairs: Pairs, fits: (key: Key) => boolean): Pairs =>
  Object.fromEntries(
    Object.entries(pairs).filter(([key, value]) => value !== undefined && fits(Key(key))),
  );

test("a segment has the documented bytes", async () => {
  const log = new Log({});
  await log.append([{ a: "1", b: undefined }], [log.gap(rangeOf("a", ""), 10n)]);
  const gaps = '[{"start":"61","end":"","cause":"ingestion","after":"10","files":[]}]';
  const description = `{"version":1,"from":"10","to":"11","gaps":${gaps}}`;
  const at = "\t\0\0\0\0\0\0\0\x0b";
  assert.is(
    keyFromBytes(log.volume.files("b/log").get("0000000001.log")!.subarray(0, -32)),
    `RUTILEB1\x02id\0\0${at}a\x01\x011${at}b\0\x08${"\xff".repeat(8)}\x01\x70${description}`,
  );
});

test("each time gives the commits and captures up to it", async () => {
  const key = fc.constantFrom(..."abcdefghijkl".split(""));
  const pairs = fc.dictionary(key, fc.constantFrom(undefined, "", "x", "a longer value"));
  const range = fc.constantFrom(EVERYWHERE, rangeOf("c", "h"), rangeOf("f", ""), rangeOf("", "d"));
  const segment = fc.record({
    commits: fc.array(pairs, { minLength: 1, maxLength: 8 }),
    capture: fc.option(fc.tuple(range, pairs), { freq: 2 }),
  });
  const property = fc.property(
    pairs,
    fc.array(segment),
    range,
    fc.nat(),
    async (first, segments, wanted, seed) => {
      const states = [kept(first, () => true)];
      const log = new Log(states[0]!);
      for (const { commits, capture } of segments) {
        for (const commit of commits) states.push({ ...states.at(-1), ...commit });
        if (capture === null) await log.append(commits);
        else {
          const isInside = (one: Key): boolean => inRange(one, capture[0].start, capture[0].end);
          const inside = kept(capture[1], isInside);
          states.push({ ...kept(states.pop()!, (one) => !isInside(one)), ...inside });
          await log.append(commits, [log.gap(capture[0], log.now, inside)]);
        }
      }
      for (const i of [seed % states.length, states.length - 1]) {
        const [found] = await log.at(10n + BigInt(i), wanted);
        assert.equal(
          found,
          kept(states[i]!, (one) => inRange(one, wanted.start, wanted.end)),
        );
      }
    },
  );
  await fc.assert(property, { numRuns: 25 });
});

test("a gap makes its keys inexact from its start to the last segment that lists it", async () => {
  const log = new Log({ a: "0", m: "0" });
  const range = rangeOf("m", "n");
  await log.append([{}, {}], [log.gap(range, 11n)]);
  await log.append([{}], [log.gap(range, 11n, { m1: "1" })]);
  await log.append([{ a: "2" }]);
  const gaps = await Promise.all([10n, 11n, 12n, 13n].map(async (time) => (await log.at(time))[1]));
  assert.equal(gaps, [0, 0, 1, 1]);
  assert.equal(await log.at(12n, rangeOf("", "m")), [{ a: "0" }, 0]);
  assert.equal(await log.at(14n), [{ a: "2", m1: "1" }, 0]);
  const { inexact } = await checkLog(run, log.backup, await logExtent(run, log.backup));
  assert.equal(inexact, [{ ...range, cause: "ingestion", after: 11n, to: 13n }]);
});

test("a damaged, missing or misplaced segment is named, and earlier times stay readable", async () => {
  const log = new Log({});
  for (const a of ["1", "2", "3"]) await log.append([{ a }]);
  const files = log.volume.files("b/log");
  const [second, third] = [files.get("0000000002.log")!, files.get("0000000003.log")!];
  files.set("0000000003.log", third.subarray(0, -1));
  assert.match(await messageOf(log.at(13n)), "b/log/0000000003.log fails its checksum");
  assert.equal(await log.at(12n), [{ a: "2" }, 0]);
  files.set("0000000003.log", second);
  assert.match(await messageOf(log.at(13n)), "0000000003.log begins at 11, not at 12");
  files.set("0000000003.log", third).delete("0000000002.log");
  assert.match(await messageOf(log.at(13n)), "0000000002.log is missing");
  assert.equal(await log.at(11n), [{ a: "1" }, 0]);
});

test.run();
