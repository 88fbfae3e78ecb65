/** The dashboard in Chromium, served over TLS by a follower. The tests share one page. */
import { once } from "node:events";
import { connect } from "node:tls";
import { chromium } from "playwright-core";
import type { Page } from "playwright-core";
import * as assert from "uvu/assert";
import { chromiumPath } from "../../rig/web/browser.ts";
import { Model } from "../../rig/placement/model.ts";
import type { Members } from "../../../engine/placement/admin/dashboard-types.ts";
import { connectionOf } from "../../../cli/common/connection.ts";
import { pdRequest } from "../../../cli/common/pd-http.ts";
import { connectRaw, connectTxn } from "../../../client/index.ts";
import { HeatHistory } from "../../../server/dashboard/heat-history.ts";
import { overviewOf } from "../../../server/dashboard/overview.ts";
import { afterRun, skip, suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";
import { MARKUP, planOf, splitWhenHealthy, tlsFlagsOf } from "../../rig/cluster/ctl-cluster.ts";

const test = suite("the dashboard in Chromium");

const certificates = await makeCertificates();
const tls = tlsFlagsOf(certificates);
const cluster = await startSmallCluster({ ...planOf(certificates), members: 3 });
const connection = connectionOf({ pd: cluster.pd, timeout: 60_000, ...tls });
afterRun(async () => {
  await cluster.stop();
  certificates.remove();
});
const errors: string[] = [];
let opened: Promise<Page> | undefined;

async function launch(): Promise<Page> {
  const executablePath = chromiumPath() ?? skip("Chromium is not installed");
  const browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });
  afterRun(() => browser.close());
  await splitWhenHealthy(connection, [MARKUP, "a", "b".repeat(500)]);
  const { members } = await pdRequest<Members>(connection, "/dashboard/api/members");
  const origin = members.find(({ leader }) => !leader)!.url;
  const clientCertificates = [{ origin, certPath: tls.cert, keyPath: tls.key }];
  const page = await browser.newPage({ clientCertificates, ignoreHTTPSErrors: true });
  page.setDefaultTimeout(60_000);
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (line) => /policy/i.test(line.text()) && errors.push(line.text()));
  page.on("request", (request) => request.url().startsWith(origin) || errors.push(request.url()));
  await page.goto(`${origin}/dashboard`);
  return page;
}

const open = (): Promise<Page> => (opened ??= launch());
const shows = (page: Page, selector: string, hasText: string | RegExp): Promise<void> =>
  page.locator(selector, { hasText }).first().waitFor();

test("a TLS client that offers HTTP/2 and HTTP/1.1, as a browser does, gets HTTP/1.1", async () => {
  const [host, port] = cluster.pd.split(":");
  const socket = connect(Number(port), host, {
    ...connection.options.tls,
    ALPNProtocols: ["h2", "http/1.1"],
  });
  await once(socket, "secureConnect");
  socket.end();
  assert.is(socket.alpnProtocol, "http/1.1");
});

test("the heat map finds the written key, and markup in keys and labels stays text", async () => {
  const page = await open();
  await shows(page, "#status", "Healthy");
  await pdRequest(connection, "/pd/api/v1/config", { method: "POST", body: { "max-replicas": 3 } });
  const { client, close } = connectTxn(connection.endpoints, connection.options);
  await eventually("the key is the hottest", async () => {
    await client.transaction((t) => t.put(`${MARKUP}1`, "value"));
    return (await page.innerText(".detail")).includes(`${MARKUP}1`);
  }).finally(close);
  await shows(page, "#status", /Degraded.*4 regions with too few replicas/);
  await shows(page, "#regions", MARKUP);
  await shows(page, "#stores", `zone=${MARKUP}\\x1b`);
  assert.equal([await page.locator("img").count(), errors], [0, []]);
});

test("metrics, zoom and the keyboard work", async () => {
  const page = await open();
  await page.check("[value=size]");
  await shows(page, ".legend", " B");
  const canvas = page.locator("canvas");
  await canvas.dragTo(canvas, {
    sourcePosition: { x: 9, y: 110 },
    targetPosition: { x: 9, y: 190 },
  });
  await eventually("two rows", async () => (await page.locator(".keys > *").count()) === 2);
  await canvas.press("ArrowDown");
  await shows(page, ".detail", /a → b{48}…b{48}region \d+/);
  await page.click("text=All keys");
  await shows(page, ".keys", "start");
});

