/** The file of requests that TiDB sent, and the digest by which responses are compared. */
import { createHash } from "node:crypto";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import { type Request, Response } from "../../../engine/protocol/gen/coprocessor.ts";
import { SelectResponse } from "../../../engine/protocol/gen/tipb.ts";

/** Bytes are in base64. */
export interface Recording {
  readonly pairs: readonly (readonly [key: string, value: string])[];
  readonly exchanges: readonly Exchange[];
}

export type Exchange = readonly [sql: string, request: string, digest: string];

export const RECORDING: URL = new URL(
  "../../../../test/fixtures/coprocessor-recording.json.gz",
  import.meta.url,
);

export const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
export const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64"));

/** Covers all but times and the counts of batches and versions. */
export function digestOf({ tp }: Request, response: Response): string {
  let { data } = response;
  const result = tp === RequestType.Query ? SelectResponse.decode(data) : undefined;
  if (result?.ok === true) {
    const executionSummaries = result.value.executionSummaries.map(({ numProducedRows }) => ({
      numProducedRows,
      timeProcessedNs: 0,
      numIterations: 0,
    }));
    data = SelectResponse.encode({ ...result.value, executionSummaries });
  }
  return createHash("sha256")
    .update(Response.encode({ ...response, data, execDetailsV2: undefined }))
    .digest("hex")
    .slice(0, 16);
}
