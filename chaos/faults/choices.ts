/** A fault as a schedule stores it, and the choice in the catalog that it names. */
import { CATALOG, type Choice, type Kind, type Moment, type Variant } from "./catalog.ts";
import type { Target } from "./traffic/targets.ts";

export interface Fault {
  readonly kind: Kind;
  /** The kind of the request and the first words of its keys, such as `prewrite order,stock`. */
  readonly site: string;
  /** Counts the requests of this site, from 1. */
  readonly number: number;
  /**
   * The request's first key, and which request of this site and key it is, without those that a
   * fault has failed. Schedules up to release 0.12.0 lack both.
   */
  readonly key?: string;
  readonly keyNumber?: number;
  readonly moment: Moment;
  readonly variant: Variant;
  /** The longest wait or stop. It does not limit a cut, which lasts until its client gives up. */
  readonly seconds: number;
  /** Whether a split at a raw key must leave a border that a transactional client can decode. */
  readonly encodesBorder?: boolean;
}

/** Later faults of a run are counted, but not saved. */
export const MAX_FAULTS = 10_000;

/** 0 if the choice is impossible at this request. */
export const weightAt = ({ weight, at }: Choice, target: Target): number =>
  weight * Number(at(target));

/** Undefined if the fault cannot act at this request. */
export const choiceOf = ({ kind, moment, variant }: Fault, target: Target): Choice | undefined =>
  CATALOG[kind].choices.find(
    (one) => one.moment === moment && one.variant === variant && weightAt(one, target) > 0,
  );
