/** The embedded database meets the specification, and the specification rejects wrong results. */
import * as assert from "uvu/assert";
import { open } from "../../../embedded/index.ts";
import { type Entry, History, type Version } from "../../../sim/specification/history.ts";
import { judge } from "../../../sim/specification/judge.ts";
import { suite } from "../../harness.ts";
import { entries, type Outcome, runSpecification } from "../../rig/specification/real-time.ts";
import { throughSubspace } from "../../rig/specification/subspaces.ts";

const test = suite("specification: embedded");

async function run(isTyped: boolean): Promise<Outcome> {
  const { client, close } = await open(":memory:");
  const clients = [isTyped ? throughSubspace(client) : client];
  return runSpecification(clients, (history) => entries(history, 800)).finally(close);
}

test("generated calls end as the manual says, and would not with other versions", async () => {
  const { problems, history, versions } = await run(false);
  assert.equal(problems, []);
  const changed = (change: (version: Version) => Version | []): string =>
    judge(history, versions.flatMap(change), true) ?? "accepted";
  assert.not.match(
    changed((one) => (one.value === undefined ? [] : one)),
    /^accepted$/,
  );
  assert.not.match(
    changed((one) => ({ ...one, expiresAtMs: 0 })),
    /^accepted$/,
  );
  const stranger = { ...versions[0]!, key: "spec/other/1" };
  assert.match(judge(history, [...versions, stranger], true) ?? "", "no call");
});

test("so do the calls of a subspace", async () => {
  assert.equal((await run(true)).problems, []);
});

test("expiry is judged by true time, whatever the timestamps say", () => {
  const spanAt = (ms: number, n: number) => ({ start: n, end: n, startMs: ms, endMs: ms });
  const version = { key: "k", value: "v", expiresAtMs: 100, commitTs: 2n };
  const readAt = (ms: number): string | undefined => {
    const history = new History();
    history.lives.set("v", { ms: 100, span: spanAt(0, 0) });
    const at = { ts: 3n, span: spanAt(ms, 0) };
    const read: Entry = { type: "read", what: "get", at, has: () => true, seen: [version] };
    history.add(read);
    return judge(history, [version], true);
  };
  assert.not.match(readAt(1100) ?? "", "is still there");
  assert.match(readAt(1101) ?? "", "is still there");
});

test("an undetermined commit explains no version from before it began", () => {
  const span = { start: 0, end: 0, startMs: 0, endMs: 0 };
  const attempt = (fields: object): Entry =>
    ({
      type: "attempt",
      what: "put",
      options: {},
      span,
      reads: [],
      startTs: 1n,
      locks: new Map(),
      conditions: new Map(),
      writes: new Map([["k", { value: "v", expires: false }]]),
      ...fields,
    }) as unknown as Entry;
  const verdict = (outcome: string, ...earlier: Entry[]): string => {
    const history = new History();
    for (const entry of earlier) history.add(entry);
    history.add({ type: "timestamp", what: "timestamp", ts: 9n, span });
    history.add(attempt({ outcome, commitStart: history.entries.length }));
    const version = { key: "k", value: "v", expiresAtMs: 0, commitTs: 5n };
    return judge(history, [version], true) ?? "accepted";
  };
  assert.is(verdict("unknown", attempt({ outcome: "committed", commitTs: 5n })), "accepted");
  assert.match(verdict("unknown"), "no call that may have committed wrote it");
  assert.match(verdict("committed"), "before the commit began");
});

test.run();
