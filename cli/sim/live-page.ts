/** The live page: as a file, and served at a loopback address. */
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { SCENARIOS } from "../../scenarios/index.ts";
import type { Host } from "../../sim/frontends/commands.ts";
import { http } from "../../runtime/builtins.ts";
import { foreignSiteProblem } from "../../runtime/http/foreign-sites.ts";
import { problemOf } from "../../runtime/problem.ts";
import { bundled, pageOf } from "../../proptest/pages/page.ts";

/** Loopback only. */
const ADDRESS = "127.0.0.1";

/** The page: the engine and the simulator are in it, for a worker that it starts. */
const livePage = (): string =>
  pageOf({
    title: "Rutile, live",
    style: bundled("live.css"),
    script: bundled("live.js"),
    hint: "This page runs a simulated cluster and needs JavaScript.",
    held: [
      { id: "address", text: "" },
      { id: "worker", text: bundled("live-worker.js") },
      {
        id: "scenarios",
        text: JSON.stringify(SCENARIOS.flatMap(({ name, part }) => (part ? [] : [name]))),
      },
    ],
    policy: ["worker-src blob:"],
    runsEngine: true,
  });

export const writeWeb: Host["writeWeb"] = (path) => {
  try {
    const page = livePage();
    writeFileSync(path, page);
    return { ok: true, bytes: Buffer.byteLength(page) };
  } catch (error) {
    return { ok: false, problem: problemOf(error) };
  }
};

/** Serves the page until the process is told to stop. Port 0 is any that is free. */
export const serveWeb: Host["serveWeb"] = (port, onReady) =>
  new Promise((resolve) => {
    const page = Buffer.from(livePage());
    const server = http().createServer((request, response) => {
      const isKnown = request.url === "/" || request.url === "/index.html";
      const isRead = request.method === "GET" || request.method === "HEAD";
      // Browsers ask for an icon by themselves; there is none.
      const isIcon = request.url === "/favicon.ico";
      const problem = foreignSiteProblem(request);
      const found = !isRead ? 405 : isKnown ? 200 : isIcon ? 204 : 404;
      const status = problem === undefined ? found : 403;
      const text = status === 204 ? "" : `${problem ?? status}\n`;
      const body = status === 200 ? page : Buffer.from(text);
      response.writeHead(status, {
        "content-type": status === 200 ? "text/html; charset=utf-8" : "text/plain",
        "content-length": body.length,
        "cache-control": "no-store",
        "x-content-type-options": "nosniff",
      });
      response.end(request.method === "HEAD" ? undefined : body);
    });
    server.once("error", (error) => resolve(problemOf(error)));
    server.listen(port, ADDRESS, () => {
      onReady(`http://${ADDRESS}:${(server.address() as AddressInfo).port}/`);
    });
    const stop = (): void => {
      server.close(() => resolve(undefined));
      server.closeAllConnections();
    };
    process.once("SIGINT", stop);
    process.once("SIGTERM", stop);
  });
