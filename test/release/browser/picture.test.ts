import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { longTimeline, smallTimeline } from "../../rig/web/timelines.ts";
import { busiestFrame } from "../../rig/web/strokes.ts";
import { inSight, settled, until } from "../../rig/web/browser.ts";
import { playedIn } from "../../rig/web/played.ts";

const test = suite("the picture in Chromium");

const played = playedIn(test);

played("a picture loads without complaint, asks nothing of anybody, and draws", async (stage) => {
  const { page, complaints, requests } = await stage.open(smallTimeline());
  assert.is(await inSight(page), 8);
  const colours = await page.evaluate(`(() => {
      const canvas = document.querySelector("canvas");
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      const all = new Set();
      for (let i = 0; i < data.length; i += 4) {
        all.add((data[i] << 16) | (data[i + 1] << 8) | data[i + 2]);
      }
      return all.size;
    })()`);
  assert.ok(Number(colours) > 20, `${String(colours)} colours`);
  await settled(page);
  assert.equal(complaints, []);
  assert.is(requests.length, 1);
});

played("the story is told as soon as the page is there", async (stage) => {
  const { page } = await stage.open(smallTimeline());
  assert.ok((await page.locator("#story li").count()) > 0);
});

played("clients that did nothing have no lane, and keys pass them over", async (stage) => {
  const timeline = smallTimeline();
  const idle = [1, 2].map((i) => ({ name: `idle ${i}`, kind: "client" as const }));
  const { page } = await stage.open({ ...timeline, nodes: [...timeline.nodes, ...idle] });
  assert.ok((await page.locator("aside").textContent())?.includes("2 clients that did nothing"));
  assert.is(await page.locator("#node option").count(), 5);
  await page.keyboard.press("ArrowUp");
  assert.ok((await page.locator("#details").textContent())?.includes("client1 at"));
});

played("what a client asks for at once is one operation", async (stage) => {
  const timeline = smallTimeline();
  const operations = {
    beginUs: [500_000, 500_000],
    lastsUs: [300_000, 300_000],
    client: [3, 3],
    text: [5, 4],
    end: [0, 0],
  };
  const { page } = await stage.open({ ...timeline, operations });
  await page.keyboard.press("/");
  await page.keyboard.type("put value");
  await until(page, "document.querySelector('#story').children.length === 1");
  const found = await page.locator("#story").textContent();
  assert.ok(found?.includes("put value 1 at k, RawPut"), found ?? "");
});

played("a long story is in sight where the picture is", async (stage) => {
  const timeline = smallTimeline();
  const lines = Array.from({ length: 100 }, (_, i) => ({
    timeUs: i * 20_000,
    topic: "leader" as const,
    text: `line ${i}`,
  }));
  const { page } = await stage.open({ ...timeline, lines });
  const top = "document.querySelector('#story').scrollTop";
  assert.is(await page.evaluate(top), 0);
  await page.keyboard.press("v");
  await until(page, `${top} > 300`);
});

played("what runs say is text, never markup", async (stage) => {
  const { page } = await stage.open(smallTimeline());
  assert.ok((await page.locator("aside").textContent())?.includes("<b>wrong</b>"));
  assert.is(await page.locator("aside b").count(), 0);
});

played("keys move, zoom, go to faults, to the violation and to lanes", async (stage) => {
  const { page, complaints } = await stage.open(smallTimeline());
  const details = page.locator("#details");
  await page.keyboard.press("n");
  assert.ok((await details.textContent())?.includes("clock_step"));
  await page.keyboard.press("n");
  assert.ok((await details.textContent())?.includes("pd 1 stands still"));
  await page.keyboard.press("p");
  assert.ok((await details.textContent())?.includes("clock_step"));
  await page.keyboard.press("0");
  assert.is(await inSight(page), 8);
  for (let i = 0; i < 6; i++) await page.keyboard.press("+");
  assert.ok((await inSight(page)) < 8);
  await page.keyboard.press("v");
  assert.ok((await details.textContent())?.includes("store 1 at 1.500000 s"));
  await page.keyboard.press("ArrowDown");
  const text = await details.textContent();
  assert.ok(text?.includes("store 2 at 1.500000 s") && text.includes("leader, lease"), text ?? "");
  await page.keyboard.press("Escape");
  assert.ok((await details.textContent())?.includes("Click anything"));
  await page.keyboard.press("?");
  assert.is(await page.locator("dialog[open]").count(), 1);
  await page.keyboard.press("Escape");
  assert.is(await page.locator("dialog[open]").count(), 0);
  assert.equal(complaints, []);
});

played("a search lists what it finds and goes from one to the next", async (stage) => {
  const { page } = await stage.open(smallTimeline());
  await page.keyboard.press("/");
  await page.keyboard.type("append_resp");
  await until(page, "document.querySelector('#story').children.length === 1");
  await page.keyboard.press("Enter");
  assert.ok((await page.locator("#details").textContent())?.includes("append_response"));
  await until(page, "location.hash.includes('search=append_resp')");
});

played("filters by type, group, node and past show only what they say", async (stage) => {
  const { page } = await stage.open(smallTimeline());
  await page.getByText("Messages shown").click();
  await page.locator("[data-type='append_request']").uncheck();
  assert.is(await inSight(page), 2);
  await page.locator("[data-type='append_request']").check();
  await page.locator("#node").selectOption("3");
  assert.is(await inSight(page), 1);
  await page.locator("#node").selectOption("-2");
  await page.locator("#group").selectOption("1");
  assert.is(await inSight(page), 8);
  await page.getByLabel("only the violation's causal past").check();
  // All but the lost one: the late one arrives at 1.0 s, and copies count one by one.
  assert.is(await inSight(page), 7);
});

