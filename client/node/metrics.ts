/** Prometheus metrics of clients: RPCs, backoffs, commits and resolved locks. */
import type { Registry } from "prom-client";
import type { ClientEvent } from "../core/events.ts";
import type { Answer, CallOptions, Transport } from "../core/ports.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { LatencyTable } from "../../runtime/metrics/latency.ts";
import { familiesIn } from "../../runtime/metrics/families.ts";
import type { Sample } from "../../runtime/metrics/families.ts";

/** Counts what clients do, in a registry of `prom-client`. */
export class ClientMetrics {
  readonly #calls = new LatencyTable();
  readonly #commits = new LatencyTable();
  readonly #backoffs = new Tally();
  readonly #backoffSeconds = new Tally();
  readonly #cleared = new Tally();

  /** Create one for each registry, and share it between clients. */
  constructor(registry: Registry) {
    const families = familiesIn(registry);
    const calls = "client RPCs to stores and PD";
    families.addLatency("rutile_client_request_duration_seconds", calls, this.#calls);
    const commits = "transaction commits";
    families.addLatency("rutile_client_commit_duration_seconds", commits, this.#commits);
    const counter = (name: string, help: string, tally: Tally): void =>
      families.add({ name, help, type: "counter", read: () => tally.samples() });
    counter(
      "rutile_client_backoff_total",
      "Backoffs of the client before a retry, by kind of error",
      this.#backoffs,
    );
    counter(
      "rutile_client_backoff_seconds_total",
      "Seconds that the client has spent in backoff, by kind of error",
      this.#backoffSeconds,
    );
    counter(
      "rutile_client_locks_cleared_total",
      "Locks of other transactions that the client has resolved, by outcome",
      this.#cleared,
    );
  }

  /** Counts the event. */
  take(event: ClientEvent): void {
    switch (event.message) {
      case "back off":
        this.#backoffs.add(event.class, 1);
        this.#backoffSeconds.add(event.class, event.ms / 1000);
        return;
      case "committed":
        this.#commits.observe(event.how, event.ms, false);
        return;
      case "not committed":
        this.#commits.observe(event.reason, event.ms, true);
        return;
      case "lock cleared":
        this.#cleared.add(event.fate, 1);
        return;
      default:
    }
  }

  /** `transport` with its calls counted. */
  measured(transport: Transport): Transport {
    const measure = async <Reply>(
      method: string,
      call: Promise<Answer<Reply>>,
    ): Promise<Answer<Reply>> => {
      const begun = performance.now();
      const answer = await call;
      this.#calls.observe(method, performance.now() - begun, !answer.ok);
      return answer;
    };
    return {
      tikv: (address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> =>
        measure(call.method, transport.tikv(address, call, options)),
      pd: (endpoint: string, call: PdCall, options: CallOptions): Promise<Answer<PdReply>> =>
        measure(call.method, transport.pd(endpoint, call, options)),
      reconnect: transport.reconnect,
      feed: transport.feed,
      repeat: transport.repeat,
    };
  }
}

/** Sums by label. */
class Tally {
  readonly #sums = new Map<string, number>();

  add(type: string, amount: number): void {
    this.#sums.set(type, (this.#sums.get(type) ?? 0) + amount);
  }

  samples(): readonly Sample[] {
    return [...this.#sums].map(([type, value]) => ({ labels: { type }, value }));
  }
}
