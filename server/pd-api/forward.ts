/** Followers forward HTTP requests to the leader, as PD's do. A request is forwarded only once. */
import { setTimeout as sleep } from "node:timers/promises";
import * as engine from "../../engine/placement/index.ts";
import { sendHttp } from "../../runtime/http/client.ts";
import { json, JSON_TYPE } from "../../runtime/http/server.ts";
import type { Answer, HttpRequest, Page } from "../../runtime/http/server.ts";
import { clientTls } from "../../runtime/network/tls.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import type { ApiContext } from "./context.ts";
import { CALLERS_HEADER, withCaller } from "../service/callers-header.ts";

export const CALLER = "x-caller-id";
const FORWARDED = "pd-redirector";
const ALLOW_FOLLOWER = "pd-allow-follower-handle";
/** Long enough for an election. */
const LEADER_WAIT_MS = 3000;
/** Longer than the slowest command, a split at many keys. */
const IDLE_MS = 70_000;
/** The reply is passed on as it arrives. The longest is the listing of all regions. */
const MAX_REPLY_BYTES = 4 * 2 ** 30;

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

async function forward(url: string, request: HttpRequest, tls: NodeTls | undefined): Promise<Page> {
  const { method, target: path, body } = request;
  const headers = {
    ...withCaller(request.headers[CALLERS_HEADER], request.client?.name),
    [FORWARDED]: "true",
    [CALLER]: request.headers[CALLER] ?? "",
    "content-length": Buffer.byteLength(body),
  };
  const limits = { idleMs: IDLE_MS, maxBytes: MAX_REPLY_BYTES };
  try {
    const call = { method, path, headers, body, tls: tls && clientTls(tls), ...limits };
    const reply = await sendHttp(url, call);
    const { "content-type": type = JSON_TYPE, warning } = reply.headers;
    const page = { status: reply.status, type, body: "", chunks: reply.body };
    return warning === undefined ? page : { ...page, headers: { warning } };
  } catch (error) {
    return json(`cannot forward to the PD leader at ${url}: ${(error as Error).message}`, 503);
  }
}
