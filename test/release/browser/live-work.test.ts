/** The live page keeps a user's work, and says only what is true. Each test loads few pages. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import * as assert from "uvu/assert";
import { type ClusterPlan, FIRST_PLAN, writePlay } from "../../../sim/frontends/live/play.ts";
import type { UserAction } from "../../../sim/frontends/live/user-action.ts";
import { afterRun, suite } from "../../harness.ts";
import { until } from "../../rig/web/browser.ts";
import { addressOf, has, passes, says, server, told } from "../../rig/web/live-page.ts";
import { playedIn } from "../../rig/web/played.ts";

const test = suite("work on the live page in Chromium");

const played = playedIn(test);
const folder = mkdtempSync(join(tmpdir(), "rutile-saved-"));
afterRun(() => rmSync(folder, { recursive: true, force: true }));

const QUIET: ClusterPlan = { ...FIRST_PLAN, clients: 0 };

/** The address of a run whose actions begin at 2 s, 50 ms apart. */
function runOf(cluster: ClusterPlan, deeds: readonly UserAction[], atUs: number): string {
  const actions = deeds.map((deed, i) => ({ atUs: 2_000_000 + i * 50_000, after: 1e9, deed }));
  return `#${addressOf(writePlay({ cluster, actions }), atUs)}`;
}

const put = (i: number, value: string = "v"): UserAction => ({
  type: "put",
  mode: "raw",
  key: `k${100 + i}`,
  value,
});

async function goTo(page: Page, timeUs: number): Promise<void> {
  await page.locator(".time input").fill(String(timeUs));
  await has(page, "#time", `${(timeUs / 1e6).toFixed(3)} s of`);
}

played("no click or key undoes work, and each branch is listed once", async (stage) => {
  const { page, complaints } = await stage.live(runOf(QUIET, [], 3_000_000));
  const branches = page.getByLabel("Earlier branches");
  await has(page, "#time", "3.000");
  await goTo(page, 2_500_000);
  await page.getByLabel("key", { exact: true }).fill("city");
  await page.getByRole("button", { name: "Do it" }).click();
  await told(page, "written");
  assert.match(String(await branches.textContent()), "until 3.000 s, actions: 0");

  // The address follows the running page.
  await passes(page, 2.7);
  await until(page, `Number(/at=(\\d+)/.exec(location.hash)?.[1]) > 2_700_000`);

  await page.locator("canvas").click({ position: { x: 30, y: 60 } });
  await page.keyboard.press("c");
  await says(page, "store 1", "down");
  await has(page, ".deeds", "put city");
  await page.getByLabel("Crash store 2").click();
  await says(page, "store 2", "down");
  await page.keyboard.press("Space");
  await until(page, `document.querySelector("#play").title.startsWith("Play")`);
  await page.getByLabel("disk of store 3").press("1");
  await page.getByLabel("disk of store 3").press("ArrowDown");
  await page.keyboard.press("Escape");
  await page.getByLabel("Pause store 3").click();
  await says(page, "store 3", "pausedwas");
  assert.is(await page.locator(".deeds li").count(), 4);

  for (const text of ["No actions yet", "store 3 is paused", "No actions yet", "put city"]) {
    await branches.selectOption("0");
    await has(page, ".deeds", text);
    assert.match(String(await branches.textContent()), "earlier branches: 1");
  }
  await page.locator("#search").fill("fault");
  await has(page, "#story", "store 2 crashes");
  assert.equal(complaints, []);
});

played(
  "a pasted address opens, a search covers the run, and a double click acts once",
  async (stage) => {
    const { page, complaints } = await stage.live(runOf(QUIET, [put(0)], 3_000_000));
    await has(page, ".deeds", "put k100");
    // The page's own address replaces the pasted one before the page hears of it.
    await page.evaluate(`{
    const own = location.hash;
    location.hash = ${JSON.stringify(runOf(QUIET, [put(1, "early")], 20_000_000))};
    history.replaceState(null, "", own);
  }`);
    await has(page, "#time", "20.000");
    await has(page, ".deeds", "put k101");
    await until(page, `location.hash.startsWith("#at=20000000")`);
    assert.match(String(await page.getByLabel("Earlier branches").textContent()), "put k100");
    await page.locator("#search").fill("k101");
    await has(page, "#story", "k101");
    await page.locator("#search").press("Enter");
    await until(page, `Number.parseFloat(document.querySelector("#time").textContent) < 3`);
    await goTo(page, 20_000_000);
    await page.getByLabel("Crash store 2").dblclick();
    await says(page, "store 2", "down");
    assert.is(await page.locator(".deeds li").count(), 2);
    assert.ok((await page.getByLabel("value", { exact: true }).boundingBox())!.width > 200);
    assert.equal(complaints, []);
  },
);

