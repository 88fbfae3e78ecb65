/**
 * What a store and a placement member have in common as processes: how they start and how they
 * stop.
 */
import type { LogEffect } from "../../engine/base/log.ts";
import { PROTECTED } from "../../engine/protocol/protections.ts";
import type { Page } from "../../runtime/http/server.ts";
import type { Logger } from "../../runtime/log.ts";

/** A running node. */
export interface RunningNode {
  /** The node's listening addresses by name, for display. */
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

/** A protection can act at every call, so each is logged only this often. */
const PROTECTION_LOG_MS = 60_000;
const protectionLoggedMs = new Map<unknown, number>();

export function logEffect(logger: Logger, { level, message, fields }: LogEffect): void {
  if (message === PROTECTED) {
    const [nowMs, { trait }] = [performance.now(), fields];
    if (nowMs < (protectionLoggedMs.get(trait) ?? -Infinity) + PROTECTION_LOG_MS) return;
    protectionLoggedMs.set(trait, nowMs);
  }
  logger.log(level, message, fields);
}
