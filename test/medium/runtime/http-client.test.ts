import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import * as assert from "uvu/assert";
import { fetchText } from "../../../runtime/http/client.ts";
import { pageAt } from "../../../server/peers/member-directory.ts";
import { suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";

const test = suite("runtime/http client");

const CALL = { path: "/", tls: undefined, maxBytes: 1000 };

async function withServer(
  listener: RequestListener,
  body: (origin: string) => Promise<void>,
): Promise<void> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    await body(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    server.close().closeAllConnections();
  }
}

const failureOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "none",
    (error: Error) => error.message,
  );

test("a request keeps its method, path and body, and any status is a reply", () =>
  withServer(
    (request, response) =>
      void text(request).then((body) =>
        response.writeHead(418).end(`${request.method} ${request.url} ${body}`),
      ),
    async (origin) => {
      const call = { ...CALL, method: "POST", path: "/a/../b?c", body: "é", timeoutMs: 60_000 };
      assert.equal(await fetchText(origin, call), { status: 418, text: "POST /a/../b?c é" });
    },
  ));

test("a request with TLS keeps its path", async () => {
  const files = await makeCertificates();
  const [cert, key] = [readFileSync(files.cert), readFileSync(files.key)];
  files.remove();
  const server = https.createServer({ cert, key }, ({ url }, response) => void response.end(url));
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const call = { ...CALL, path: "/a/../b?c", tls: { ca: cert }, timeoutMs: 60_000 };
    assert.is((await fetchText(origin, call)).text, call.path);
  } finally {
    server.close().closeAllConnections();
  }
});

test("a reply may reach its bound, and fails one byte beyond it", () =>
  withServer(
    (request, response) => void response.end("x".repeat(Number(request.url!.slice(1)))),
    async (origin) => {
      const get = (bytes: number) =>
        fetchText(origin, { ...CALL, path: `/${bytes}`, idleMs: 60_000 });
      assert.is((await get(1000)).text.length, 1000);
      assert.is(await failureOf(get(1001)), "the reply exceeds 1000 bytes");
      const page = pageAt(origin, `/${2 << 20}`, undefined, 60_000);
      assert.is(await failureOf(page), "the reply exceeds 1048576 bytes");
    },
  ));

test("both kinds of timeout end a request, before and after its reply has begun", () =>
  withServer(
    (request, response) => {
      if (request.url === "/begun") response.write("x");
    },
    async (origin) => {
      for (const path of ["/", "/begun"]) {
        for (const limit of [{ timeoutMs: 50 }, { idleMs: 50 }]) {
          const failure = await failureOf(fetchText(origin, { ...CALL, path, ...limit }));
          assert.is(failure, "no reply in 50 ms");
        }
      }
    },
  ));

test.run();
