/** Which calls share a stream, and which are sent again when it fails. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { afterStreamFailure, commandOf } from "../../../client/core/transport/batch-commands.ts";
import { failureReason } from "../../../client/core/calls/call-errors.ts";
import { isMvccWrite } from "../../../engine/mvcc/calls.ts";
import {
  RawBatchPutRequest,
  RawCASRequest,
  RawPutRequest,
  UploadedFile,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import * as status from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";

const test = suite("client/batch-commands");

const BROKEN = [status.RESOURCE_EXHAUSTED, status.INTERNAL];

test("calls that are large, not repeatable or not batchable are sent alone", () => {
  const put = (bytes: number): unknown =>
    commandOf({
      method: "RawPut",
      request: RawPutRequest.make({ value: new Uint8Array(bytes) }),
    });
  assert.ok(put(1000) !== undefined);
  assert.is(put(100_000), undefined);
  const request = RawCASRequest.make({ key: "key" as Key });
  assert.is(commandOf({ method: "RawCompareAndSwap", request }), undefined);
});

test("a large data file of a raw restore is sent alone", () => {
  const file = UploadedFile.make({ content: new Uint8Array(100_000) });
  const request = RawBatchPutRequest.make({ file });
  assert.ok(commandOf({ method: "RawBatchPut", request }) === undefined);
});

test("a read goes alone after another command may have broken its stream", () => {
  for (const method of ["RawGet", "KvBatchGet", "KvScan", "KvScanLock"] as const) {
    for (const code of BROKEN) assert.is(afterStreamFailure(method, code), "resend_alone", method);
    assert.is(afterStreamFailure(method, status.UNAVAILABLE), "fail", method);
  }
});

test("a write on a broken stream is neither sent again nor reported as refused", () => {
  const methods = Object.keys(TIKV_SERVICE.methods) as TikvCall["method"][];
  const writes = methods.filter(
    (method) => /^Raw.*(Put|Delete)/.test(method) || isMvccWrite(method),
  );
  assert.ok(writes.length > 10);
  for (const method of writes)
    for (const code of BROKEN) assert.is(afterStreamFailure(method, code), "undetermined", method);
});

test("only a status that a server has sent is a refusal", () => {
  for (const code of [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED])
    assert.is(failureReason(code), "lost");
  assert.is(failureReason(status.INVALID_ARGUMENT), "refused");
});

test.run();
