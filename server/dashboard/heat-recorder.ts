/** Samples the key space while this member leads. The history ends with the leadership. */
import { size } from "../../engine/placement/catalog/registry.ts";
import type { PlacementCall, PlacementState } from "../../engine/placement/index.ts";
import { describeError } from "../../runtime/log.ts";
import type { Logger } from "../../runtime/log.ts";
import { HeatHistory, SAMPLE_MS } from "./heat-history.ts";
import { TrafficMeter } from "./traffic.ts";

/** A larger cluster is sampled less often. */
const REGIONS_PER_MS = 10;

export class HeatRecorder {
  history: HeatHistory = new HeatHistory();
  readonly #state: () => PlacementState;
  readonly #meter = new TrafficMeter();
  #timer: NodeJS.Timeout | undefined;
  #sampledMs = Date.now();

  constructor(state: () => PlacementState) {
    this.#state = state;
  }

  start(logger: Logger): void {
    const { leadership } = this.#state();
    const regions = leadership === undefined ? 0 : size(leadership.registry);
    const run = async (): Promise<void> => {
      await this.#sample().catch((error: unknown) => {
        logger.log("warn", "cannot sample the heat map", { error: describeError(error) });
      });
      if (this.#timer !== undefined) this.start(logger);
    };
    const delayMs = Math.max(SAMPLE_MS, regions / REGIONS_PER_MS);
    this.#timer = setTimeout(() => void run(), delayMs).unref();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  observe({ method, request }: PlacementCall): void {
    if (method !== "StoreHeartbeat") return;
    const { leadership, catalog } = this.#state();
    if (leadership === undefined || request.header?.clusterId !== catalog.clusterId) return;
    this.#meter.record(request, leadership.registry, performance.now());
  }

  async #sample(): Promise<void> {
    const [startMs, endMs] = [this.#sampledMs, Date.now()];
    this.#sampledMs = endMs;
    const { leadership } = this.#state();
    // After the wall clock was set back, old samples would overlap new ones.
    if (leadership === undefined || endMs <= startMs) {
      this.history = new HeatHistory();
      return;
    }
    const { axis, ...sample } = await this.#meter.sample(leadership.registry, performance.now());
    if (sample.ranges.length > 0) this.history.add({ startMs, endMs, ...sample }, axis);
  }
}
