/** What the user has asked for, and the statuses with which the command answers. */
import type { Seeds } from "../../sim/frontends/campaign/plan.ts";
import type { ClusterFlags } from "../cluster/settings.ts";
import type { Kind } from "../faults/kinds.ts";

export interface Options extends ClusterFlags {
  /** Empty if the cluster only serves. */
  readonly program: readonly string[];
  readonly setup?: string;
  readonly check?: string;
  readonly timeoutMs: number;
  /** Each has the form `NAME=VALUE`. */
  readonly env?: readonly string[];
  readonly seeds: Seeds;
  readonly kinds: readonly Kind[];
  readonly jobs?: number;
  readonly keepGoing?: true;
  readonly replay?: string;
  readonly shrink?: true;
  readonly repeats?: number;
  readonly out?: string;
  readonly verbose?: true;
}

export const PASSED = 0;
export const FAILED = 1;
/** A run could not be made, or has tested nothing. */
export const NO_VERDICT = 2;
