/** `--faults absorbed` stays within what each client hides. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Omissions } from "../../../chaos/faults/absorbed.ts";
import type { Fault } from "../../../chaos/faults/choices.ts";
import { drawing, replaying } from "../../../chaos/faults/draws.ts";
import { ABSORBED, type Kind, KINDS, mixOf } from "../../../chaos/faults/kinds.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { decodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { fault, relayOf, type Sender } from "../../rig/chaos/mock-relay.ts";

const test = suite("chaos/absorbed");

const splits = ({ method }: TikvCall) =>
  method === "SplitRegion" ? { regions: [{}, {}] } : undefined;
const bordersOf = (arrived: readonly TikvCall[]): readonly Key[] =>
  arrived.flatMap((call) => (call.method === "SplitRegion" ? call.request.splitKeys : []));

/** The faults that 40 seeds draw for a few reads. They do not act. */
async function drawnFor(
  client: Sender,
  method: "KvGet" | "RawGet",
  selected: readonly Kind[],
  timeoutMs = 0,
) {
  const drawn: (Fault | undefined)[] = [];
  for (let seed = 1; seed <= 40; seed++) {
    const draw = drawing(seed, mixOf(seed, selected), 0);
    const { call } = relayOf((place) => void drawn.push(draw(place)), client);
    for (const key of ["ann", "bob", "cat", "dan", "eve"])
      await call(method, { key, context: { maxExecutionDurationMs: timeoutMs } });
  }
  return drawn.filter((one) => one !== undefined);
}

test("a client is spared the changes after which its scans fail, unless one is selected alone", async () => {
  const spared = async (client: Sender, method: "KvGet" | "RawGet", selected = ABSORBED) => {
    const drawn = await drawnFor(client, method, selected);
    return selected.filter((kind) => !drawn.some((one) => one.kind === kind));
  };
  assert.equal(await spared("java", "KvGet"), ["move"]);
  assert.equal(await spared("java", "KvGet", ["hold", "move"]), ["move"]);
  assert.equal(await spared("python", "RawGet"), ["move"]);
  assert.equal(await spared("rust", "KvGet"), ["move"]);
  assert.equal(await spared("rust", "RawGet"), ["split", "merge", "move"]);
  assert.equal(await spared("java", "RawGet"), []);
  assert.equal(await spared("go", "KvGet"), []);
  assert.equal(await spared("java", "KvGet", ["move"]), []);
  assert.equal(await spared("java", "KvGet", ["move", "busy"]), []);
});

test("a hold ends well before a stated deadline, unless errors are wanted", async () => {
  const longest = async (selected: readonly Kind[], timeoutMs: number) => {
    const holds = (await drawnFor("java", "KvGet", selected, timeoutMs)).filter(
      ({ kind }) => kind === "hold",
    );
    return Math.max(...holds.map(({ seconds }) => seconds));
  };
  const held = [];
  for (const timeoutMs of [200, 1000, 20_000, 0]) held.push(await longest(ABSORBED, timeoutMs));
  assert.equal(held, [0.05, 0.5, 1.5, 1.5]);
  assert.equal(await drawnFor("java", "KvGet", ["hold"], 100), []);
  assert.ok((await longest(KINDS, 200)) >= 1.5);
});

test("a short deadline is spared the changes that usually take longer", async () => {
  const drawn = await drawnFor("java", "RawGet", ABSORBED, 200);
  assert.equal(new Set(drawn.map(({ kind }) => kind)), new Set(["hold", "split"]));
});

