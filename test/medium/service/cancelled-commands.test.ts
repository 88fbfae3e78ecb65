/** What a store does with the `cancelled_ids` of a batch stream. */
import * as assert from "uvu/assert";
import { Context, RawPutResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  BatchCommandsRequest,
  type BatchCommandsResponse,
} from "../../../engine/protocol/gen/tikvpb.ts";
import { batchCommandOf, TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { Admission } from "../../../engine/service/admission/admission.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import { batchHandler } from "../../../engine/service/batch-commands.ts";
import { SimulatedCall } from "../../../sim/cluster/service/call.ts";
import { callOf } from "../../../sim/workloads/calls.ts";
import { suite } from "../../harness.ts";
import { RecordingServer } from "../../rig/service/fakes.ts";
import { ManualTimers } from "../../../sim/parts/admission/timers.ts";

const test = suite("service/cancelled-commands");

class Store extends RecordingServer {
  readonly timers = new ManualTimers();
  readonly cancelledTickets: number[] = [];
  readonly answeredIds: number[] = [];
  readonly admission = new Admission({
    timers: this.timers,
    memoryBytes: 0,
    storeId: () => 1,
    unfinishedReads: () => ({ small: 0, large: 0 }),
    wake: () => undefined,
    releaseWrites: () => undefined,
  });
  readonly stream = new SimulatedCall(
    { name: "BatchCommands", method: TIKV_SERVICE.methods.BatchCommands, caller: 0 },
    { outbox: { unsentBytes: 0 }, queue: new AdmissionQueue(this), resume: () => undefined },
    0,
    batchHandler<SimulatedCall>({
      timers: this.timers,
      afterStep: (run) => this.timers.set(0, run),
      queueOf: ({ connection }) => connection.queue,
      cancelAll: () => undefined,
      cancel: (ticket) => this.cancelledTickets.push(ticket),
      observe: () => undefined,
      feedback: undefined,
    }),
    {
      message: (sent) => this.answeredIds.push(...(sent as BatchCommandsResponse).requestIds),
      ended: () => undefined,
    },
  );

  send(method: "RawPut" | "RawScan", requestIds: number[]): void {
    const requests = requestIds.map(() => batchCommandOf(callOf(method, Context.make(), {}))!);
    this.stream.receive(BatchCommandsRequest.make({ requests, requestIds }));
  }

  cancel(cancelledIds: number[]): void {
    this.stream.receive(BatchCommandsRequest.make({ cancelledIds }));
  }
}

test("a cancelled write runs to its end if it has started, and otherwise never starts", () => {
  const store = new Store();
  const ids: number[] = [];
  while (store.admission.waiting.count < 3) store.send("RawPut", [ids.push(ids.length + 1)]);
  store.cancel(ids.slice(0, -1));
  store.stream.receiveEnd();
  while (store.admission.turn()) store.timers.advance(1);
  assert.is(store.requests.length, ids.length - 2);
  for (const waiter of store.waiters) waiter.answered(RawPutResponse.make());
  store.timers.advance(1);
  assert.equal(store.answeredIds, [...ids.slice(0, -3), ids.length]);
  assert.equal(store.cancelledTickets, []);
  assert.ok(store.stream.ended);
});

test("a running scan is cancelled once, and unknown ids are ignored", () => {
  const store = new Store();
  store.send("RawScan", [1, 2]);
  store.cancel([2, 2, 99]);
  assert.equal(store.cancelledTickets, [2]);
  store.stream.receiveEnd();
  assert.not(store.stream.ended, "the other scan still runs");
});

test.run();
