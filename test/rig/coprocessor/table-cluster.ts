/** A test cluster with shorthands for writing rows and sending coprocessor requests. */
import * as assert from "uvu/assert";
import { EMPTY_BYTES, type Key } from "../../../engine/base/bytes.ts";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import { Request, type Response } from "../../../engine/protocol/gen/coprocessor.ts";
import { CommitRequest, Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Executor } from "../../../engine/protocol/gen/tipb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { decodeResult, encodePlan, rowsOf, tableScan } from "../../../sim/workloads/table/plans.ts";
import { encodeRow, type Row } from "../../../sim/workloads/table/schema.ts";
import { keyOfRow } from "./table.ts";
import { LATE, prewriteCall, said } from "../store/calls.ts";
import { RunningCluster } from "../store/clients.ts";

export const mutation = (op: Op, key: Key, value: Uint8Array = EMPTY_BYTES): Mutation =>
  Mutation.make({ op, key, value });

export const putRow = (row: Row, fillerBytes: number = 1): Mutation =>
  mutation(Op.Put, keyOfRow(row[0]), encodeRow(row, fillerBytes));

export function responseOf(reply: TikvReply | undefined): Response {
  if (reply?.method !== "Coprocessor") throw new Error("the request has no response");
  return reply.response;
}

export class TableCluster extends RunningCluster {
  /** The latest timestamp, at which requests read. */
  ts: bigint = LATE;

  prewrite(mutations: readonly Mutation[]): bigint {
    this.ts += 1n;
    assert.is(
      said(this.send(prewriteCall(this.context(), mutations[0]!.key, "", this.ts, { mutations }))),
      "done",
    );
    return this.ts;
  }

  commit(mutations: readonly Mutation[]): void {
    const startVersion = this.prewrite(mutations);
    const keys = mutations.map(({ key }) => key);
    const request = CommitRequest.make({
      context: this.context(),
      keys,
      startVersion,
      commitVersion: ++this.ts,
    });
    assert.is(said(this.send({ method: "KvCommit", request })), "done");
  }

  /** The default query scans all rows. */
  queryCall(more: Partial<Request> = {}): TikvCall {
    const ranges = [{ start: keyOfRow(0), end: keyOfRow(1e6) }];
    const fields = { context: this.context(), tp: RequestType.Query, startTs: this.ts, ranges };
    return {
      method: "Coprocessor",
      request: Request.make({ ...fields, data: encodePlan([tableScan()], 3), ...more }),
    };
  }

  query(more: Partial<Request> = {}): Response {
    return responseOf(this.send(this.queryCall(more)));
  }

  /** The first column of the result, or the error. */
  ids(executors: readonly Executor[], more: Partial<Request> = {}): string {
    const { locked, otherError, regionError, data } = this.query({
      data: encodePlan(executors, 1),
      ...more,
    });
    if (locked !== undefined) return `locked by ${locked.lockVersion}`;
    const result = decodeResult(data);
    return regionError?.message ?? result.error?.msg ?? (otherError || rowsOf(result, 1).join());
  }
}