test("the summary says what the seeds have left out", async () => {
  const said = async (client: Sender, key: string, timeoutMs: number, selected = ABSORBED) => {
    const omissions = new Omissions();
    for (let seed = 1; seed <= 10; seed++) {
      const { call } = relayOf(({ target }) => {
        omissions.note(target, mixOf(seed, selected));
        return undefined;
      }, client);
      await call("RawGet", { key, context: { maxExecutionDurationMs: timeoutMs } });
    }
    return omissions.describe().slice(1).join("\n");
  };
  assert.match(
    await said("rust", "shop/order/1", 2000),
    /^ {2}Some calls got no split or merge or move, because .* name it alone in --faults\.$/,
  );
  assert.match(
    await said("java", "k", 200),
    /^.* 200 ms, got no merge or move or new-leader or long hold.$/,
  );
  assert.match(await said("go", "shop/order/1", 20_000), /^ {2}No split divided raw keys.*$/);
  assert.is(await said("go", "k", 20_000), "");
  assert.is(await said("rust", "shop/order/1", 200, ["split"]), "");
  assert.is(await said("java", "shop/order/1", 200, KINDS), "");
});

test("a request does not wait for a slow change, which then does not cover it", async () => {
  let finish = (): void => undefined;
  const slow = new Promise<void>((resolve) => (finish = resolve));
  const answer = (call: TikvCall) =>
    call.method === "SplitRegion" ? slow.then(() => splits(call)) : undefined;
  const { call, injector, acted } = relayOf(replaying([fault("split", "read key")]), "go", answer);
  await call("RawGet", { key: "key", context: { maxExecutionDurationMs: 152 } });
  finish();
  await injector.heal();
  assert.is(acted[0]!.effect(), "just after its answer, its region split at key");
  assert.is(injector.traffic.tallies.coverage.operations.read.faulted, 0);
});

test("each split at a raw key leaves a new border that a transactional client decodes", async () => {
  const drawn = (await drawnFor("python", "RawGet", ABSORBED)).filter(
    ({ kind }) => kind === "split" || kind === "merge",
  );
  assert.ok(drawn.length > 0 && drawn.every(({ encodesBorder }) => encodesBorder));
  const { call, arrived, injector } = relayOf(
    ({ site }) => fault("split", site, { encodesBorder: true }),
    "python",
    splits,
  );
  for (const keys of [["k/1", "k/2"], ["long/prefix/1"], ["long/prefix/2"]]) {
    await call("RawBatchGet", { keys });
    await sleep(2);
  }
  const [first, second, third] = bordersOf(arrived);
  assert.ok(bordersOf(arrived).every((border) => decodeMemcomparable(border).ok));
  assert.ok("k/1" < first! && first! < "k/2" && "long/prefix/2" < third! && third! < second!);
  assert.equal(injector.traffic.defects.describe(), []);
});

test("a report names a border at a raw key, and a missed deadline", async () => {
  const { call, arrived, injector } = relayOf(
    replaying([fault("split", "read key")]),
    "go",
    splits,
  );
  await call("RawGet", { key: "key" });
  assert.equal(bordersOf(arrived), ["key"]);
  assert.match(injector.traffic.defects.describe()[0]!, "split at a raw key");
  const late = fault("repeated-write", "write key", {
    moment: "answer",
    variant: "key",
    seconds: 0.02,
  });
  const java = relayOf(replaying([late]), "java");
  await java.call("RawPut", { key: "key", context: { maxExecutionDurationMs: 10 } });
  assert.match(java.injector.traffic.defects.describe().join("\n"), /deadline.* 10 ms.\n.*-Dtikv/);
});

test("the line of a fault names the deadline of a client that has stopped waiting", async () => {
  const { call, state, acted } = relayOf(replaying([fault("hold", "write key", { seconds: 0 })]));
  state.isOpen = false;
  await call("RawPut", { key: "key", context: { maxExecutionDurationMs: 1000 } });
  assert.match(acted[0]!.effect(), /stopped waiting, with a deadline of 1000 ms$/);
});

test("a merge that has only split its region counts as a split", async () => {
  const refusing = { api: () => Promise.resolve(undefined), waitFor: () => Promise.resolve(false) };
  const { call, acted } = relayOf(replaying([fault("merge", "read key")]), "go", splits, refusing);
  await call("RawGet", { key: "key" });
  assert.equal(
    acted.map((one) => one.fault.kind),
    ["split"],
  );
});

test.run();
