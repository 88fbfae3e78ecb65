/** The settings with which a request is evaluated, and its warnings. */
import type { Zone } from "../evaluation/zone.ts";

export interface Warning {
  readonly code: number;
  readonly message: string;
}

export interface EvalSettings {
  readonly flags: number;
  readonly sqlMode: number;
  readonly zone: Zone;
  /** The arguments of `requestZone` that give `zone`. */
  readonly zoneOfRequest: readonly [name: string, offsetSeconds: number];
  /** The wall clock when the request arrived. */
  readonly nowMs: number;
  readonly divPrecisionIncrement: number;
  readonly maxWarnings: number;
}
