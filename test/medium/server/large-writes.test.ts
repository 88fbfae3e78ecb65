/** Many clients send large prewrites to a scripted store that finishes none of them. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import {
  CommitRequest,
  CommitResponse,
  Mutation,
  PrewriteRequest,
  PrewriteResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { BatchCommandsRequest } from "../../../engine/protocol/gen/tikvpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { Admission } from "../../../engine/service/admission/admission.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { choosing } from "../../../runtime/grpc/server-call.ts";
import { createGrpcServer, limitsFor } from "../../../runtime/grpc/server.ts";
import { formatAddress } from "../../../runtime/network/address.ts";
import { listen } from "../../../runtime/network/demux.ts";
import { TIMERS } from "../../../runtime/timers.ts";
import { createBatchHandler } from "../../../server/service/batch-commands.ts";
import { createServiceHandler } from "../../../server/service/handler.ts";
import { budgetOf } from "../../../server/service/request-memory.ts";
import { Requests } from "../../../server/service/requests.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";

const test = suite("server/large-writes");

const MIB = 1 << 20;
const [MEMORY_BYTES, BUDGET_BYTES] = [256 * MIB, 64 * MIB];
const CLIENTS = 24;
const mutations = [Mutation.make({ key: Key("k"), value: new Uint8Array(4 * MIB) })];
const PREWRITE = PrewriteRequest.make({ mutations, startVersion: 1n });
const COMMIT = CommitRequest.make({ keys: [Key("other")], startVersion: 2n });

async function startStore() {
  const running: Ticket[] = [];
  const wake = (): void => void setImmediate(() => admission.turn() && wake());
  const admission = new Admission({
    timers: TIMERS,
    memoryBytes: MEMORY_BYTES,
    storeId: () => 1,
    unfinishedReads: () => ({ small: 0, large: 0 }),
    wake,
    releaseWrites: () => undefined,
  });
  const requests: Requests = new Requests({
    admission,
    request(ticket, method) {
      wake();
      if (method === "KvPrewrite") running.push(ticket);
      else setImmediate(() => requests.answer(ticket, CommitResponse.make()));
    },
    cancelled: () => undefined,
  });
  const [unary, batch] = [createServiceHandler(requests), createBatchHandler(requests, () => {})];
  const handler = choosing(({ method }) => (method.clientStreaming ? batch : unary));
  const grpc = createGrpcServer({
    services: [{ service: TIKV_SERVICE, handler }],
    ...limitsFor(MEMORY_BYTES),
    ...budgetOf(admission, MEMORY_BYTES, () => 1),
  });
  const listening = await listen({ host: "127.0.0.1", port: 0 }, { http2: (s) => grpc.accept(s) });
  assert.ok(listening.ok);
  const stop = (): Promise<void> => {
    listening.listener.stop();
    return grpc.close(0);
  };
  return { address: formatAddress(listening.listener.address), running, requests, grpc, stop };
}

test("a commit behind a large prewrite on one stream is served while the budget is full", async () => {
  const { address, running, requests, grpc, stop } = await startStore();
  const outcomes: string[] = [];
  const clients = Array.from({ length: CLIENTS }, () => createGrpcClient(address));
  try {
    for (const client of clients) {
      const stream = client.stream(TIKV_SERVICE.methods.BatchCommands, {
        message({ responses }) {
          assert.ok(grpc.memory().requests <= BUDGET_BYTES);
          for (const { cmd } of responses) {
            const { regionError } = cmd!.value as CommitResponse;
            outcomes.push(`${cmd!.case} ${regionError?.serverIsBusy ? "busy" : "done"}`);
          }
        },
        ended: ({ message }) => void outcomes.push(`ended: ${message}`),
      });
      const commands = [
        { case: "prewrite", value: PREWRITE },
        { case: "commit", value: COMMIT },
      ] as const;
      for (const [id, cmd] of commands.entries())
        stream.send(BatchCommandsRequest.make({ requests: [{ cmd }], requestIds: [id] }));
    }
    const isSettled = () => outcomes.length + running.length >= 2 * CLIENTS;
    await eventually("each command is answered or runs", isSettled);
    const count = (outcome: string) => outcomes.filter((one) => one === outcome).length;
    assert.equal(
      [count("commit done"), count("prewrite busy")],
      [CLIENTS, CLIENTS - running.length],
    );
    assert.ok(running.length >= 7 && running.length * 4 * MIB <= (5 / 8) * BUDGET_BYTES);

    // A write whose caller has gone still runs, and so it still takes its memory.
    for (const client of clients) client.close();
    await eventually("the clients have gone", () => grpc.load().calls === 0);
    assert.is(Math.floor(grpc.memory().requests / (4 * MIB)), running.length);
    for (const ticket of running) requests.answer(ticket, PrewriteResponse.make());
    assert.is(grpc.memory().requests, 0);
  } finally {
    for (const client of clients) client.close();
    await stop();
  }
});

test.run();
