import * as assert from "uvu/assert";
import type { KeptLines } from "../../../../web/picture/bands.ts";
import { nextOf, search } from "../../../../web/picture/find.ts";
import { bandOf, layoutOf, lineY } from "../../../../web/picture/lanes.ts";
import { sceneOf } from "../../../../web/picture/scene.ts";
import { show, viewOf } from "../../../../web/picture/view.ts";
import type { Timeline } from "../../../../sim/runs/timeline/timeline.ts";
import { suite } from "../../../harness.ts";
import { longTimeline, smallTimeline } from "../../../rig/web/timelines.ts";

const test = suite("what the picture draws and finds");

test("a search finds all there is, and goes on from what is in sight", () => {
  const timeline = longTimeline(200_000);
  const scene = sceneOf(timeline);
  const matches = search(scene, "append_response");
  assert.is(matches.length, scene.types.find(({ name }) => name === "append_response")?.count);
  assert.ok(matches.every(({ timeUs }, i) => timeUs >= (matches[i - 1]?.timeUs ?? 0)));
  const view = viewOf(timeline);
  show(view, timeline, 40_000_000, 41_000_000);
  const next = nextOf(matches, view, 1);
  assert.ok(next && next.timeUs >= 40_000_000 && next.timeUs < 40_010_000, String(next?.timeUs));
});

test("a follower that restarts in its term follows until the crash, and again from then on", () => {
  const timeline = smallTimeline();
  const [down, up] = [600_000, 700_000];
  const { roles } = sceneOf({
    ...timeline,
    statuses: { timeUs: [0, 0, 0, down, up], node: [0, 1, 2, 0, 0], status: [0, 0, 0, 2, 0] },
    states: {
      timeUs: [10_000, 20_000, 710_000, 720_000],
      node: [0, 1, 0, 0],
      group: [1, 1, 1, 1],
      role: [0, 3, 0, 0],
      term: [7, 7, 7, 7],
      leader: [2, 2, 2, 2],
      commit: [41, 42, 42, 43],
      applied: [41, 42, 42, 43],
      lease: [0, 1, 0, 0],
    },
  });
  const spans = roles.filter(({ node }) => node === 0);
  assert.equal(
    spans.map(({ beginUs, endUs }) => [beginUs, endUs]),
    [
      [10_000, down],
      [710_000, timeline.endUs],
    ],
  );
});

test("a search wants every word: of a message type, nodes, group and term", () => {
  const scene = sceneOf(smallTimeline());
  const count = (text: string): number => search(scene, text).length;
  assert.is(count("append_request"), 6);
  assert.is(count("store 1 append_request region 1"), 6);
  assert.is(count("append_request t7 r1"), 6);
  assert.is(count("append_request term 8"), 0);
  assert.is(count("append_request pd 1"), 0);
  assert.is(count("client1 call"), 1);
  assert.is(count("k client1 put"), 1);
});

/** Store 1 leads region 1 for a while, and from its middle on some others. */
function leadingMany(others: number): Timeline {
  const timeline = smallTimeline();
  const groups = [1, ...Array.from({ length: others }, (_, i) => i + 2), 1, 99];
  const times = groups.map((_, i) => (i === 0 ? 0 : i <= others ? 500_000 + i : 1_000_000 + i));
  const same = (value: number): number[] => groups.map(() => value);
  const role = groups.map((_, i) => (i === others + 1 ? 0 : 3));
  const [node, term] = [same(0), same(7)];
  const rest = { leader: same(1), commit: same(1), applied: same(1), lease: same(0) };
  return { ...timeline, states: { timeUs: times, node, group: groups, role, term, ...rest } };
}

test("leaders of one time have bands of their own, with room for their names", () => {
  const scene = sceneOf(leadingMany(7));
  const leaders = scene.roles.filter(({ role }) => role === "leader");
  assert.equal(
    leaders.map(({ line }) => line),
    [0, 1, 2, 3, 4, 5, 6, 7, 0],
  );
  assert.equal(scene.lines, [8, 0, 0, 0]);
  const view = viewOf(scene.timeline);
  const layout = layoutOf(scene, view, 900, 300);
  const bands = leaders.slice(0, 8).map((span) => bandOf(layout, scene, view, span));
  bands.forEach(([top, height], i) => {
    assert.ok(height >= 9, `${height} pixels`);
    assert.ok(top + height <= (bands[i + 1]?.[0] ?? lineY(layout, view, 0)));
  });
});

test("an application's processes get the first lanes, and more room than the servers", () => {
  const timeline = smallTimeline();
  const nodes = timeline.nodes.map((one) => ({ ...one, isApplication: one.kind === "client" }));
  const scene = sceneOf({ ...timeline, nodes });
  const { order, top, high, total } = layoutOf(scene, viewOf(scene.timeline), 900, 700);
  assert.equal(order, [3, 0, 1, 2]);
  assert.is(top[3], 0);
  assert.ok(high[3]! > total / 2);
});

test("a band stays on its line in later cuts of the film", () => {
  const kept: KeptLines = new Map();
  const timeline = leadingMany(2);
  const lineOf = (part: Timeline): number | undefined =>
    sceneOf(part, kept).roles.find(({ group }) => group === 3)?.line;
  assert.is(lineOf(timeline), 2);
  const { states } = timeline;
  const later = Object.entries(states).map(([name, column]) => [name, column.slice(2)] as const);
  assert.is(lineOf({ ...timeline, states: Object.fromEntries(later) as Timeline["states"] }), 2);
});

test.run();
