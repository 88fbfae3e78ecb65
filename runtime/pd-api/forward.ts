/** Followers forward HTTP requests to the leader, as PD's do. A request is forwarded only once. */
import { request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import * as engine from "../../engine/placement/index.ts";
import { json, JSON_TYPE } from "../http/server.ts";
import type { Answer, HttpRequest, Page } from "../http/server.ts";
import { lookup } from "../network/lookup.ts";
import { clientTls } from "../network/tls.ts";
import type { NodeTls } from "../network/tls.ts";
import type { ApiContext } from "./context.ts";
import { CALLERS_HEADER, withCaller } from "../access/forwarded.ts";

export const CALLER = "x-caller-id";
const FORWARDED = "pd-redirector";
const ALLOW_FOLLOWER = "pd-allow-follower-handle";
/** Long enough for an election. */
const LEADER_WAIT_MS = 3000;
/** Longer than the slowest command, a split at many keys. */
const TIMEOUT_MS = 70_000;

export function onLeader(
  { driver, members, tls }: ApiContext,
  answer: Answer,
  isFollowerRead: boolean,
): Answer {
  return async (name, query, request) => {
    const isLocal = isFollowerRead && ALLOW_FOLLOWER in request.headers;
    const deadline = performance.now() + LEADER_WAIT_MS;
    for (;;) {
      const { state } = driver;
      if (isLocal || state.leadership?.ready === true) return answer(name, query, request);
      const leader = engine.leaderOf(state);
      if (leader !== undefined && !engine.isLeader(state)) {
        if (FORWARDED in request.headers) return json(engine.NOT_LEADER, 503);
        const [url] = members.clientUrls(leader.name);
        if (url !== undefined) return forward(url, request, tls);
      }
      if (performance.now() > deadline) {
        const cause = leader === undefined ? "none is elected" : `${leader.name} is not ready`;
        return json(`no PD leader: ${cause}`, 503);
      }
      await sleep(engine.TICK_MS);
    }
  };
}

function forward(url: string, request: HttpRequest, tls: NodeTls | undefined): Promise<Page> {
  const { method, target: path, body } = request;
  const headers = {
    ...withCaller(request.headers[CALLERS_HEADER], request.client?.name),
    [FORWARDED]: "true",
    [CALLER]: request.headers[CALLER] ?? "",
    "content-length": Buffer.byteLength(body),
  };
  const options = { method, path, headers, agent: false, lookup, timeout: TIMEOUT_MS };
  return new Promise((resolve) => {
    const outgoing =
      tls === undefined
        ? requestPlain(url, options)
        : requestSecure(url, { ...options, ...clientTls(tls) });
    outgoing.once("timeout", () => outgoing.destroy(new Error("timed out")));
    outgoing.on("error", ({ message }) => {
      resolve(json(`cannot forward to the PD leader at ${url}: ${message}`, 503));
    });
    outgoing.once("response", (response) => {
      const type = response.headers["content-type"] ?? JSON_TYPE;
      const { warning } = response.headers;
      const page = { status: response.statusCode ?? 502, type, body: "", chunks: response };
      resolve(warning === undefined ? page : { ...page, headers: { warning } });
    });
    outgoing.end(body);
  });
}
