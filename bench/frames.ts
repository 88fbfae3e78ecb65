/**
 * How smoothly the pages of the simulator go with 200,000 messages or events in them: the time from
 * one frame to the next in headless Chromium. The peer is the live page before anything happens in
 * it, as that is what this machine can do at all.
 */
import { setImmediate as drain } from "node:timers/promises";
import { whole } from "../runtime/cli/numbers.ts";
import { calm } from "../scenarios/calm.ts";
import { DEFAULT_OPTIONS } from "../sim/build.ts";
import { develop } from "../sim/timeline/assemble.ts";
import type { Timeline } from "../sim/timeline/timeline.ts";
import { recorderOf } from "../sim/timeline/recorder.ts";
import { runSeed } from "../sim/run.ts";
import { chromiumPath, inSight, type Theatre, theatre, until } from "./browser.ts";
import { LOOKING, running, standing } from "./frames/scripts.ts";
import { printTable } from "./measure.ts";
import type { Declare } from "./options.ts";

/** Virtual seconds of `calm` in which about 200,000 messages are sent. */
const TIMELINE_SECONDS = 70;
const LIVE_EVENTS = 200_000;

interface Options {
  readonly rounds: number;
}

/** Milliseconds between frames. */
type Frames = readonly number[];

export const declare: Declare = (program) =>
  program
    .command("frames")
    .description("how smoothly 200,000 messages move in the browser, against a page at rest")
    .option("--rounds <n>", "rounds, of which the best counts", whole(1), 3)
    .action(run);

async function run({ rounds }: Options): Promise<void> {
  const path = chromiumPath();
  if (path === undefined) return console.log("skipped: no Chromium on this machine");
  const timeline = await withTimeline();
  const best = new Map<string, Frames>();
  for (let round = 0; round < rounds; round++) {
    const stage = await theatre(path);
    try {
      for (const [name, frames] of [...(await live(stage)), ...(await picture(stage, timeline))]) {
        const before = best.get(name);
        if (before === undefined || part(frames, 0.95) < part(before, 0.95)) best.set(name, frames);
      }
    } finally {
      await stage.close();
    }
  }
  tell(best);
}

/** A run long enough, as `npm run sim -- calm --html FILE` would draw it. */
async function withTimeline(): Promise<Timeline> {
  const scenario = { ...calm, safetyMs: TIMELINE_SECONDS * 1000 };
  const recorder = recorderOf();
  let timeline: Timeline | undefined;
  await runSeed(scenario, "1", drain, {
    ...DEFAULT_OPTIONS,
    timeline: recorder,
    inspect: (world) => (timeline = develop(world, recorder, scenario.name)),
  });
  if (timeline === undefined) throw new Error("the run was not drawn");
  return timeline;
}

/** The live page: at rest, while its worker runs as fast as it can, and moved and zoomed after. */
async function live(stage: Theatre): Promise<[string, Frames][]> {
  const { page } = await stage.live();
  const play = page.locator("#play");
  await play.click();
  await page.waitForTimeout(1500);
  const rest = (await page.evaluate(standing(2000))) as Frames;
  await play.click();
  await page.locator("#speed").selectOption({ label: "maximum speed" });
  const ran = (await page.evaluate(running(LIVE_EVENTS))) as Frames;
  await play.click();
  await page.locator("canvas").focus();
  await page.keyboard.press("0");
  await until(page, `Number(document.querySelector("canvas").dataset.inSight) > 40000`);
  await page.waitForTimeout(1000);
  const looked = (await page.evaluate(LOOKING)) as Frames;
  const events = LIVE_EVENTS.toLocaleString("en");
  return [
    ["live page at rest", rest],
    [`live page, ${events} events run`, ran],
    [`live page, ${events} events moved and zoomed`, looked],
  ];
}

async function picture(stage: Theatre, timeline: Timeline): Promise<[string, Frames][]> {
  const { page } = await stage.open(timeline);
  await page.keyboard.press("0");
  const messages = (await inSight(page)).toLocaleString("en");
  const looked = (await page.evaluate(LOOKING)) as Frames;
  return [[`picture, ${messages} messages moved and zoomed`, looked]];
}

/** The frame that so many, as a part of one, are no slower than. */
function part(frames: Frames, share: number): number {
  const sorted = frames.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) * share)] ?? Infinity;
}

function tell(best: ReadonlyMap<string, Frames>): void {
  const [rest = []] = best.values();
  printTable(
    ["milliseconds between frames", "median", "p95", "worst", "p95 / at rest"],
    [...best].map(([name, frames]) => {
      const p95 = part(frames, 0.95);
      return [
        name,
        ...[0.5, 0.95, 1].map((share) => part(frames, share).toFixed(1)),
        (p95 / part(rest, 0.95)).toFixed(1),
      ];
    }),
  );
}
