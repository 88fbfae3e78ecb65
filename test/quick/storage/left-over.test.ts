/** Files that nothing needs, and that cannot be removed. */
import * as assert from "uvu/assert";
import { DEFAULT_LSM } from "../../../engine/storage/lsm/config.ts";
import { suite } from "../../harness.ts";
import { append, applyStates, compact, entry } from "../../rig/storage/records.ts";
import { Rig } from "../../rig/storage/rig.ts";

const test = suite("left-over files");

/** Removals of the files in the result fail. */
function refusingRemovals({ disk }: Rig, ...files: string[]): Set<string> {
  const refused = new Set(files);
  const perform = disk.perform.bind(disk);
  disk.perform = (operation, random) =>
    operation.type === "remove" && refused.has(operation.file)
      ? { ok: false, reason: "io_error" }
      : perform(operation, random);
  return refused;
}

function leave({ disk, random }: Rig, ...files: string[]): void {
  for (const file of files) disk.perform({ type: "create", file }, random);
  disk.perform({ type: "sync_directory" }, random);
}

const types = (rig: Rig): string[] => rig.seen.map(({ type }) => type);

test("a start skips them with a warning, removes the others, and tries again later", () => {
  const rig = new Rig().start();
  const [table, other] = ["table-0000000000000007", "table-0000000000000008"];
  const draft = "manifest-0000000000000005.tmp";
  leave(rig, table, other, draft);
  const refused = refusingRemovals(rig, table, draft);
  rig.crash();
  assert.equal(types(rig.settle()), ["log", "log", "opened"]);
  const ticket = rig.log(append(2, [entry(1)]));
  assert.is(rig.turn().durable, ticket);
  const left = (): string[] => rig.disk.list().filter((file) => !/^(log|current)/.test(file));
  assert.equal(left(), [draft, table]);
  refused.clear();
  rig.input({ type: "retry" });
  rig.settle();
  assert.equal(left(), []);
});

test("an unfinished segment still stops the start, because the next one has its name", () => {
  const rig = new Rig().start();
  leave(rig, "log-0000000000000002");
  refusingRemovals(rig, "log-0000000000000002");
  rig.crash();
  assert.equal(types(rig.settle()), ["failed"]);
});

test("the log goes on past an obsolete segment, and recovers without it", () => {
  const rig = new Rig({ segmentBytes: 300, sliceBytes: 1 << 16, lsm: DEFAULT_LSM }).start();
  refusingRemovals(rig, "log-0000000000000002");
  for (let i = 1; i <= 20; i++) {
    rig.log(append(2, [entry(i, 1, "x".repeat(50))]));
    rig.turn();
  }
  rig.freeze(applyStates({ 2: 20 }));
  rig.turn().log(compact(2, 20));
  const ticket = rig.turn().log(append(2, [entry(21)]));
  assert.is(rig.turn().durable, ticket);
  const { segments } = rig.state.log;
  assert.equal(
    rig.disk.list().filter((file) => file.startsWith("log")),
    ["log-0000000000000002", ...segments.map(({ file }) => file)],
  );
  assert.is(rig.crash().groups[0]?.entries.at(-1)?.index, 21);
  assert.ok(types(rig.settle()).includes("opened"));
});

test.run();
