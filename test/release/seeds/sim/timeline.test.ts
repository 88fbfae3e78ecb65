import * as fc from "fast-check";
import { setImmediate as turnOfTheLoop } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../../../sim/build.ts";
import { violated } from "../../../../sim/checkers/verdict.ts";
import { decodeTimeline, encodeTimeline } from "../../../../sim/runs/timeline/codec.ts";
import { type Arrival, coneOf } from "../../../../sim/runs/timeline/cone.ts";
import { develop, namedIn } from "../../../../sim/runs/timeline/assemble.ts";
import {
  CALL_ENDS,
  type Timeline,
  ROLES,
  STATUSES,
} from "../../../../sim/runs/timeline/timeline.ts";
import { recorderOf } from "../../../../sim/runs/timeline/recorder.ts";
import { addRow, tableOf } from "../../../../sim/runs/timeline/table.ts";
import { runSeed, type RunResult } from "../../../../sim/run.ts";
import { byName, type Scenario } from "../../../../sim/runs/scenario.ts";
import { suite } from "../../../harness.ts";
import type { Subject } from "../../../../sim/kernel/violation.ts";

const test = suite("the film of a run");

const drain = (): Promise<void> => turnOfTheLoop();

const shortened = (name: string): Scenario => ({ ...byName(SCENARIOS, name), safetyMs: 5000 });

/** The run ends with its faults, unless `untilUs` is later. */
async function withTimeline(
  name: string,
  seed: string,
  planted?: Subject,
  untilUs: number = 5_000_000,
): Promise<{ timeline: Timeline; result: RunResult }> {
  const timeline = recorderOf();
  let developed: Timeline | undefined;
  const result = await runSeed(shortened(name), seed, drain, {
    ...DEFAULT_OPTIONS,
    timeline,
    untilUs,
    inspect: (world) => {
      if (planted !== undefined) violated(world, "convergence", "planted", planted);
      developed = develop(world, timeline, name);
    },
  });
  if (developed === undefined) throw new Error("the world was not shown");
  return { timeline: developed, result };
}

test("a run that is filmed is the same run", async () => {
  for (const name of ["partitions", "bank"]) {
    const { timeline, result } = await withTimeline(name, "5", undefined, Infinity);
    const plain = await runSeed(shortened(name), "5", drain, DEFAULT_OPTIONS);
    assert.is(result.trace, plain.trace);
    assert.is(timeline.trace, plain.trace, "the picture names it as the terminal does");
    assert.is(result.events, plain.events);
  }
});

test("a film holds messages that arrive, are lost, are late and come twice", async () => {
  let [arrived, lost, late, copies] = [0, 0, 0, 0];
  const isAll = (): boolean => arrived > 1000 && lost > 100 && late > 10 && copies > 10;
  // What a seed has is drawn; some soon have all of it.
  for (let seed = 3; seed < 40 && !isAll(); seed++) {
    const { timeline } = await withTimeline("partitions", String(seed));
    const { delayUs, copyOf, copyDelayUs, sentUs } = timeline.messages;
    arrived += delayUs.filter((delay) => delay > 0).length;
    lost += delayUs.filter((delay) => delay < 0).length;
    late += delayUs.filter((delay) => delay > 100_000).length;
    copies += copyOf.length;
    assert.ok(copyOf.every((row) => row >= 0 && row < sentUs.length));
    assert.ok(copyDelayUs.every((delay) => delay >= 0));
    assert.ok(sentUs.every((time, i) => i === 0 || time >= (sentUs[i - 1] ?? 0)));
  }
  assert.ok(isAll(), `${arrived} ${lost} ${late} ${copies}`);
});

test("a film holds leaders with terms, crashes, faults, clocks and how calls ended", async () => {
  const { timeline } = await withTimeline("crash-storm", "2", undefined, Infinity);
  const leaders = timeline.states.role.filter((role) => ROLES[role] === "leader");
  assert.ok(leaders.length > 0);
  const statuses = new Set(timeline.statuses.status.map((status) => STATUSES[status]));
  assert.ok(statuses.has("up") && statuses.has("down"));
  assert.ok(timeline.faults.length > 0);
  assert.ok(timeline.faults.every(({ timeUs, endUs }) => endUs >= timeUs));
  assert.ok(timeline.faults.some(({ nodes }) => nodes.length > 0));
  const servers = timeline.nodes.filter(({ kind }) => kind !== "client").length;
  assert.is(new Set(timeline.clocks.node).size, servers);
  const ends = new Set(timeline.calls.end.map((end) => CALL_ENDS[end]));
  assert.ok(ends.has("answered") && ends.has("lost"), [...ends].join(" "));
  assert.is(timeline.words[0], "");
});

test("a film holds transactions with their keys, and how they ended", async () => {
  const { timeline } = await withTimeline("bank", "5", undefined, Infinity);
  const { beginUs, lastsUs, client, text, end } = timeline.operations;
  const all = text.map((word, i) => ({
    text: timeline.words[word] ?? "",
    end: end[i],
    lastsUs: lastsUs[i] ?? -1,
    beginUs: beginUs[i] ?? -1,
    isClient: timeline.nodes[client[i] ?? -1]?.kind === "client",
  }));
  assert.ok(all.every(({ isClient }) => isClient));
  const committed = all.filter((one) => /^put .*bank\/0.* committed at \d+$/.test(one.text));
  assert.ok(committed.length > 0 && committed.every((one) => one.end === 0 && one.lastsUs > 0));
  assert.ok(all.some((one) => /^(read|scan) bank/.test(one.text) && one.end === 0));
  // The timestamp is asked for first: the transaction begins with that.
  const questions = timeline.calls.beginUs.filter(
    (_, i) => timeline.words[timeline.calls.method[i] ?? 0] === "Tso",
  );
  assert.ok(committed.every((one) => questions.includes(one.beginUs)));
});

