/** What a step of `tikv` works on, and what it returns. */
import type { Cluster } from "../cluster/rutile.ts";
import type { System } from "./systems.ts";

export interface Outcome {
  /** The calls or rows among which the CPU time is divided. */
  readonly count: number;
  readonly failed?: number;
  readonly p99Ms?: number;
  /** The longest time in which no call succeeded. */
  readonly pauseMs?: number;
}

/** A running system, and the client that calls it. */
export interface Side<Client> {
  readonly system: System;
  readonly cluster: Cluster;
  readonly client: Client;
}

export interface Turn {
  /** Counts from 0. */
  readonly round: number;
  readonly rounds: number;
  readonly rows: number;
  readonly seconds: number;
  readonly scale: number;
}

export interface Step<Client> {
  readonly title: string;
  /**
   * A `repeated` step first warms up. A `needed` one makes the data, and runs even if it is not
   * selected. A `fault` runs `once` too, and its CPU time is not compared.
   */
  readonly kind: "repeated" | "needed" | "each-round" | "once" | "fault";
  /**
   * A turn lasts until the disk is quiet, and the last one reports the space that the rows take.
   */
  readonly isBulk?: boolean;
  run(side: Side<Client>, turn: Turn): Promise<Outcome>;
  /** Runs after the last round. */
  end?(side: Side<Client>): Promise<unknown>;
}

export interface Data {
  readonly rows: number;
  /** A file whose lines replace the site's records. */
  readonly values?: string | undefined;
}

/** Steps, and how to start the client that they use. */
export interface Workload<Client extends AsyncDisposable = AsyncDisposable> {
  readonly steps: readonly Step<Client>[];
  /** Returns what this machine lacks to run it, if anything. */
  lacks(): Promise<string | undefined>;
  connect(cluster: Cluster, data: Data, directory: string): Promise<Client>;
}
