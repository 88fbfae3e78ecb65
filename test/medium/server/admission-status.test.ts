import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import {
  type AdmissionReport,
  LoadReport,
  StoreHeartbeatRequest,
} from "../../../engine/protocol/gen/pdpb.ts";
import { admissionFamilies, AdmissionReporter } from "../../../server/status/admission-status.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/admission status");

const AFTER_SPIKE = {
  waiting: 0,
  waitingBytes: 0,
  waitMs: 0,
  admitted: 1000,
  waitedMs: 250_000,
  refused: { overload: 300, deadline: 20, cancelled: 1, busy_threshold: 0, queue_full: 0 },
};

test("heartbeats report a spike for a while, however often they are sent", () => {
  const hotspots = [{ regionId: 2, key: Key("k"), isSequence: false, isRawPrefix: false }];
  const request = StoreHeartbeatRequest.make({ load: LoadReport.make({ hotspots }) });
  for (const everyMs of [200, 10_000]) {
    const reporter = new AdmissionReporter(() => AFTER_SPIKE, 0);
    const reports = new Map<number, AdmissionReport | undefined>();
    for (let nowMs = everyMs; nowMs <= 30_000; nowMs += everyMs) {
      const call = reporter.withReport({ method: "StoreHeartbeat", request }, nowMs);
      const { load } = call.request as StoreHeartbeatRequest;
      assert.equal(load?.hotspots, hotspots);
      reports.set(nowMs, load?.admission);
    }
    assert.equal(reports.get(10_000), { seconds: 10, admitted: 1000, refused: 321, waitMs: 250 });
    assert.equal([reports.get(30_000)?.refused, reports.get(30_000)?.waitMs], [0, 0]);
  }
});

test("metrics have seconds, and a sample for each reason", () => {
  const samples = new Map(
    admissionFamilies(() => AFTER_SPIKE).map(({ name, read }) => [name, read()]),
  );
  assert.equal(samples.get("tikv_admission_wait_seconds_total"), [{ value: 250 }]);
  assert.equal(samples.get("tikv_admission_refused_total")?.[1], {
    labels: { reason: "deadline" },
    value: 20,
  });
});

test.run();