test("a timeline ends with the same state of a group as its members", async () => {
  const { timeline } = await withTimeline("calm", "1", undefined, 2_000_000);
  const terms = new Map<string, number>();
  timeline.states.timeUs.forEach((_, row) => {
    const key = `${timeline.states.node[row]}/${timeline.states.group[row]}`;
    const term = timeline.states.term[row] ?? 0;
    assert.ok(term >= (terms.get(key) ?? 0), "terms only grow");
    assert.ok((timeline.states.applied[row] ?? 0) <= (timeline.states.commit[row] ?? 0));
    terms.set(key, term);
  });
  assert.ok(terms.size > 3);
});

test("a timeline round-trips through its bytes, and another version is refused", async () => {
  const { timeline } = await withTimeline("partitions", "1", { nodes: ["store 2"], group: 0 });
  const decoded = decodeTimeline(encodeTimeline(timeline));
  assert.ok(decoded.ok);
  if (decoded.ok) assert.equal(decoded.timeline, JSON.parse(JSON.stringify(timeline)));
  assert.equal(decodeTimeline(encodeTimeline({ ...timeline, version: 99 })), {
    ok: false,
    reason: "a timeline of version 99, not 2",
  });
  assert.is(decodeTimeline(new Uint8Array([0xc1])).ok, false);
});

test("a violation shows at all nodes that were compared, and has the past of each", async () => {
  const { timeline } = await withTimeline("partitions", "1", {
    nodes: ["store 2", "pd 1"],
    group: 0,
  });
  const { violation, nodes } = timeline;
  assert.equal(
    violation?.nodes.map((node) => nodes[node]?.name),
    ["store 2", "pd 1"],
  );
  assert.is(violation?.group, 0);
  for (const node of violation?.nodes ?? []) assert.is(violation?.cutUs[node], violation?.timeUs);
});

test("a violation of a history is where its last answer came, not where it was found", async () => {
  const operations = [
    { client: "client1", beginUs: 1_000_000, endUs: 2_000_000 },
    { client: "client2", beginUs: 2_500_000, endUs: 3_000_000 },
    { client: "client3", beginUs: 1_500_000, endUs: Infinity },
  ];
  const { timeline } = await withTimeline("partitions", "1", { operations });
  const [one, two, three] = ["client1", "client2", "client3"].map((name) =>
    timeline.nodes.findIndex((node) => node.name === name),
  ) as [number, number, number];
  const { violation } = timeline;
  assert.is(violation?.timeUs, 3_000_000);
  assert.is(violation?.foundUs, timeline.endUs);
  assert.equal(violation?.nodes, [two]);
  assert.equal(violation?.operations[2], { node: three, beginUs: 1_500_000, endUs: 3_000_000 });
  assert.is(violation?.cutUs[two], 3_000_000);
  assert.ok((violation?.cutUs[one] ?? 0) >= 2_000_000, "what led to the other answer counts too");
});

test("a name is not found within a longer one", () => {
  assert.equal(namedIn("store 12 and pd 1", ["store 1", "store 12", "pd 1"]), [1, 2]);
});

test("a table keeps the newest rows, and their numbers", () => {
  const table = tableOf("value");
  for (let i = 0; i < 1000; i++) assert.is(addRow(table, 40, [i]), i);
  const { value } = table.columns;
  assert.ok(value.length >= 40 && value.length <= 51);
  assert.is(value[0], table.dropped);
  assert.is(value.at(-1), 999);
});

/** Whether `from` at `fromUs` can have influenced `to` at `toUs`, message by message. */
function reaches(
  arrivals: readonly Arrival[],
  from: number,
  fromUs: number,
  to: number,
  toUs: number,
): boolean {
  const seen = new Set<Arrival>();
  const visit = (node: number, timeUs: number): boolean => {
    if (node === to && timeUs <= toUs) return true;
    return arrivals.some((one) => {
      if (one.from !== node || one.sentUs < timeUs || seen.has(one)) return false;
      seen.add(one);
      return visit(one.to, one.arrivedUs);
    });
  };
  return visit(from, fromUs);
}

const NODES = 4;
const anyArrivals = fc
  .array(fc.tuple(fc.nat(NODES - 1), fc.nat(NODES - 1), fc.nat(12), fc.nat(4)), { maxLength: 14 })
  .map((all) =>
    all.map(([from, to, sentUs, delay]): Arrival => {
      return { from, to, sentUs, arrivedUs: sentUs + delay };
    }),
  );

const anyMoment = fc.record({ node: fc.nat(NODES - 1), timeUs: fc.nat(16) });

test("the past of moments is what reaches one of them, message by message", async () => {
  await fc.assert(
    fc.property(anyArrivals, fc.array(anyMoment, { maxLength: 3 }), (arrivals, moments) => {
      const cutUs = coneOf(NODES, arrivals, moments);
      for (let node = 0; node < NODES; node++) {
        for (let timeUs = 0; timeUs <= 17; timeUs++) {
          const inside = timeUs <= (cutUs[node] ?? -1);
          const counts = moments.some((one) =>
            reaches(arrivals, node, timeUs, one.node, one.timeUs),
          );
          assert.is(inside, counts, `${node} at ${timeUs}`);
        }
      }
    }),
    { numRuns: 300 },
  );
});

test.run();
