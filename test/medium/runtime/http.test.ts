/** The HTTP pages of a node, asked byte by byte: clients do not send what is wrong. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import * as assert from "uvu/assert";
import { createHttpServer, type Routes, text } from "../../../runtime/http/server.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/http");

interface Served {
  readonly port: number;
  readonly stop: () => void;
}

async function serve(routes: Routes): Promise<Served> {
  const http = createHttpServer(routes);
  const server = createServer((socket) => http.accept(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const stop = (): void => {
    http.close();
    server.close();
  };
  return { port, stop };
}

/** The first line of what a server with one page, `/page`, answers to each of these lines. */
async function answers(requests: readonly string[]): Promise<readonly string[]> {
  const broken = (): never => {
    throw new Error("out of order");
  };
  const { port, stop } = await serve(
    new Map([
      ["/page", () => text("here")],
      ["/broken", broken],
    ]),
  );
  const ask = (request: string): Promise<string> =>
    new Promise((resolve) => {
      const socket = connect(port, "127.0.0.1");
      socket.once("data", (answer: Buffer) => {
        resolve(answer.toString().split("\r\n")[0] ?? "");
        socket.destroy();
      });
      socket.write(`${request} HTTP/1.1\r\nHost: a\r\n\r\n`);
    });
  const said = await Promise.all(requests.map(ask));
  stop();
  return said;
}

test("no request ends the server, whatever its target", async () => {
  const requests = ["GET /page", "GET //", "GET http://[", "GET /none", "PUT /page", "GET /broken"];
  assert.equal(await answers(requests), [
    "HTTP/1.1 200 OK",
    "HTTP/1.1 400 Bad Request",
    "HTTP/1.1 400 Bad Request",
    "HTTP/1.1 404 Not Found",
    "HTTP/1.1 405 Method Not Allowed",
    "HTTP/1.1 500 Internal Server Error",
  ]);
});

test("a connection that its client keeps open ends with the server", async () => {
  const { port, stop } = await serve(new Map([["/page", () => text("here")]]));
  const socket = connect(port, "127.0.0.1");
  socket.write("GET /page HTTP/1.1\r\nHost: a\r\n\r\n");
  await once(socket, "data");
  const closed = once(socket, "close", { signal: AbortSignal.timeout(2000) });
  stop();
  await closed;
});

test.run();
