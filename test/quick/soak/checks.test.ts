/** Each check of the soak passes on a right record, and fails on a doctored one. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ClientError } from "../../../client/core/errors.ts";
import type { TxnClient } from "../../../client/index.ts";
import type { Access, Transaction } from "../../rig/histories/history.ts";
import { anomaliesOf, Lists } from "../../rig/cluster/partitions/lists.ts";
import { suite } from "../../harness.ts";
import {
  checkBatch,
  checkFeed,
  checkStoreExits,
  type Commit,
  type Content,
  differences,
  digestOf,
  findPlainValues,
  hasCaughtUp,
  MARKER,
  missingKinds,
} from "../../tools/soak/checks.ts";

const test = suite("soak checks");

const content = (pairs: Record<string, string>): Content => new Map(Object.entries(pairs));
const finds = (problems: readonly string[], text: string | RegExp): void =>
  assert.match(problems.join("\n"), text);

const read = (key: string, ...seen: number[]): Access => ({
  type: "read",
  key,
  seen,
  locking: false,
});
const append = (key: string, value: number): Access => ({ type: "append", key, value });

/** Its times are also its timestamps. */
const transaction = (
  begin: number,
  end: number,
  accesses: Access[],
  more: Partial<Transaction> = {},
): Transaction => ({
  name: `T${begin}`,
  client: `client${begin}`,
  begin,
  asked: end - 1,
  end,
  outcome: "ok",
  startTs: BigInt(begin),
  commitTs: accesses.some(({ type }) => type === "append") ? BigInt(end) : undefined,
  pessimistic: false,
  serializable: false,
  stale: false,
  accesses,
  ...more,
});

test("a transaction that only read is judged, although its commit has no known outcome", async () => {
  const anomalies = async (seen: string): Promise<readonly string[]> => {
    const reader = {
      startTs: 1n,
      get: () => Promise.resolve(new TextEncoder().encode(seen)),
      commit: () => Promise.reject(new ClientError("undetermined", "the process has ended")),
      rollback: () => Promise.resolve(),
    };
    const client = {
      begin: () => Promise.resolve(reader),
      timestamp: () => Promise.resolve(2n),
      snapshot: () => Promise.resolve({ get: () => Promise.resolve(undefined) }),
    } as unknown as TxnClient;
    const lists = new Lists();
    await lists.transact(client, "client", () => 1);
    assert.is(lists.history[0]!.outcome, "unknown");
    return lists.check(client);
  };
  assert.equal(await anomalies("[]"), []);
  finds(await anomalies("[7]"), "7");
});

test("write skew is a cycle only between serializable transactions", () => {
  const skew = (serializable: boolean): string[] =>
    anomaliesOf([
      transaction(1, 10, [read("a"), read("b"), append("b", 1)], { serializable }),
      transaction(2, 12, [read("b"), read("a"), append("a", 2)], { serializable }),
      transaction(20, 22, [read("a", 2), read("b", 1)]),
    ]);
  assert.equal(skew(false), []);
  finds(skew(true), /^G2-item/m);
  finds(skew(true), /^stale read/m);
});

test("the last read must see an acknowledged write, and no failed one", () => {
  const judge = (write: Partial<Transaction>, ...seen: number[]): string[] =>
    anomaliesOf([
      transaction(1, 10, [read("a"), append("a", 1)], write),
      transaction(20, 22, [read("a", ...seen)]),
    ]);
  assert.equal(judge({}, 1), []);
  finds(judge({}), /^wrong version/m);
  finds(judge({ outcome: "fail", commitTs: undefined }, 1), /^G1a/m);
});

test("a history needs an acknowledged commit of every kind", () => {
  const history = [0, 1, 2, 3].map((i) =>
    transaction(i, 9, [append("a", i)], { serializable: i < 2, pessimistic: i % 2 === 0 }),
  );
  assert.equal(missingKinds(history), []);
  assert.is(missingKinds([]).length, 4);
  assert.equal(missingKinds(history.with(0, { ...history[0]!, outcome: "unknown" })), [
    'no commit with {"serializable":true,"pessimistic":true}',
  ]);
});

