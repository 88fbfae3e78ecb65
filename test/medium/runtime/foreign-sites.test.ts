import { once } from "node:events";
import { get, type IncomingHttpHeaders, type IncomingMessage } from "node:http";
import * as assert from "uvu/assert";
import { foreignSiteProblem } from "../../../runtime/http/foreign-sites.ts";
import { createHttpServer, text } from "../../../runtime/http/server.ts";
import { listen } from "../../../runtime/network/demux.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/http: foreign sites");

const BROWSER = { "user-agent": "Mozilla/5.0", "accept-language": "en", host: "127.0.0.1:2379" };

function verdict(headers: IncomingHttpHeaders, socket: object = {}): string {
  const arrival = { headers, socket: { localAddress: "127.0.0.1", ...socket } };
  const problem = foreignSiteProblem(arrival, ["pd1"]) ?? "served";
  return /another site|foreign host|served/.exec(problem)![0];
}

test("a browser's request from another site is refused, on any address and with TLS", () => {
  for (const socket of [{}, { localAddress: "10.0.0.1" }, { encrypted: true }]) {
    for (const headers of [
      { "sec-fetch-site": "cross-site" },
      { "sec-fetch-site": "same-site" },
      { origin: "http://site.invalid" },
      { origin: "http://127.0.0.1:8080" },
      { origin: "null" },
    ])
      assert.is(verdict({ ...BROWSER, ...headers }, socket), "another site");
  }
});

test("a link from another site opens a page, but no API, form or frame does", () => {
  const opens = (method: string, url: string, more: IncomingHttpHeaders = {}): boolean => {
    const link = { "sec-fetch-site": "cross-site", "sec-fetch-dest": "document" };
    const [headers, socket] = [{ ...BROWSER, ...link, ...more }, { localAddress: "127.0.0.1" }];
    return foreignSiteProblem({ method, url, headers, socket }) === undefined;
  };
  for (const url of ["/dashboard", "/dashboard/?from=wiki", "/", "/metrics"]) {
    assert.ok(opens("GET", url), url);
    assert.not(opens("POST", url) || opens("GET", url, { host: "site.invalid" }), url);
    for (const kind of ["iframe", "empty", "script"])
      assert.not(opens("GET", url, { "sec-fetch-dest": kind }), `${url} ${kind}`);
  }
  for (const url of ["/dashboard/api/regions", "/pd/api/v1/config", "/dashboard/../config"])
    assert.not(opens("GET", url), url);
});

test("on loopback, a browser's request for a foreign host name is refused", () => {
  for (const localAddress of ["127.0.0.1", "::1", "::ffff:127.0.0.1"]) {
    for (const host of ["site.invalid:2379", "localhost.site.invalid", "127.0.0.1.invalid"]) {
      assert.is(verdict({ ...BROWSER, host }, { localAddress }), "foreign host");
      const disguised = { host, "user-agent": "curl/8", "accept-language": "" };
      assert.is(verdict(disguised, { localAddress }), "foreign host");
    }
  }
});

test("the dashboard, tunnels, proxies and other programs are served", () => {
  for (const headers of [
    { ...BROWSER, "sec-fetch-site": "none" },
    { ...BROWSER, origin: "http://127.0.0.1:2379" },
    ...["localhost:9000", "[::1]:9000", "PD1:2379"].map((host) => ({ ...BROWSER, host })),
    { ...BROWSER, origin: "https://proxy.invalid", "sec-fetch-site": "same-origin" },
    { host: "node1:2379", "user-agent": "Prometheus/3.5.0" },
    { host: "node1:2379", "user-agent": "node", "accept-language": "*", "sec-fetch-mode": "cors" },
    {},
  ])
    assert.is(verdict(headers), "served", JSON.stringify(headers));
  for (const socket of [{ localAddress: "10.0.0.1" }, { encrypted: true }])
    assert.is(verdict({ ...BROWSER, host: "pd.invalid" }, socket), "served");
});

test("a refused request does not reach its route", async () => {
  let calls = 0;
  const http = createHttpServer(new Map([["/", () => text(`${++calls}`)]]));
  const address = { host: "127.0.0.1", port: 0 };
  const listening = await listen(address, { http1: (socket) => http.accept(socket) });
  assert.ok(listening.ok);
  const statusOf = async (headers: Record<string, string>): Promise<number | undefined> => {
    const request = get({ ...listening.listener.address, headers });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return response.resume().statusCode;
  };
  const statuses = [await statusOf({ origin: "http://site.invalid" }), await statusOf({})];
  listening.listener.stop();
  http.close();
  assert.equal([statuses, calls], [[403, 200], 1]);
});

test.run();