test("the page fits a narrow screen, and repaints for a dark one", async () => {
  const page = await open();
  await page.setViewportSize({ width: 340, height: 700 });
  const overflowing = `[...document.querySelectorAll("html, .scroll")]
    .filter((one) => one.scrollWidth > one.clientWidth).length`;
  assert.is(await page.evaluate(overflowing), 0);
  await page.check("[value=readBytes]");
  await shows(page, ".message", "No bytes read");
  const red = `((c) => c.getContext("2d").getImageData(c.width - 1, 1, 1, 1).data[0])(
    document.querySelector("canvas"))`;
  assert.ok(Number(await page.evaluate(red)) > 200);
  await page.emulateMedia({ colorScheme: "dark" });
  await eventually("a dark map", async () => Number(await page.evaluate(red)) < 50);
});

test("the policy forbids markup from strings, and the API refuses bad requests", async () => {
  const page = await open();
  assert.equal(errors, []);
  assert.match(
    String(await page.evaluate(`document.body.innerHTML = "<b>"`).catch(String)),
    "TrustedHTML",
  );
  const refusal = (path: string, method: string = "GET"): Promise<string> =>
    pdRequest<string>(connection, `/dashboard/api/${path}`, { method }).catch(String);
  assert.match(await refusal("heat?metric=x"), "metric must be one of");
  assert.match(await refusal("regions?limit=-1"), "limit must be");
  assert.match(await refusal("overview", "POST"), "405");
});

test("a hot range of raw keys is a line within its region, whose borders hold for both kinds", async () => {
  const page = await open();
  await page.check("[value=writes]");
  const { client, close } = connectRaw(connection.endpoints, connection.options);
  const keyOf = (i: number): string => `order/0${i % 5 === 0 ? (i / 5) % 10 : 5}${100 + i}`;
  await eventually("the range is the hottest", async () => {
    await Promise.all(Array.from({ length: 50 }, (_, i) => client.put(keyOf(i), "value")));
    return (await page.innerText(".detail")).includes("order/05 → order/06");
  }).finally(close);
  await shows(page, "#regions", "a (raw: a…)");
});

test("a hot key is named, also after the placement leader has changed", async () => {
  const page = await open();
  await page.check("[value=reads]");
  const { client, close } = connectTxn(connection.endpoints, connection.options);
  const namesHot = (key: string): Promise<unknown> =>
    eventually(`the caption names ${key}`, async () => {
      await Promise.all(Array.from({ length: 10 }, () => client.get(key)));
      return new RegExp(`key\\s+${key}`).test(await page.innerText(".detail"));
    });
  try {
    await namesHot("counter/global");
    const { members } = await pdRequest<Members>(connection, "/dashboard/api/members");
    const next = members.findLast(({ leader }) => !leader)!.name;
    await pdRequest(connection, `/pd/api/v1/leader/transfer/${next}`, { method: "POST" });
    await shows(page, "#members", `${next} leader`);
    await namesHot("counter/other");
  } finally {
    close();
  }
});

test("an empty cluster says what is missing", async () => {
  const page = await open();
  const overview = await overviewOf(new Model().member.context, []);
  const map = await new HeatHistory().heatMap({ metric: "writes", window: "10m" }, "both");
  await page.route(/overview$/, (route) => route.fulfill({ json: overview }));
  await page.route(/heat\?/, (route) => route.fulfill({ json: map }));
  await page.check("[value=writes]");
  await shows(page, "body", /Unavailable.*No history yet.*No store has joined.*No regions yet/);
  await page.unrouteAll();
  await page.check("[value=size]");
  await shows(page, "#status", "Degraded");
});

test("without a leader, and then without the member, the last data is marked stale", async () => {
  const page = await open();
  const serving = cluster.members.find(({ endpoints }) =>
    page.url().startsWith(endpoints["client-url"]!),
  )!;
  await cluster.stopNode(cluster.store);
  await Promise.all(
    cluster.members.filter((one) => one !== serving).map((one) => cluster.stopNode(one)),
  );
  await shows(page, "#status", /No placement leader.*reaches 1 of 3.*data below is from/);
  await shows(page, "main.stale", MARKUP);
  await cluster.stopNode(serving);
  await page.check("[value=reads]");
  await shows(page, "#status", "Connection lost");
  await shows(page, "#updated", "stale for");
});

test.run();
