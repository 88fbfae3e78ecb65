/** Samples the requests of the regions that may be split by load. */
import type { Key } from "../../base/bytes.ts";
import { encodeMemcomparable } from "../../base/memcomparable.ts";
import { Op } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { keyOfItem } from "../../protocol/sizes.ts";
import { STORE_METHODS } from "../../protocol/store-methods.ts";
import { readWork, writeWork } from "../../protocol/work.ts";
import type { Counters, FlowEvent, FlowWindow, Sample, SplitCandidate } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

type Candidates = FlowWindow["candidates"];

/** All candidates share the first number, but each gets at least the second. */
const SAMPLES_PER_TICK = 32;
const MIN_SAMPLES_PER_TICK = 4;
export const MAX_SAMPLES = 4096;
const MAX_SAMPLED_BYTES = 1 << 20;
/** Beyond its second request, a commit in two phases writes locks, which followers apply too. */
const TWO_PHASE_FACTOR = 2.5;
/** Multiples of it spread evenly, so that no period of the requests biases the samples. */
const GOLDEN_RATIO = 0.6180339887498949;

export function withSamples(turn: LoadTurn, events: readonly FlowEvent[]): Candidates {
  const { candidates } = turn.load.window;
  if (candidates.size === 0) return candidates;
  const wanted = Math.max(Math.floor(SAMPLES_PER_TICK / candidates.size), MIN_SAMPLES_PER_TICK);
  const next = new Map<number, SplitCandidate>();
  for (const [region, candidate] of candidates) {
    const calls: TikvCall[] = [];
    for (const event of events)
      if (event.region === region) for (const call of event.calls ?? []) calls.push(call);
    const count = Math.min(wanted, calls.length);
    const samples = candidate.samples.slice();
    let { bytes, taken } = candidate;
    for (let i = 0; i < count; i++) {
      const fraction = (taken++ * GOLDEN_RATIO) % 1;
      const call = calls[Math.floor(((i + fraction) * calls.length) / count)]!;
      const sample = sampleOf(turn.regionConfig, call, fraction);
      if (sample === undefined) continue;
      samples.push(sample);
      bytes += keyBytes(sample);
    }
    let dropped = 0;
    while (samples.length - dropped > MAX_SAMPLES || bytes > MAX_SAMPLED_BYTES)
      bytes -= keyBytes(samples[dropped++]!);
    samples.splice(0, dropped);
    next.set(region, { ...candidate, samples, bytes, taken });
  }
  return next;
}

const keyBytes = ({ key, first, last }: Sample): number =>
  first === last ? key.length : key.length + first.length + last.length;

/** `fraction` selects the key that stands for a request with several. */
export function sampleOf(
  regionConfig: LoadTurn["regionConfig"],
  call: TikvCall,
  fraction: number,
): Sample | undefined {
  const access = accessOf(call);
  if (access === undefined || access.keys.length === 0) return undefined;
  const { type, keys, bytes } = access;
  let first = keys[0]!;
  let last = first;
  for (const key of keys) {
    if (key.length > regionConfig.maxKeyBytes) return undefined;
    if (key < first) first = key;
    if (key > last) last = key;
  }
  // With API version 2, raw keys are stored encoded like transactional ones.
  const isRaw = call.method.startsWith("Raw") && regionConfig.raw.apiV2 !== true;
  const index = Math.floor(fraction * keys.length);
  const picked = keys[index]!;
  const key = isRaw ? picked : encodeMemcomparable(picked);
  const stored = (one: Key): Key => (one === picked ? key : isRaw ? one : encodeMemcomparable(one));
  return {
    type,
    mutation: mutationOf(call, index),
    isRaw,
    key,
    first: stored(first),
    last: stored(last),
    keys: keys.length,
    bytes,
  };
}

function mutationOf({ method, request }: TikvCall, index: number): Sample["mutation"] {
  switch (method) {
    case "RawPut":
    case "RawBatchPut":
    case "RawCompareAndSwap":
      return "put";
    case "RawDelete":
    case "RawBatchDelete":
      return "delete";
    case "KvPrewrite":
    case "KvFlush": {
      const { op } = request.mutations[index]!;
      return op === Op.Del ? "delete" : op === Op.Put || op === Op.Insert ? "put" : undefined;
    }
    default:
      return undefined;
  }
}

interface Access {
  readonly type: Sample["type"];
  readonly keys: readonly Key[];
  readonly bytes: number;
}

function accessOf({ method, request }: TikvCall): Access | undefined {
  const load = STORE_METHODS.get(method)?.load;
  if (load === undefined) return undefined;
  const items = load.items(request);
  let bytes = 0;
  for (const item of items) if (typeof item !== "string") bytes += item.value.length;
  const type = method === "KvPrewrite" && request.tryOnePc ? "one_phase_commit" : load.type;
  return { type, keys: items.map(keyOfItem), bytes };
}

export const isRead = ({ type }: Sample): boolean => type === "get" || type === "scan";

export const workOfFlow = (flow: Readonly<Counters>): number =>
  readWork(flow.reads, flow.readKeys, flow.readBytes) +
  writeWork(flow.writes, flow.writtenKeys, flow.writtenBytes);

/** The work of a sampled request if its keys lie in so many regions. */
export type Weigh = (sample: Sample, regions: number) => number;

/** A request does not tell how much it will read, so reads get the means of the region's flow. */
export function weighBy(flow: Readonly<Counters>, samples: readonly Sample[]): Weigh {
  const reads = samples.filter(isRead);
  const gets = reads.filter(({ type }) => type === "get");
  const allKeys = (reads.length * flow.readKeys) / Math.max(flow.reads, 1);
  const scannedKeys = gets.reduce((left, { keys }) => left - keys, allKeys);
  const keysPerScan = Math.max(scannedKeys, 0) / Math.max(reads.length - gets.length, 1);
  const bytesPerKey = flow.readBytes / Math.max(flow.readKeys, 1);
  return ({ type, keys, bytes }, regions) => {
    if (type === "get") return readWork(regions, keys, keys * bytesPerKey);
    if (type === "scan") return readWork(regions, keysPerScan, keysPerScan * bytesPerKey);
    const factor = type === "one_phase_commit" && regions > 1 ? TWO_PHASE_FACTOR : 1;
    return writeWork(factor * regions, factor * keys, bytes);
  };
}
