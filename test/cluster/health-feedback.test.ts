import * as assert from "uvu/assert";
import {
  GetHealthFeedbackRequest,
  type HealthFeedback,
  RawGetRequest,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import {
  BatchCommandsRequest,
  type BatchCommandsRequest_Request,
  type BatchCommandsResponse,
  TIKV_SERVICE,
} from "../../engine/protocol/gen/tikvpb.ts";
import { createGrpcClient } from "../../runtime/grpc/client.ts";
import { suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { startSmallCluster } from "../rig/server/small-cluster.ts";

const test = suite("cluster/health-feedback");

type Command = BatchCommandsRequest_Request["cmd"];
const GET: Command = { case: "rawGet", value: RawGetRequest.make({}) };
const FEEDBACK: Command = { case: "getHealthFeedback", value: GetHealthFeedbackRequest.make({}) };

interface StoreJson {
  readonly id: number;
  readonly address: string;
}

test("BatchCommands carries health feedback first, once a second, and on request", async () => {
  const cluster = await startSmallCluster();
  try {
    let store: StoreJson | undefined;
    await eventually("a store", async () => {
      const response = await fetch(`http://${cluster.pd}/pd/api/v1/stores`);
      store = ((await response.json()) as { stores?: { store: StoreJson }[] }).stores?.[0]?.store;
      return store !== undefined;
    });
    await checkFeedback(store!);
  } finally {
    await cluster.stop();
  }
});

async function checkFeedback({ id, address }: StoreJson): Promise<void> {
  const client = createGrpcClient(address);
  const replies: BatchCommandsResponse[] = [];
  const stream = client.stream(TIKV_SERVICE.methods.BatchCommands, {
    message: (reply) => void replies.push(reply),
    ended: () => undefined,
  });
  const send = async (cmd: Command): Promise<HealthFeedback | undefined> => {
    const index = replies.length;
    stream.send(BatchCommandsRequest.make({ requests: [{ cmd }], requestIds: [index] }));
    await eventually("a reply", () => replies.length > index);
    return replies[index]!.healthFeedback;
  };
  try {
    const startMs = performance.now();
    const first = await send(GET);
    assert.ok(first);
    await eventually(
      "newer feedback",
      async () => ((await send(GET))?.feedbackSeqNo ?? 0) > first.feedbackSeqNo,
    );
    const count = replies.filter(({ healthFeedback }) => healthFeedback !== undefined).length;
    assert.ok(count <= 1 + (performance.now() - startMs) / 1000);
    const asked = await send(FEEDBACK);
    assert.ok(asked);
    assert.is(asked.storeId, id);
    assert.ok(asked.slowScore >= 1 && asked.slowScore <= 100);
    assert.is(replies.at(-1)?.responses[0]?.cmd?.case, "getHealthFeedback");
  } finally {
    client.close();
  }
}

test.run();
