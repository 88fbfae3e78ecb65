/**
 * What the dashboard says in Chromium. Its replies come from a placement core with modelled stores.
 */
import { chromium } from "playwright-core";
import type { Page, Route } from "playwright-core";
import * as assert from "uvu/assert";
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { HeatMetric, MemberRow } from "../../../engine/placement/admin/dashboard-types.ts";
import { HeatHistory, SAMPLE_MS } from "../../../server/dashboard/heat-history.ts";
import { overviewOf } from "../../../server/dashboard/overview.ts";
import { dashboardPage } from "../../../server/dashboard/page.ts";
import { afterRun, skip, suite } from "../../harness.ts";
import { Model } from "../../rig/placement/model.ts";
import { chromiumPath, until } from "../../rig/web/browser.ts";

const test = suite("the dashboard's statements in Chromium");

const model = new Model({ schedulers: [], storeDisconnectedMs: 4000 });
for (let i = 0; i < 3; i++) model.addStore();
model.createRegions(
  300,
  () => 0,
  () => [1, 2, 3],
);
const history = new HeatHistory();
const members: MemberRow[] = ["pd1", "pd2", "pd3"].map((name) => ({
  name,
  url: "",
  leader: name === "pd1",
  reachable: true,
}));
/** The status of the replies whose path matches. */
let refusal: { readonly paths: RegExp; readonly status: number; readonly body: string } | undefined;
let opened: Promise<Page> | undefined;

async function answer(route: Route): Promise<void> {
  const { pathname, searchParams: query } = new URL(route.request().url());
  if (refusal?.paths.test(pathname) === true) return route.fulfill(refusal);
  if (pathname.endsWith("members")) return route.fulfill({ json: { self: "pd2", members } });
  if (pathname.endsWith("overview"))
    return route.fulfill({ json: await overviewOf(model.member.context, members) });
  if (!pathname.endsWith("heat")) {
    const { body, type, headers = {} } = dashboardPage();
    return route.fulfill({ body, contentType: type, headers });
  }
  const bound = (name: string): Key =>
    keyFromBytes(Buffer.from(query.get(name) ?? "", "base64url"));
  const metric = query.get("metric") as HeatMetric;
  const wanted = { metric, window: "10m", from: bound("from"), to: bound("to") } as const;
  return route.fulfill({ json: await history.heatMap(wanted, "raw") });
}

async function launch(): Promise<Page> {
  const executablePath = chromiumPath() ?? skip("Chromium is not installed");
  const browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });
  afterRun(() => browser.close());
  const page = await browser.newPage();
  await page.route("**", answer);
  await page.goto("http://localhost/dashboard");
  return page;
}

/** Refreshes the page, and waits for a text. */
async function shows(selector: string, hasText: string | RegExp): Promise<Page> {
  const page = await (opened ??= launch());
  await page.evaluate(`document.dispatchEvent(new Event("visibilitychange"))`);
  await page.locator(selector, { hasText }).first().waitFor();
  return page;
}

/** Adds a period in which the region of rank `hot` has all writes. */
function record(
  period: number,
  borders: readonly Key[],
  hot: number,
  keys: readonly string[] = [],
  otherKeys: number = 0,
): void {
  const starts = [Key(""), ...borders];
  const ranges = starts.map((start, i) => ({ start, load: [0, 0, i === hot ? 100 : 0, 0, 1] }));
  const writes = keys.map((key) => ({ key: Key(key), bytes: 1, otherKeys }));
  const times = { startMs: period * SAMPLE_MS, endMs: (period + 1) * SAMPLE_MS };
  // A split gives the old region's id to another range.
  const ids = starts.map((_, i) => 10 * period + i);
  history.add({ ...times, ranges, keys: { reads: [], writes } }, { starts, ids });
}

test("stores that have not reported are not up, and their data has no size yet", async () => {
  await shows("#status p", "It is not known whether the data in 300 of 300 regions is served.");
  await shows(".totals", /Stores up0of 3.*Dataunknown/);
  await shows("#stores", "Unknown");
  for (const region of model.regions) region.size = 2 ** -20;
  model.run(60_000);
  await shows(".totals", "Data0 B");
  for (const region of model.regions) region.size = 1 / 512;
  model.run(60_000);
  await shows("#status p", "All data is served.");
  await shows("#survival", "survives the loss of any node: yes");
  await shows(".totals", /Stores up3of 3.*Data600 KiB/);
  await shows("#balance", "600 KiB");
});

test("a refresh keeps the selection of text", async () => {
  const page = await shows("#stores", "store2:20002");
  await page.locator("#stores code").nth(1).selectText();
  const before = await page.textContent("#stores");
  model.run(700);
  await shows("#stores", "store2:20002");
  await until(page, `document.querySelector("#stores").textContent !== ${JSON.stringify(before)}`);
  assert.is(await page.evaluate("String(getSelection())"), "store2:20002");
});

test("the banner says first whether the data is served, and what one more loss would do", async () => {
  model.stores[2]!.alive = false;
  model.run(4500);
  await shows("#status", "DegradedAll data is served.store 3");
  await shows("#regions", "store 3: down");
  members[2] = { ...members[2]!, reachable: false, problem: "is unreachable" };
  await shows(
    "#survival",
    "any node: no (store 1 holds 1 of 3 voters of 300 regions, and 1 more has",
  );
  await shows("#survival", "member pd1 holds 1 of 3 voters of the placement driver, and 1 more");
  model.stores[1]!.alive = false;
  model.run(4500);
  await shows("#status", "UnavailableNo data is served.");
});

