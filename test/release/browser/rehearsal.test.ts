import { setImmediate as drain } from "node:timers/promises";
import type { Page } from "playwright-core";
import * as assert from "uvu/assert";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { runSeed } from "../../../sim/run.ts";
import { timeText } from "../../../sim/runs/deployment/downtime.ts";
import { develop } from "../../../sim/runs/timeline/assemble.ts";
import { recorderOf } from "../../../sim/runs/timeline/recorder.ts";
import type { Timeline } from "../../../sim/runs/timeline/timeline.ts";
import { suite } from "../../harness.ts";
import { loadDefinition } from "../../rig/sim/deployments.ts";
import { settled, until } from "../../rig/web/browser.ts";
import { playedIn } from "../../rig/web/played.ts";

const test = suite("the timeline of a rehearsal in Chromium");

const played = playedIn(test);

/** Presses the key, and returns the texts of the next frame with their heights on the canvas. */
async function drawnAfter(page: Page, key: string): Promise<Map<string, number>> {
  await page.evaluate(`{
    const context = CanvasRenderingContext2D.prototype;
    window.fillText ??= context.fillText;
    window.drawn = [];
    context.fillText = function (text, x, y) {
      drawn.push([text, y]);
      fillText.call(this, text, x, y);
    };
  }`);
  await page.keyboard.press(key);
  await settled(page);
  return new Map(await page.evaluate<[string, number][]>("drawn"));
}

played(
  "it shows the report's downtime and clock, the zones and the skipped time",
  async (stage) => {
    const scenario = await loadDefinition({
      cluster: { zones: { a: { stores: 2 }, b: {}, c: {} }, regions: 3 },
      workload: { type: "registers", clients: 1, interval: "2s" },
      duration: "10m",
      steps: [{ type: "remove-store", target: "store 2", at: "1s" }],
      faults: [{ type: "power-loss", target: "zone b", at: "30s", for: "forever" }],
    });
    const recorder = recorderOf();
    let timeline: Timeline | undefined;
    const { downtime } = await runSeed(scenario, "1", drain, {
      ...DEFAULT_OPTIONS,
      timeline: recorder,
      inspect: (world) => (timeline = develop(world, recorder, "plan.json")),
    });
    const length = timeText(downtime!.writesUnavailable!.lastsMs);
    const { page, complaints } = await stage.open(timeline!);
    assert.match(
      await page.locator("#downtime").innerText(),
      new RegExp(`writes unavailable in zone a\\s+${length}, from 30s`),
    );
    assert.match(
      await page.locator("#story").innerText(),
      /30\.000 s\s*zone b \(store 3, pd 2\) loses power/,
    );

    const near = await drawnAfter(page, "-");
    for (const text of ["30 s", "zone b, b-1", "lost", "removed"])
      assert.ok(near.has(text), `${text}: ${[...near.keys()].join(" | ")}`);
    assert.ok([...near.keys()].some((text) => text.startsWith("writes unavailable")));
    assert.ok(
      near.get("prober")! < near.get("store 1")! && near.get("pd 3")! < 700,
      "all lanes are in sight",
    );
    const whole = [...(await drawnAfter(page, "0")).keys()];
    assert.ok(
      whole.some((text) => /^\dm\d*s? skipped$/.test(text)),
      whole.join(" | "),
    );
    assert.equal(
      whole.filter((text) => /behind|ahead|broken/.test(text)),
      [],
    );

    await page.keyboard.press("n");
    await page.keyboard.press("n");
    assert.not.match(await page.locator("#details").innerText(), /_/);

    await page.setViewportSize({ width: 1280, height: 350 });
    await until(page, "!document.querySelector('#scrollbar').hidden");
    const before = (await drawnAfter(page, "0")).get("pd 3")!;
    await page.evaluate("document.querySelector('#scrollbar').scrollTop = 50");
    await settled(page);
    assert.is(Math.round(before - (await drawnAfter(page, "0")).get("pd 3")!), 50);
    assert.equal(complaints, []);
  },
);

test.run();
