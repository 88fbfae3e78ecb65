/** What the three kinds of request (query, ANALYZE, checksum) have in common. */
import type { Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { MessageCodec } from "../protocol/codec.ts";
import { createReader, MAX_REQUEST_FIELDS } from "../protocol/reader.ts";
import type { Steps } from "./evaluation/budget.ts";
import type { EvalPorts } from "./expression/ports.ts";
import { reject } from "./failure.ts";
import type { Meter } from "./meter.ts";
import type { Scanner, ScanSource } from "./scan/scanner.ts";

export const RequestType = { Query: 103, Analyze: 104, Checksum: 105 } as const;

/** This corresponds to TiKV's `end-point-recursion-limit`. */
const MAX_NESTING = 1000;
/** An estimate of the memory of one field of a plan. */
const FIELD_BYTES = 64;

/** What the store gives a request. */
export interface Environment extends ScanSource {
  /** The range of the region, in encoded keys. */
  readonly bounds: KeyRange;
  readonly ports: EvalPorts;
  readonly wallMs: number;
  readonly maxBytes: number;
  /** Whether a user key outside the request's ranges may be read from the snapshot. */
  readonly mayLookUp: (key: Key) => boolean;
  /** Keeps later commits of such keys above the request's timestamp. For the first slice only. */
  readonly protectLookups: () => void;
}

export interface Handler {
  readonly scanner: Scanner;
  /** The estimated cost of consuming a row. */
  readonly rowWork: number;
  /** True once further rows would change nothing. */
  readonly isSatisfied?: boolean;
  /** The rows of the result so far. Undefined if the result cannot be paged. */
  readonly resultRows?: number;
  /** Takes the scanner's current pairs. */
  consume(): Steps | undefined;
  /** Called after the last pairs. Passes on the rows that were held back. */
  flush?(): Steps;
  /** Called after that, until it returns the encoded result. */
  finish(elapsedNs: number): Uint8Array | undefined;
}

export function decodePlan<T>(codec: MessageCodec<T>, data: Uint8Array, meter?: Meter): T {
  const reader = createReader(data, MAX_REQUEST_FIELDS, MAX_NESTING);
  const plan = codec.read(reader, data.length);
  if (meter !== undefined) meter.planBytes = FIELD_BYTES * reader.fields;
  return reader.failure === undefined ? plan : reject(`malformed ${codec.name}: ${reader.failure}`);
}
