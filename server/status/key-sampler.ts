/** Adds a sample of the requested keys to a store's heartbeats, for the dashboard's heat map. */
import type { Key } from "../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../engine/base/memcomparable.ts";
import { type KeyKinds, type KeySample, LoadReport } from "../../engine/protocol/gen/pdpb.ts";
import { isBackupScan } from "../../engine/protocol/request-source.ts";
import type { PdCall, TikvCall } from "../../engine/protocol/services.ts";
import { STORE_METHODS } from "../../engine/protocol/store-methods.ts";
import { keyKinds, sampleOf, type StoreState } from "../../engine/store/index.ts";
import { MAX_KEY_SAMPLES, SAMPLED_KEY_BYTES } from "../dashboard/key-samples.ts";

/** Each of the `seen` requests is among the samples with the same probability. */
interface Reservoir {
  seen: number;
  readonly samples: KeySample[];
}

const emptyReservoir = (): Reservoir => ({ seen: 0, samples: [] });

export class KeySampler {
  readonly #state: () => StoreState;
  #reads = emptyReservoir();
  #writes = emptyReservoir();
  #kinds: KeyKinds | undefined;

  constructor(state: () => StoreState) {
    this.#state = state;
  }

  observe(call: TikvCall): void {
    const type = STORE_METHODS.get(call.method)?.load?.type;
    if (type === undefined || isBackupScan(call)) return;
    const reservoir = type === "write" ? this.#writes : this.#reads;
    const { samples } = reservoir;
    reservoir.seen += 1;
    const slot =
      samples.length < MAX_KEY_SAMPLES
        ? samples.length
        : Math.floor(Math.random() * reservoir.seen);
    if (slot >= MAX_KEY_SAMPLES) return;
    const sample = sampleOf(this.#state().config.region, call, Math.random());
    if (sample === undefined) return;
    const start = sample.key.slice(0, SAMPLED_KEY_BYTES) as Key;
    const key = sample.isRaw ? start : ceilMemcomparable(start);
    samples[slot] = {
      key,
      bytes: sample.bytes + sample.keys * sample.key.length,
      otherKeys: sample.keys - 1,
    };
  }

  /** Completes a store heartbeat, and returns any other call unchanged. */
  withSamples(call: PdCall): PdCall {
    if (call.method !== "StoreHeartbeat") return call;
    // Additional heartbeats, as for operators, carry no flow.
    const hasFlow = call.request.stats?.queryStats !== undefined;
    if (hasFlow) this.#kinds = keyKinds(this.#state());
    const load = LoadReport.make({
      ...call.request.load,
      keyKinds: this.#kinds,
      ...(hasFlow && this.#take()),
    });
    return { ...call, request: { ...call.request, load } };
  }

  #take(): Record<"readSamples" | "writeSamples", readonly KeySample[]> {
    const taken = { readSamples: this.#reads.samples, writeSamples: this.#writes.samples };
    this.#reads = emptyReservoir();
    this.#writes = emptyReservoir();
    return taken;
  }
}