test("a batch must be whole, and hold a possible write", () => {
  const whole = content({ a: "write2 x", b: "write2 y" });
  assert.equal(checkBatch(whole, 2, ["write1", "write2"]), []);
  finds(checkBatch(whole, 2, ["write3"]), "hold write2 instead of write3");
  finds(checkBatch(whole, 3, ["write2"]), "2 of its 3 keys");
  const torn = content({ a: "write1 x", b: "write2 y" });
  finds(checkBatch(torn, 2, ["write1", "write2"]), "write1 and write2");
});

test("a feed that loses, repeats, reorders or moves a commit differs from the snapshots", () => {
  const commit = (commitTs: bigint, previous?: string, value?: string): Commit => ({
    commitTs,
    changes: [{ key: "a", previous, value }],
  });
  const [first, second, third] = [commit(2n, "0", "1"), commit(4n, "1", "2"), commit(6n, "2")];
  const snapshots = new Map([
    [4n, content({ a: "2" })],
    [7n, content({})],
  ]);
  const base = content({ a: "0" });
  const judge = (...commits: Commit[]): string[] =>
    checkFeed({ from: 1n, base, commits }, snapshots);
  assert.equal(judge(first, second, third), []);
  finds(judge(second, third), "at 4, a was 0 and not 1");
  finds(judge(first, second), "the copy at 7 has a = 2, the snapshot undefined");
  finds(judge(first, first, second, third), "the event at 2 follows that at 2");
  finds(judge(second, first, third), "the event at 2 follows that at 4");
  finds(judge(first, { ...second, commitTs: 5n }, third), "the copy at 4 has a = 1");
  finds(checkFeed({ from: 1n, base, commits: [] }, new Map()), "no key was compared");
});

test("a restore differs by a missing key, an extra key, or one byte of a long value", () => {
  const value = Buffer.alloc(1000, "write1 ");
  const snapshot = content({ a: digestOf(value) });
  assert.equal(differences("it", new Map(snapshot), snapshot), []);
  finds(differences("it", content({}), snapshot), "it has a = undefined");
  finds(differences("it", new Map([...snapshot, ["b", "1"]]), snapshot), "it has b = 1");
  finds(differences("it", content({ a: digestOf(value.fill(0, 999)) }), snapshot), "it has a =");
});

test("the follower has caught up only if its last report reaches the time without a gap", () => {
  const report = (timestamp: number, gaps: number): string =>
    `${JSON.stringify({ timestamp: String(timestamp), gaps })}\n`;
  assert.ok(hasCaughtUp(`${report(5, 1)}${report(7, 0)}warning: text\n{"gaps"`, 7n));
  for (const output of ["", report(6, 0), report(7, 0) + report(8, 1)]) {
    assert.not.ok(hasCaughtUp(output, 7n), output);
  }
});

test("a plain value is found in the files of a second store, and an empty node is no pass", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-plain-"));
  try {
    finds(findPlainValues(directory).problems, "holds no data");
    writeFileSync(join(directory, "log"), "cipher");
    assert.equal(findPlainValues(directory), { bytes: 6, problems: [] });
    mkdirSync(join(directory, "store-index-1"));
    writeFileSync(join(directory, "store-index-1", "table"), `\0${MARKER}\0`);
    finds(findPlainValues(directory).problems, "table holds a plain value");
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("a store may end only by a kill of the test", () => {
  const line = (how: string): string =>
    `["a store has ended, and will be restarted"] [exit="${how}"]\n`;
  const killed = line("was killed by SIGKILL");
  assert.equal(checkStoreExits(killed, 1), []);
  finds(checkStoreExits(line("exited with status 1"), 1), "status 1");
  finds(checkStoreExits(killed + killed, 1), "2 stores have ended, but 1 were killed");
  finds(checkStoreExits("", 1), "0 stores have ended");
});

test.run();