played(
  "a long run is kept whole by its address, by Save and by the browser's copy",
  async (stage) => {
    const puts = Array.from({ length: 50 }, (_, i) => put(i, i < 25 ? "v" : "v".repeat(2000)));
    const cluster = { ...QUIET, seed: 7, stores: 1 };
    const { page } = await stage.live(runOf(cluster, puts, 4_500_000));
    await told(page, "put k149");
    await page.getByLabel("What to do").selectOption("scan");
    await page.getByRole("button", { name: "Do it" }).click();
    await page.locator("#play").click();
    await told(page, "k119 = v, … (only the first 20 keys)");
    await until(
      page,
      `location.hash.length > 60_000 && atob(location.hash.split("play=")[1]).includes("scan")`,
    );
    await goTo(page, 2_040_000);
    await told(page, "put k100 = v written");
    await until(page, `location.hash.startsWith("#at=2040000")`);

    const [saved, copied] = [join(folder, "saved.html"), join(folder, "copied.html")];
    const download = page.waitForEvent("download");
    await page.getByLabel("Save the page with this run").click();
    await (await download).saveAs(saved);
    writeFileSync(copied, await page.content());
    await page.close();
    for (const path of [saved, copied]) {
      const again = (await stage.visit(pathToFileURL(path).href)).page;
      await has(again, "h1", "1 stores, 1 pd, seed 7");
      await has(again, "#time", "2.040 s of");
      await told(again, "put k100 = v written");
      assert.is(await again.locator(".deeds li").count(), 51);
      await again.close();
    }
  },
);

played("stores have their lanes' names, and faults show and end as they are", async (stage) => {
  const stores = ["store 1", "store 2", "store 3"];
  const deeds: UserAction[] = [
    { type: "clock_step", machine: "store 2", us: 10_000_000 },
    ...stores.map((machine): UserAction => ({ type: "pause", machine })),
    put(0),
  ];
  const { page } = await stage.live(runOf(QUIET, deeds, 70_000_000));
  await told(page, "outcome unknown");
  assert.match(String(await page.textContent(".told")), /store [123] \(id \d+\)/);
  assert.match(String(await page.textContent(".nodes")), /was r\d+ leader, t/);
  await page.getByLabel("End every fault (h)").click();
  await page.locator("#play").click();
  await until(
    page,
    `/^.\\d+ µs/.test(document.querySelector("${server("store 2")} .clock").textContent)`,
  );

  await page.getByLabel("Share or load a recording").first().click();
  const deed = { type: "pause", machine: "store 9" } as const;
  const actions = [{ atUs: 0, after: 0, deed }];
  await page.getByLabel("The recording as JSON").fill(writePlay({ cluster: QUIET, actions }));
  await page.getByLabel("Replay this JSON").click();
  await has(page, "dialog[open]", '"store 9" is none of store 1');

  const cluster = { ...FIRST_PLAN, stores: 7, members: 5, clients: 5 };
  await page.getByLabel("The recording as JSON").fill(writePlay({ cluster, actions: [] }));
  await page.getByLabel("Replay this JSON").click();
  await has(page, "h1", "7 stores");
  await page.locator("#play").click();
  const [head, row] = [page.locator(".links tr").first(), page.locator(".links tr").last()];
  assert.match(String(await head.textContent()), "store 7pd 1");
  assert.ok((await row.boundingBox())!.height < 30, "a row has one line");
  assert.ok((await row.boundingBox())!.width < 410, "all columns fit");
});

test.run();