played("a click on a message tells its fate; on a lane, the state of its node", async (stage) => {
  const { page } = await stage.open(smallTimeline(), "#t=250000-350000");
  const box = await page.locator("canvas").boundingBox();
  assert.ok(box);
  if (box === null) return;
  // Sent in the middle of the window by store 2; the line of a lane is half way down.
  const middle = 92 + (box.width - 92) / 2;
  const lane = await page.evaluate<number>("document.querySelector('#stage').clientHeight");
  const stretch = Math.min(2.2, (lane - 94) / (3 * 74 + 46));
  const y = 54 + 1.5 * 74 * stretch;
  await page.mouse.click(box.x + middle + 1, box.y + y - 3);
  const text = await page.locator("#details").textContent();
  assert.ok(text?.includes("dropped") && text.includes("store 2"), text ?? "");
  await page.mouse.click(box.x + middle + 200, box.y + y + 12);
  const state = await page.locator("#details").textContent();
  assert.ok(state?.includes("leader, lease") && state.includes("42"), state ?? "");
});

played("who chooses a line of the story by key goes on from there", async (stage) => {
  const timeline = smallTimeline();
  const lines = Array.from({ length: 30 }, (_, i) => ({
    timeUs: i * 60_000,
    topic: "leader" as const,
    text: `line ${i}`,
  }));
  const { page } = await stage.open({ ...timeline, lines });
  const focused = "document.activeElement.textContent";
  await page.locator("#story button").nth(12).focus();
  await page.keyboard.press("Enter");
  await until(page, "document.querySelector('#story [aria-current=true]') !== null");
  assert.match(String(await page.evaluate(focused)), "line 12");
  await page.keyboard.press("Tab");
  assert.match(String(await page.evaluate(focused)), "line 13");
});

played("another address in the same page is taken as a whole", async (stage) => {
  const { page } = await stage.open(smallTimeline());
  const loaded = page.waitForEvent("load");
  await page.evaluate(`location.hash = "t=0-2100000&search=append_resp&node=1"`);
  await loaded;
  await until(page, `document.querySelector("#search")?.value === "append_resp"`);
  await until(page, "document.querySelector('#story').children.length === 1");
  assert.is(await page.locator("#node").inputValue(), "1");
});

played("kinds of messages are told apart without colour", async (stage) => {
  const { page } = await stage.open(smallTimeline());
  const signs = await page
    .locator(".legend path")
    .evaluateAll((paths) =>
      paths.map((path: { getAttribute(name: string): string | null }) => path.getAttribute("d")),
    );
  assert.is(new Set(signs).size, signs.length);
});

played("a finger moves the picture, and two zoom it", async (stage) => {
  const { page } = await stage.open(smallTimeline(), "#t=500000-900000");
  const fingers = await page.context().newCDPSession(page);
  await fingers.send("Emulation.setTouchEmulationEnabled", { enabled: true, maxTouchPoints: 2 });
  const touch = (
    type: "touchStart" | "touchMove" | "touchEnd",
    ...xs: number[]
  ): Promise<unknown> =>
    fingers.send("Input.dispatchTouchEvent", {
      type,
      touchPoints: xs.map((x, id) => ({ x, y: 300, id })),
    });
  const window = async (): Promise<number[]> => {
    await page.waitForTimeout(300);
    const hash = String(await page.evaluate("location.hash"));
    return (/t=(-?\d+)-(\d+)/.exec(hash) ?? []).slice(1).map(Number);
  };
  await touch("touchStart", 700);
  for (let i = 1; i <= 10; i++) await touch("touchMove", 700 - i * 20);
  await touch("touchEnd");
  const [beginUs = 0, endUs = 0] = await window();
  // 200 of the 848 pixels beside the names.
  assert.ok(Math.abs(beginUs - 594_000) < 3000, `begins at ${beginUs}`);
  assert.ok(Math.abs(endUs - beginUs - 400_000) < 2, `${endUs - beginUs} wide`);
  await touch("touchStart", 500, 600);
  for (let i = 1; i <= 10; i++) await touch("touchMove", 500 - i * 5, 600 + i * 5);
  await touch("touchEnd");
  const [closeUs = 0, farUs = 0] = await window();
  assert.ok(Math.abs(farUs - closeUs - 200_000) < 2000, `${farUs - closeUs} wide`);
  const middle = (from: number, to: number): number => from + (to - from) * ((550 - 92) / 848);
  assert.ok(Math.abs(middle(closeUs, farUs) - middle(beginUs, endUs)) < 2000, "it has run away");
});

played("light and dark follow the system, and the button turns them over", async (stage) => {
  const ground = "getComputedStyle(document.body).backgroundColor";
  const { page } = await stage.open(smallTimeline(), "", "dark");
  assert.is(await page.evaluate(ground), "rgb(18, 20, 23)");
  await page.getByLabel("Light or dark").click();
  assert.is(await page.evaluate(ground), "rgb(255, 255, 255)");
});

played("an address brings back the window and the choice", async (stage) => {
  const { page } = await stage.open(smallTimeline(), "#t=100000-400000&choice=fault-1");
  assert.ok((await page.locator("#details").textContent())?.includes("pd 1 stands still"));
  await page.keyboard.press("ArrowRight");
  await until(page, "location.hash.includes('t=136000-436000')");
});

played("however many messages there are, a frame draws few strokes", async (stage) => {
  const { page } = await stage.open(longTimeline(200_000));
  const most = await busiestFrame(page);
  assert.ok(most > 1000 && most < 20_000, `${most} calls of the canvas`);
});

test.run();
