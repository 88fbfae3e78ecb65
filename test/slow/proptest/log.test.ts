import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { codecs, simulate, subspace } from "rutile/sim";
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { descendingSuffix, encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Region } from "../../../engine/protocol/gen/metapb.ts";
import { shortened } from "../../../sim/frontends/commands/story.ts";
import { textOf } from "../../../sim/frontends/debug/value.ts";
import { withShortSeries } from "../../../sim/frontends/proptest/story.ts";
import { formatLine } from "../../../sim/base/trace/trace.ts";
import { clientKeyText } from "../../../sim/base/trace/key-text.ts";
import { rangeText } from "../../../sim/base/trace/region-text.ts";
import { databaseKeys } from "../../../proptest/database-keys.ts";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/log");

const sales = subspace("sales", { key: ["integer"], value: codecs.text });

test("a message has the commits next to each other line, and the story has all", async () => {
  const { message: whole, story } = await failureOf(async ({ txn, note }) => {
    for (let id = 1; id <= 60; id++) {
      await sales.put(txn, [id], "new");
      if (id === 10) note("crash");
    }
    throw new Error("wrong");
  });
  const message = whole.replaceAll(/^ {23}.*\n/gm, "");
  assert.is(story.filter((line) => line.endsWith("has succeeded")).length, 60);
  assert.match(message, /\["sales",10\] has succeeded\n.*crash\n.*\["sales",11\] has succeeded/);
  assert.match(message, /\["sales",60\].*\n.* has \d+ more events/);
});

test("a message has the delete of another process's value, although many writes follow", async () => {
  const messageIf = async (isOther: boolean): Promise<string> => {
    const { message } = await failureOf(async ({ txn, process }) => {
      await txn.put("job/b1", "refund");
      await (isOther ? process((worker) => worker.txn.delete("job/b1")) : txn.delete("job/b1"));
      for (let i = 0; i < 40; i++) await txn.put(`event/b1/${i}`, "x");
      throw new Error("b1 is not refunded");
    });
    return message;
  };
  assert.match(await messageIf(true), /delete "?job\/b1/);
  assert.not.match(await messageIf(false), /delete "?job\/b1/);
});

test("a shortened log uses its room, counts what it omits, and keeps related commits", async () => {
  const anyLine = fc.oneof(
    { weight: 12, arbitrary: fc.nat(40).map((k) => `a: commit of j, k${k} has succeeded`) },
    fc.nat(40).map((k) => `a: no answer from store 1 to KvCommit of k${k}, x and 2 more`),
  );
  const property = fc.property(fc.array(anyLine, { maxLength: 90, size: "max" }), (texts) => {
    const lines = texts.map((text, i) => `${i} ${text}`);
    const shown = withShortSeries(lines, 40);
    const counts = shown.map((line) => Number(/… (\d+) more/.exec(line)?.[1] ?? 1));
    let at = 0;
    let related = 0;
    shown.forEach((line, i) => {
      const covered = lines.slice(at, (at += counts[i]!));
      if (counts[i] === 1) assert.equal([line], covered);
      if (line.includes("no answer")) related = 0;
      for (const one of covered) {
        const key = /(k\d+) has/.exec(one)?.[1];
        if (!texts.some((text) => text.includes(`KvCommit of ${key},`))) continue;
        assert.ok(++related > 6 || counts[i] === 1, `${one} is hidden`);
      }
    });
    assert.is(at, lines.length);
    const omissions = counts.filter((count) => count > 1).length;
    assert.ok(omissions === 0 || shown.length + 3 * omissions > 40, "there is room for more");
  });
  await fc.assert(property);
});

test("the JSON form of an error, which Vitest prints, has its cause but not its story", async () => {
  const cause = new Error("wrong");
  const error = await failureOf(() => Promise.reject(cause));
  assert.equal(Object.keys(error.toJSON()), ["name", "message", "stack"]);
  assert.is(error.toJSON().cause, cause);
});

test("changes of leader do not displace the lines of the processes", () => {
  const leader = formatLine({
    timeUs: 2,
    topic: "leader",
    text: "store 1 leads region 2 in term 6",
  });
  const leaders = Array.from({ length: 50 }, () => leader);
  const commit = formatLine({ timeUs: 1, topic: "client", text: "a: commit of k has succeeded" });
  const shown = withShortSeries([commit, ...leaders]).map((line) => line.trim());
  assert.equal(
    [shown.length, shown[0], shown[3]],
    [6, commit.trim(), "… 46 more changes of leader"],
  );
  assert.equal(withShortSeries(leaders), leaders);
});

test("a message has undetermined commits from before its last lines, and few calls to PD", async () => {
  const { message } = await failureOf(async ({ txn, note }) => {
    for (let id = 1; id <= 10; id++) await sales.put(txn, [id], "new");
    note("commit of k is undetermined: no answer");
    for (let i = 1; i <= 50; i++) note(`line ${i}`);
    for (let i = 1; i <= 50; i++) note(`no answer from pd ${i} to Tso`);
    throw new Error("wrong");
  });
  assert.match(message, /k is undetermined: .*line 50\n/s);
  assert.ok(message.split("no answer from pd").length < 5, message);
});

test("the command keeps five undetermined commits from the middle of a long log", () => {
  const lines = Array.from({ length: 300 }, (_, i) => `a: commit of k${i} is undetermined: lost`);
  const shown = shortened(lines);
  assert.equal(shown.slice(100, 105), lines.slice(195, 200));
  assert.match(shown[105]!, "… 95 more lines");
});

test("the log and the client's errors call a store by the same name", async () => {
  const strikes = [1, 2, 3].map((n) => ({
    name: `fault/crash ${n}`,
    atUs: 3e6,
    lastsUs: 3e6,
    strike: { type: "crash", machine: `store ${n}`, power: false },
  }));
  const schedule = { drawn: ["start"], settings: {}, strikes, operations: [], fates: [] };
  let differing = 0;
  for (let seed = 1; seed <= 4; seed++) {
    const { story, value } = await simulate(
      async ({ txn, sleep }) => {
        const t = await txn.begin();
        await t.put("k", (await t.get("k")) ?? "v");
        await sleep(3000);
        return t.commit({ timeoutMs: 2 }).catch(String);
      },
      { ...CALM, seed, faults: ["crashes"], schedule },
    );
    const [named = "no store", name, id] = /store (\d) \(id (\d+)\)/.exec(String(value)) ?? [];
    const log = story.join("\n");
    assert.match(log, `no answer from store ${name} to KvPrewrite`);
    assert.ok(story.some((line) => line.includes("commit of k") && line.includes(named)));
    if (name !== id) differing += 1;
  }
  assert.ok(differing > 0, "every store's id was its number");
});

test("tuples are shown in keyspaces, scan bounds, region boundaries and stored keys", () => {
  const key = keyFromBytes(sales.pack([7]));
  assert.is(clientKeyText(key), '["sales",7]');
  assert.is(clientKeyText(`${key}\xff` as Key), '["sales",7]+\\xff');
  assert.is(clientKeyText(`x\0\0\x02${key}` as Key), 'keyspace 2 ["sales",7]');
  assert.is(clientKeyText(databaseKeys(1).add(key)), 'database 1 ["sales",7]');
  assert.is(clientKeyText("plain" as Key), "plain");
  const stored = encodeMemcomparable(key);
  assert.is(rangeText(Region.make({ startKey: stored })), '[["sales",7], "")');
  assert.is(textOf({ key, other: "\x01" }), '{key: ["sales",7], other: "\\x01"}');
  assert.is(textOf(stored + descendingSuffix(5n)), '["sales",7]@5');
});

test.run();
