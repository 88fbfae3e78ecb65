/**
 * What a store and a placement member have in common as processes: how they start and how they
 * stop.
 */
import type { LogEffect } from "../../engine/base/log.ts";
import type { Page } from "../http/server.ts";
import type { Logger } from "../log.ts";

/** A running node. */
export interface RunningNode {
  /** Its listening addresses by name, for display. */
  readonly endpoints: Readonly<Record<string, string>>;
  /** Refuses new calls, finishes running ones within a bound, and closes the disk. */
  stop(): Promise<void>;
  /** Answers a GET of its status port, for a supervisor. */
  readonly page?: (target: string) => Promise<Page>;
}

/** Messages between a supervisor and a store. `target` is a path and a query. */
export interface PageRequest {
  readonly target: string;
}

export interface PageReply extends PageRequest {
  readonly page: Page;
}

export type Started =
  | { readonly ok: true; readonly node: RunningNode }
  /** An error message. Nothing is left open. */
  | { readonly ok: false; readonly detail: string };

/** Called once after a fatal error. The process must exit with status 1. */
export type Failed = (reason: string) => void;

/** Running calls get this long when a node is asked to stop. */
export const DRAIN_MS = 3000;

export const logEffect = (logger: Logger, { level, message, fields }: LogEffect): void =>
  logger.log(level, message, fields);
