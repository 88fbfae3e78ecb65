import * as assert from "uvu/assert";
import { LeaderClient } from "../../../client/core/pd/leader-client.ts";
import {
  GetMembersResponse,
  Member,
  ResponseHeader,
  TsoRequest,
  TsoResponse,
} from "../../../engine/protocol/gen/pdpb.ts";
import type { PdReply } from "../../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";

const test = suite("a store whose call to PD gets no answer");

const ENDPOINTS = ["a:1", "b:1", "c:1"];

/**
 * Member a leads at first, and takes `slowMs` for a timestamp. `named` is the leader that another
 * member names. Returns when the store has had its timestamp, and whom it has asked for one.
 */
function timestampOf(slowMs: number, named: (by: string, nowMs: number) => string): unknown[] {
  const due: [atMs: number, run: () => void][] = [];
  const [answers, asked]: [number[], string[]] = [[], []];
  let nowMs = 0;
  const after = (ms: number, run: () => void): void => void due.push([nowMs + ms, run]);
  const memberAt = (endpoint: string): Member =>
    Member.make({ name: endpoint, clientUrls: [`http://${endpoint}`] });
  const client = new LeaderClient(
    {
      nowMs: () => nowMs,
      after,
      log() {},
      call(endpoint, { method }, timeoutMs, done) {
        const header = ResponseHeader.make({ clusterId: 7n });
        const members = {
          header,
          members: ENDPOINTS.map(memberAt),
          leader: memberAt(named(endpoint, nowMs)),
        };
        const reply: PdReply =
          method === "Tso"
            ? { method, response: TsoResponse.make({ header }) }
            : { method: "GetMembers", response: GetMembersResponse.make(members) };
        if (method === "Tso") asked.push(endpoint);
        const ms = method === "Tso" && endpoint === "a:1" ? slowMs : 0;
        if (ms <= timeoutMs) after(ms, () => done({ ok: true, reply }));
        else
          after(timeoutMs, () =>
            done({ ok: false, reason: "lost", code: UNAVAILABLE, message: "" }),
          );
      },
    },
    ENDPOINTS,
  );
  client.call({ method: "Tso", request: TsoRequest.make({ count: 1 }) }, () => answers.push(nowMs));
  while (due.length > 0) {
    const [atMs, run] = due.sort(([a], [b]) => a - b).shift()!;
    nowMs = atMs;
    run();
  }
  return [answers, asked];
}

test("it turns to a new leader soon after the election, and is answered once", () => {
  for (const slowMs of [2000, Infinity]) {
    const outcome = timestampOf(slowMs, (_, nowMs) => (nowMs < 1300 ? "a:1" : "b:1"));
    assert.equal(outcome, [[1500], ["a:1", "b:1"]]);
  }
});

test("it stays with a slow leader, even if a follower names another", () => {
  const outcome = timestampOf(2000, (by, nowMs) => (by === "c:1" && nowMs > 0 ? "b:1" : "a:1"));
  assert.equal(outcome, [[2000], ["a:1"]]);
});

test.run();
