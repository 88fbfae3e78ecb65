/** The pages neither lose a user's work nor show a run that did not happen. */
import type { Page } from "playwright-core";
import * as assert from "uvu/assert";
import { type Action, FIRST_PLAN, writePlay } from "../../../sim/frontends/live/play.ts";
import type { UserAction } from "../../../sim/frontends/live/user-action.ts";
import { suite } from "../../harness.ts";
import { settled, until } from "../../rig/web/browser.ts";
import { addressOf, has, says, seconds, server, told } from "../../rig/web/live-page.ts";
import { playedIn } from "../../rig/web/played.ts";
import { smallTimeline } from "../../rig/web/timelines.ts";

const test = suite("the truth of the pages in Chromium");

const played = playedIn(test);

const QUIET = { ...FIRST_PLAN, clients: 0 };
const PUT: UserAction = { type: "put", mode: "raw", key: "city", value: "Riga" };

const at = (atUs: number, deed: UserAction, after = 1e9): Action => ({ atUs, after, deed });

const runOf = (actions: readonly Action[], atUs: number): string =>
  `#${addressOf(writePlay({ cluster: QUIET, actions }), atUs)}`;

async function goTo(page: Page, timeUs: number): Promise<void> {
  await page.locator(".time input").fill(String(timeUs));
  await has(page, "#time", `${(timeUs / 1e6).toFixed(3)} s of`);
}

/** Clicks the buttons within one task, so that the worker cannot answer in between. */
const sharedAfter = (page: Page, ...labels: string[]): Promise<string> =>
  page.evaluate(`(() => {
    for (const label of ${JSON.stringify([...labels, "Share or load a recording"])})
      document.querySelector(\`button[aria-label="\${label}"]\`).click();
    const { value } = document.querySelector("dialog[open] input");
    document.querySelector("dialog[open]").close();
    return value.slice(value.indexOf("#"));
  })()`);

played("a branch's warning outlasts its replay, and Share has the newest action", async (stage) => {
  const { page, complaints } = await stage.live(runOf([at(39_000_000, PUT)], 40_000_000));
  await told(page, "written");
  await goTo(page, 38_000_000);
  const duringReplay = await sharedAfter(page, "Crash store 2");
  await says(page, "store 2", "down");
  assert.match(
    String(await page.textContent("#notice")),
    /^A new branch .* without 1 later action/,
  );

  const asked = page.waitForEvent("dialog");
  await page.locator("#play").click();
  await page.close({ runBeforeUnload: true });
  assert.is((await asked).type(), "beforeunload");
  await (await asked).accept();
  assert.equal(complaints, []);

  const again = (await stage.live(duringReplay)).page;
  await has(again, ".deeds", "38.000 sstore 2 crashes");
});

played("an address of a past moment keeps the run's end", async (stage) => {
  const { page } = await stage.live(runOf([at(2_000_000, PUT)], 4_000_000));
  await has(page, "#time", "4.000");
  await goTo(page, 2_500_000);
  const again = (await stage.live(await sharedAfter(page))).page;
  await has(again, "#time", "2.500 s of 4.000 s");
  assert.is(await again.textContent("#figures"), await page.textContent("#figures"));
});

played("an action that was moved later has the run of one done at that time", async (stage) => {
  const figures: unknown[] = [];
  for (const after of [100, 1e9]) {
    const { page } = await stage.live(runOf([at(9_000_000, PUT, after)], 10_000_000));
    await has(page, "#time", "10.000");
    await told(page, "written");
    figures.push(await page.textContent("#figures"));
  }
  assert.is(figures[0], figures[1]);
});

played("a step goes to the next message, and moving the picture keeps the time", async (stage) => {
  const { page } = await stage.live(runOf([at(2_000_000, PUT)], 6_000_000));
  await has(page, "#time", "6.000");
  const canvas = page.locator("canvas");
  await canvas.focus();
  for (let i = 0; i < 18; i++) await page.keyboard.press("+");
  await goTo(page, 4_050_000);
  await page.getByLabel("Back by a message (,)").click();
  await until(page, `!document.querySelector("#time").textContent.startsWith("4.050")`);
  const before = await seconds(page);
  assert.ok(before > 3 && before < 4.05, String(before));
  await goTo(page, 4_050_000);
  await page.getByLabel("Forward one event (.)").click();
  await until(page, `!document.querySelector("#time").textContent.startsWith("4.050")`);
  assert.ok((await seconds(page)) < 5.1);

  await goTo(page, 4_050_000);
  const { x, y, height } = (await canvas.boundingBox())!;
  for (const left of [30, 130]) await page.mouse.click(x + left, y + height - 10);
  await page.mouse.move(x + 200, y + 300);
  await page.mouse.down();
  await page.mouse.move(x + 800, y + 200, { steps: 3 });
  await page.mouse.up();
  await page.mouse.wheel(0, -200);
  await page.waitForTimeout(500);
  assert.match(String(await page.textContent("#time")), /^4\.050 s of/);
  await says(page, "store 1", "● up");
});

played("healing ends a sync's failure, a pause has a hint, and details show", async (stage) => {
  const actions = [
    at(2_000_000, { type: "failing_sync", machine: "store 1" }),
    at(2_000_000, { type: "heal" }),
    at(2_100_000, PUT),
  ];
  const { page } = await stage.live(runOf(actions, 2_400_000));
  await told(page, "written");
  assert.is(await page.locator(server("store 1")).getAttribute("data-status"), "up");
  await page.getByLabel("key", { exact: true }).fill("land");
  await page.getByRole("button", { name: "Do it" }).click();
  await told(page, "press Play");
  await page.locator("canvas").click({ position: { x: 30, y: 60 } });
  await has(page, "#details", "store 1 at");
  const { y, height } = (await page.locator("#details").boundingBox())!;
  assert.ok(y + height <= 801 && height > 50, `${y} + ${height}`);
});

played("a cut label has an ellipsis, and the log keeps an entry's lines", async (stage) => {
  const timeline = smallTimeline();
  const words = [...timeline.words, "swap value 35 for value 36 at some-long-key"];
  const text = [words.length - 1];
  const operations = { beginUs: [500_000], lastsUs: [300_000], client: [3], text, end: [0] };
  const lines = [{ timeUs: 0, topic: "client" as const, text: "commit\nT1 in shop.ts:3" }];
  const { page } = await stage.open({ ...timeline, words, operations, lines });
  await page.evaluate(`window.drawn = [];
    void (CanvasRenderingContext2D.prototype.fillText = (text) => drawn.push(text))`);
  await page.keyboard.press("0");
  await settled(page);
  const drawn = await page.evaluate<string[]>("drawn");
  assert.match(String(drawn.find((one) => one.startsWith("swap"))), /…$/);
  assert.match(await page.locator("#story li").innerText(), "commit\nT1 in shop.ts:3");
});

test.run();