test("the hot range of raw keys is named rightly, and a zoom outlasts a split and a reload", async () => {
  const [two, five] = [encodeMemcomparable(Key("order/02")), encodeMemcomparable(Key("order/05"))];
  record(0, [two, five], 1);
  await shows(".detail", String.raw`order/02\xff… → order/05\xff…`);
  const keys = Array.from(
    { length: 100 },
    (_, i) => `order/0${i < 20 ? 3 + (i % 2) : 5}000`,
  ).sort();
  record(1, [two, five], 1, keys);
  const page = await shows(".detail", "80/skey order/05000");
  await page.check("[value=size]");
  await shows(".legend", " B");
  const canvas = page.locator("canvas");
  const { height } = (await canvas.boundingBox())!;
  await canvas.dragTo(canvas, {
    sourcePosition: { x: 9, y: height / 2 },
    targetPosition: { x: 9, y: height - 9 },
  });
  record(2, [two, Key("order/04"), five], 1);
  await page.reload();
  await shows(".keys", /^order\/02\\xff…order\/04order\/05\\xff…$/);
  assert.ok(await page.isChecked("[value=size]"));
  await page.click("text=All keys");
  await shows(".keys", "start");
});

test("a long key is shortened between characters", async () => {
  const texts = ["tag/🔥🔥🔥🔥🔥🔥🔥🔥🔥🔥🔥/posts/000123/comments/0001", `x${"鍵".repeat(40)}x`];
  record(
    3,
    texts.map((text) => keyFromBytes(Buffer.from(text))),
    1,
  );
  const page = await shows(".keys", /tag\/(🔥)+….*0001x鍵+…鍵+x/u);
  assert.match(
    String(await page.locator(".keys code").last().getAttribute("title")),
    /^x鍵+…鍵+x$/,
  );
});

test("Enter zooms in until one row is left", async () => {
  const borders = Array.from({ length: 30 }, (_, i) => Key(`zoom/${10 + i}`));
  record(4, borders, 17);
  const page = await shows(".keys", "zoom/");
  await page.check("[value=writes]");
  await shows(".detail", "zoom/26 → zoom/27");
  for (const rows of [9, 5, 3, 1]) {
    await page.locator("canvas").press("Enter");
    await until(page, `document.querySelector(".keys").children.length === ${rows}`);
  }
  await shows(".keys", /^zoom\/26$/);
  await page.click("text=All keys");
});

test("a key of batches gets all its requests and a label, and cut keys are no key", async () => {
  const others = Array.from({ length: 95 }, (_, i) => `item/${100 + i}`);
  for (let period = 200; period < 202; period++)
    record(period, [], 0, [...others, ...Array<string>(5).fill("item/137x")].sort(), 9);
  await shows(".detail", "50/skey item/137x");
  await shows(".keys code", /^item\/137x$/);
  record(400, [], 0, Array<string>(50).fill("p".repeat(144)), 9);
  await shows(".detail", /100\/skeys that begin with p+…p+…region/);
});

test("the keyboard's selection is marked and outlasts a zoom, and a pasted address opens", async () => {
  const borders = Array.from({ length: 30 }, (_, i) => Key(`zoom/${10 + i}`));
  for (const period of [600, 601]) record(period, borders, 17);
  const page = await shows(".detail", "zoom/26 → zoom/27");
  await page.mouse.move(0, 0);
  for (const key of ["ArrowLeft", "ArrowDown"]) await page.locator("canvas").press(key);
  const [selected, mark] = [
    await page.textContent(".detail"),
    await page.locator(".period").boundingBox(),
  ];
  const plot = (await page.locator("canvas").boundingBox())!;
  assert.ok(Math.abs(mark!.x - (plot.x + (plot.width * 10) / 12)) < 2, "the last period but one");
  await page.locator("canvas").press("Enter");
  await until(page, `document.querySelector(".keys").children.length === 9`);
  assert.is(await page.textContent(".detail"), selected);
  const zoomed = page.url();
  await page.click("text=All keys");
  await page.check("[value=size]");
  await shows(".keys", "start");
  await page.goto(zoomed);
  await shows(".keys", /^zoom\/23/);
  assert.ok(await page.isChecked("[value=writes]"));
});

test("without an answer, the old map does not pass for that of another metric", async () => {
  refusal = { paths: /api/, status: 503, body: "none is elected" };
  const page = await shows("#updated", "stale");
  await shows(".legend", "100/s");
  await page.check("[value=reads]");
  await shows(".message", "This map cannot be loaded now.");
  assert.is(await page.textContent(".caption"), "");
});

test("a failure names its cause", async () => {
  refusal = { paths: /api/, status: 403, body: "no permission" };
  await shows("#status", /Access denied.*status 403: no permission/);
  refusal = { paths: /api/, status: 500, body: "a defect" };
  await shows("#status", /Not updating.*status 500: a defect/);
  refusal = { paths: /overview/, status: 503, body: "none is elected" };
  await shows("#status", /Waiting for the placement leader.*none is elected; pd2 reaches 2 of 3/);
  members[0] = { ...members[0]!, reachable: false };
  await shows("#status", /No placement leader.*reaches 1 of 3 members; a leader needs a majority/);
});

test.run();
