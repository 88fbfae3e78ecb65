/** Preloaded into a store: appends each coprocessor request and its response's digest to a file. */
import { appendFileSync } from "node:fs";
import { Job } from "../../../engine/coprocessor/job.ts";
import { Request } from "../../../engine/protocol/gen/coprocessor.ts";
import { base64, digestOf } from "../coprocessor/recording.ts";

const run = Reflect.get(Job.prototype, "run");

Job.prototype.run = function (sliceWork, elapsedMs) {
  const response = run.call(this, sliceWork, elapsedMs);
  if (response !== undefined && response.locked === undefined) {
    const { tp, data, ranges, pagingSize } = this.request;
    const request = Request.make({ tp, data, ranges, pagingSize });
    appendFileSync(
      process.env["REQUEST_LOG"]!,
      `${base64(Request.encode(request))} ${digestOf(request, response)}\n`,
    );
  }
  return response;
};
