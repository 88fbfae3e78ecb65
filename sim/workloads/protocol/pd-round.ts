/**
 * A round of requests to the placement driver. Its state is global, so each round begins by reading
 * it.
 */
import { methodOfPath } from "../../../engine/placement/methods.ts";
import type { PlacementCall, PlacementReply } from "../../../engine/placement/types.ts";
import {
  CLUSTER_SERVICE,
  KV_SERVICE,
  LEASE_SERVICE,
  MAINTENANCE_SERVICE,
  WATCH_SERVICE,
} from "../../../engine/protocol/gen/etcdserverpb.ts";
import { KEYSPACE_SERVICE } from "../../../engine/protocol/gen/keyspacepb.ts";
import { META_STORAGE_SERVICE } from "../../../engine/protocol/gen/meta_storagepb.ts";
import { PD_SERVICE, RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { RESOURCE_MANAGER_SERVICE } from "../../../engine/protocol/gen/resource_manager.ts";
import type { MethodRow } from "../../../engine/protocol/service.ts";
import type { Expected } from "../../checkers/protocol/match.ts";
import type { Attempt } from "../../checkers/protocol/search.ts";
import type { Call } from "../../kernel/world.ts";
import { below } from "../../base/random.ts";
import { isUndetermined } from "./connection.ts";
import { hasManyLost, joinAll, Round } from "./round.ts";

export type PdMethod = PlacementCall["method"];
type Requests = { [C in PlacementCall as C["method"]]: C["request"] };
type Responses = { [R in PlacementReply as R["method"]]: R["response"] };

const ROWS: ReadonlyMap<string, MethodRow<unknown, unknown>> = new Map(
  [
    PD_SERVICE,
    KEYSPACE_SERVICE,
    META_STORAGE_SERVICE,
    RESOURCE_MANAGER_SERVICE,
    KV_SERVICE,
    LEASE_SERVICE,
    CLUSTER_SERVICE,
    MAINTENANCE_SERVICE,
    WATCH_SERVICE,
  ]
    .flatMap(({ methods }) => Object.values(methods) as MethodRow<unknown, unknown>[])
    .map((row) => [methodOfPath(row.path), row]),
);

export class PdRound extends Round {
  attempts: Attempt<PlacementCall>[] = [];

  async callOf<M extends PdMethod>(
    method: M,
    fields: Partial<Requests[M]>,
  ): Promise<PlacementCall> {
    const clusterId = await this.connection.cluster.placement.clusterId(this.backoff());
    const header = { ...RequestHeader.make({ clusterId }), source: "" };
    return {
      method,
      request: ROWS.get(method)!.request.make({ header, ...fields }),
    } as PlacementCall;
  }

  /** Retries until a leader answers. A gRPC status is returned like a response. */
  async ask<M extends PdMethod>(
    method: M,
    fields: Partial<Requests[M]> = {},
  ): Promise<Responses[M]> {
    const { connection, world } = this;
    const call = await this.callOf(method, fields);
    let response: unknown;
    await this.until(`an answer to ${method}`, 10_000, async () => {
      // A deposed leader that does not know it yet is asked too, unless it stays paused.
      const leaders = world.members.filter(
        ({ state, status }) =>
          state?.raft.role === "leader" &&
          state.catalog.bootstrapped &&
          (world.phase === "safety" || status !== "paused"),
      );
      if (leaders.length === 0) return false;
      const attempt: Attempt<PlacementCall> = {
        call,
        start: connection.position(),
        end: Infinity,
        response: undefined,
      };
      this.attempts.push(attempt);
      const leader = this.oneOf(leaders);
      const outcome = await connection.call(leader, call);
      if (isUndetermined(outcome)) return false;
      response =
        outcome.type === "reply" ? outcome.reply.response : { ...outcome, type: undefined };
      Object.assign(attempt, { response, end: connection.position() });
      return true;
    });
    return response as Responses[M];
  }

  async expectAnswer<M extends PdMethod>(
    method: M,
    fields: Partial<Requests[M]>,
    expected: Expected,
  ): Promise<void> {
    this.expectIfNoLoss({ method, fields }, await this.ask(method, fields), expected);
  }

  /** Afterwards no earlier request can take effect. */
  async quiesce(): Promise<void> {
    const { queue, members } = this.world;
    const isOwn = ({ from }: Call): boolean => from === this.connection.node;
    await this.until(
      "lost requests to arrive",
      20_000,
      () =>
        queue.events.every((event) => event.type !== "request" || !isOwn(event.call)) &&
        members.every(
          ({ serving, state }) =>
            state?.raft.role !== "leader" || ![...serving.values()].some(isOwn),
        ),
    );
    // The next request changes nothing, but follows all earlier proposals in the log.
    const { attempts } = this;
    this.attempts = [];
    await this.ask("DeleteGCBarrier", { barrierId: "none" });
    this.attempts = attempts;
  }

  /** Three callers send requests, and now and then an earlier one again. */
  async runCallers(request: () => Promise<unknown>): Promise<void> {
    const caller = async (): Promise<void> => {
      for (let i = 0; i < 20 && !hasManyLost(this.attempts); i++) {
        await request();
        const { call } = this.oneOf(this.attempts);
        if (this.oneIn(8)) await this.ask(call.method, call.request);
        await this.sleep(below(this.random, 15));
      }
    };
    this.attempts = [];
    await joinAll([caller(), caller(), caller()]);
    await this.quiesce();
  }
}
