/** Estimates which requests are a program's retries after a fault, so that those can succeed. */
import { Recovery } from "../../../sim/frontends/proptest/calls/rates.ts";
import { remember } from "../../bounded.ts";
import { isWrite, type Target } from "./targets.ts";

export class Retries {
  /** By key, the faults since it was last written. */
  readonly #byKey = new Map<string, number>();
  readonly #recovery = new Recovery();

  /** The number of faults that this request may be a retry after. */
  faultsBefore(target: Target): number {
    return Math.max(this.#recovery.faults, this.#byKey.get(seriesOf(target)) ?? 0);
  }

  noteFault(target: Target): void {
    const series = seriesOf(target);
    remember(this.#byKey, series, (this.#byKey.get(series) ?? 0) + 1);
    this.#recovery.noteFault();
  }

  /** For a request that has succeeded without a fault. */
  noteSuccess(target: Target): void {
    if (isWrite(target)) this.#byKey.delete(seriesOf(target));
    this.#recovery.noteSpared(isWrite(target));
  }
}

/** Equal for a program's retries of a write. */
const seriesOf = ({ txn, request }: Target): string => txn?.primary ?? request.keys[0] ?? "";
