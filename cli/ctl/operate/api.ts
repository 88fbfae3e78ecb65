/** What the commands that operate a cluster share: calls to PD's HTTP API, checks and waiting. */
import { setTimeout as sleep } from "node:timers/promises";
import { ClientError } from "../../../client/core/errors.ts";
import { printable } from "../../../runtime/printable.ts";
import { parseJson } from "../../../runtime/text-file.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { HttpFailure, pdRequest } from "../../common/pd-http.ts";
import { readFileBytes, usage } from "../live/input.ts";
import { note, print } from "../live/output.ts";
import { type Session, type SessionFlags, withSession } from "../live/session.ts";

export interface OperateFlags extends SessionFlags {
  /** The time to wait, in milliseconds. */
  readonly wait?: number;
  readonly yes?: true;
  readonly force?: true;
}

export interface Progress {
  readonly isDone: boolean;
  readonly text: string;
}

const PREFIX = "/pd/api/v1/";
const POLL_MS = 1000;
const SHOWN_REASONS = 8;
/** Causes of a failure after which the request has not reached a leader. */
const NOT_SENT = /^no PD leader|connection refused/;

export const segment = (name: string): string =>
  /^\.{0,2}$/.test(name) ? usage(`"${name}" is not a name`) : encodeURIComponent(name);

/** `path` is below `/pd/api/v1/`. */
export const read = <T>({ connection }: Session, path: string): Promise<T> =>
  request(connection, path, "GET");

export async function change(
  { connection }: Session,
  method: "POST" | "DELETE",
  path: string,
  body?: unknown,
): Promise<void> {
  await request(connection, path, method, body).catch((error: unknown) => {
    if (!isUnavailable(error) || NOT_SENT.test(error.message)) throw error;
    throw new CommandError(EXIT.undetermined, `${error.message}. The change may still be applied`);
  });
}

const request = <T>(to: Connection, path: string, method: string, body?: unknown): Promise<T> =>
  pdRequest<T>(to, PREFIX + path, { method, body }).catch((error: unknown) => {
    throw error instanceof HttpFailure && error.httpStatus === 404
      ? new CommandError(EXIT.negative, error.message)
      : error;
  });

export const isUnavailable = (error: unknown): error is Error =>
  error instanceof CommandError
    ? error.status === EXIT.unavailable
    : error instanceof ClientError && error.reason === "timeout";

export function notFound(what: string): never {
  throw new CommandError(EXIT.negative, `${what} not found`);
}

/** A command that is one request. `result` says what it has done. */
export async function submit(
  flags: SessionFlags,
  result: string,
  method: "POST" | "DELETE",
  path: string,
  body?: unknown,
): Promise<void> {
  await withSession(flags, (session) => change(session, method, path, body));
  report(flags, { isDone: true, text: result });
}

/** An unfinished result has status 1 if the command was to wait for it. */
export function report(flags: OperateFlags, { isDone, text }: Progress, more: object = {}): void {
  if (!isDone && flags.wait !== undefined) process.exitCode = EXIT.negative;
  print(flags, { done: isDone, result: text, ...more }, () => [text]);
}

export const firstOf = (reasons: readonly string[]): readonly string[] =>
  reasons.length <= SHOWN_REASONS
    ? reasons
    : [...reasons.slice(0, SHOWN_REASONS), `and ${reasons.length - SHOWN_REASONS} more`];

/** Refuses `action` for the reasons that `check` finds. `--force` skips the check. */
export async function guard(
  flags: OperateFlags,
  action: string,
  check: () => Promise<readonly string[]> | readonly string[],
): Promise<void> {
  const reasons = flags.force ? [] : await check();
  if (reasons.length === 0) return;
  const causes = reasons.join("; ");
  throw new CommandError(EXIT.refused, `cannot ${action}: ${causes} (--force skips this check)`);
}

/** Each call of the result gives the flags with what is left of `--wait`. */
export function countdown<Flags extends OperateFlags>(flags: Flags): () => Flags {
  if (flags.wait === undefined) return () => flags;
  const deadline = performance.now() + flags.wait;
  return () => ({ ...flags, wait: Math.max(0, deadline - performance.now()) });
}

/** Lets Ctrl-C say `text` before it ends the process, while `work` runs. */
export function onInterrupt<T>(text: string, work: Promise<T>): Promise<T> {
  const interrupt = (): void => {
    process.stderr.write(`interrupted: ${printable(text)}\n`);
    process.kill(process.pid, "SIGINT");
  };
  process.once("SIGINT", interrupt);
  return work.finally(() => process.off("SIGINT", interrupt));
}

/**
 * Repeats `attempt` until it is done or `--wait` has passed, and shows its text when that changes.
 * Each attempt connects again, because members may restart meanwhile.
 */
export async function poll<T extends Progress>(
  flags: OperateFlags,
  attempt: (session: Session) => Promise<T>,
): Promise<T | (Progress & { readonly isUnknown: true })> {
  const deadline = performance.now() + (flags.wait ?? 0);
  for (let shown = ""; ;) {
    const progress = await withSession(flags, attempt).catch((error: unknown) => {
      if (!isUnavailable(error)) throw error;
      return { isDone: false, isUnknown: true, text: error.message } as const;
    });
    const leftMs = deadline - performance.now();
    if (progress.isDone || leftMs <= 0) return progress;
    if (progress.text !== shown) note(flags, `waiting: ${printable(progress.text)}`);
    shown = progress.text;
    await sleep(Math.min(POLL_MS, leftMs));
  }
}

/** `-` is standard input. */
export async function readJsonFile(path: string): Promise<unknown> {
  const bytes = await readFileBytes(path, path);
  try {
    return parseJson(bytes);
  } catch (error) {
    return usage(`${path}: ${(error as Error).message}`);
  }
}
