/** Maps a coprocessor plugin over a key range, with one call per region. */
import { keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import { RawCoprocessorRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { misuse, whole } from "../arguments.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import { type BytesLike, bytesOf, keyOf } from "../bytes.ts";
import type { Cluster, SendOptions } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import { COPROCESSOR_RULES } from "../options.ts";
import type { RangeOptions } from "../routing/paging.ts";
import type { Signal } from "../ports.ts";
import { eitherOf, Ending, relayOf } from "../calls/signals.ts";

/** The key range of a plugin call, and how it is sent. */
export interface CoprocessorOptions extends Pick<RangeOptions, "start" | "end" | "prefix"> {
  /** The plugin's argument. */
  readonly data?: BytesLike | undefined;
  /** A requirement on the plugin's version, such as `^1.2`. */
  readonly version?: string | undefined;
  /** Regions that are called at once; 4 by default. */
  readonly concurrency?: number | undefined;
  /**
   * By default a call that may have written is not repeated, and fails as `undetermined`. Pass
   * `false` for a plugin that only reads, or whose writes are idempotent.
   */
  readonly atMostOnce?: boolean | undefined;
  /** For all attempts in one region; 20,000 by default. */
  readonly timeoutMs?: number | undefined;
  /** Cancels the calls. */
  readonly signal?: Signal | undefined;
}

/** The plugin's result for [start, end). An empty `end` is no bound. */
export interface RegionResult {
  /** Inclusive. */
  readonly start: Uint8Array;
  /** Exclusive. */
  readonly end: Uint8Array;
  /** What the plugin returned. */
  readonly data: Uint8Array;
}

const MAX_CONCURRENCY = 256;

interface Mapping {
  readonly cluster: Cluster;
  readonly request: RawCoprocessorRequest;
  readonly send: SendOptions;
  readonly newBackoff: () => Backoff;
}

export async function* mapRegions(
  cluster: Cluster,
  name: string,
  options: CoprocessorOptions,
): AsyncGenerator<RegionResult, void, undefined> {
  if (typeof name !== "string") misuse("a plugin's name", "a string", name);
  cluster.options.check(options, COPROCESSOR_RULES);
  const { start = "", end = "", prefix = "", timeoutMs = TIMEOUT_MS } = options;
  const concurrency = whole("concurrency", options.concurrency ?? 4, 1, MAX_CONCURRENCY);
  const ending = new Ending();
  const mapping: Mapping = {
    cluster,
    request: RawCoprocessorRequest.make({
      coprName: name,
      coprVersionReq: options.version ?? "*",
      data: bytesOf(options.data ?? ""),
    }),
    send: { timeoutMs, repeatable: options.atMostOnce === false, isFenced: true },
    newBackoff: () =>
      new Backoff(
        cluster.ports,
        timeoutMs,
        eitherOf(ending, relayOf(cluster.ports, options.signal)),
      ),
  };
  const prefixed = { start: keyOf(prefix), end: prefixEnd(keyOf(prefix)) };
  let rest = within({ start: keyOf(start), end: keyOf(end) }, prefixed);
  if (isEmptyRange(rest)) return;
  const running: Promise<readonly RegionResult[]>[] = [];
  try {
    for (let isLast = false; !isLast;) {
      const subrange = within(rest, await cluster.locate(mapping.newBackoff(), rest.start));
      const results = runOn(mapping, subrange);
      // A failure is thrown below, in the order of the regions, and must not count as unhandled.
      results.catch(() => undefined);
      running.push(results);
      isLast = subrange.end === rest.end;
      rest = { start: subrange.end, end: rest.end };
      while (running.length >= (isLast ? 1 : concurrency)) yield* await running.shift()!;
    }
  } finally {
    ending.abort();
  }
}

function withAdvice(error: unknown): never {
  if (error instanceof ClientError && error.reason === "undetermined")
    error.message += " (if the plugin may run twice for the same keys, pass atMostOnce: false)";
  throw error;
}

/** Gives several results if the range's region has been split. */
async function runOn(mapping: Mapping, range: KeyRange): Promise<readonly RegionResult[]> {
  const { cluster, request, send, newBackoff } = mapping;
  const results: RegionResult[] = [];
  for (let { start } = range, backoff = newBackoff(); ;) {
    const located = await cluster.locate(backoff, start);
    const { end } = within(range, located);
    const ranges = [{ startKey: start, endKey: end }];
    const sent = await cluster
      .sendTo(backoff, located, send, (context) => ({
        method: "RawCoprocessor",
        request: { ...request, context, ranges },
      }))
      .catch(withAdvice);
    if (sent.type === "moved") continue;
    const { error, data } = sent.response;
    if (error !== "") throw new ClientError("refused", error);
    results.push({ start: keyToBytes(start), end: keyToBytes(end), data });
    if (end === range.end) return results;
    [start, backoff] = [end, newBackoff()];
  }
}
