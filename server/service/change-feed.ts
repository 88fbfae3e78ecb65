/** Checks the `features` header of a change feed stream, which the store's machine does not see. */
import type { Handler } from "../../runtime/grpc/server-call.ts";
import { choosing } from "../../runtime/grpc/server-call.ts";
import * as status from "../../runtime/grpc/status.ts";

const KNOWN = ["", "stream-multiplexing"];

const refusing: Handler = {
  message: (call) => call.end(status.UNIMPLEMENTED, "the only feature is stream-multiplexing"),
};

export const checkingFeatures = (streams: Handler): Handler =>
  choosing(({ headers }) =>
    (headers["features"] ?? "").split(",").every((name) => KNOWN.includes(name.trim()))
      ? streams
      : refusing,
  );
