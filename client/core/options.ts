/**
 * Checks of option objects. A wrong value is `misuse`, and so is an unknown name, because the call
 * would not do what it says. An option of another call of the same client is ignored, so that a
 * program may share one object among its calls.
 */
import { nearestName } from "../../engine/base/spelling.ts";
import { isAbsent, isObject, misuse } from "./arguments.ts";
import { ClientError } from "./errors.ts";
import type { Observer, Priority, Signal } from "./ports.ts";

export interface OptionRule {
  /** Set if an undefined value is a mistake: what the call would then do to more keys. */
  readonly ifUndefined?: string;
  /** Completes "NAME must be ...". */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  /** What other libraries call it, separated by spaces. */
  readonly aliases: string;
}

export type OptionRules = Readonly<Record<string, OptionRule>>;

export const rule = (
  expected: string,
  accepts: OptionRule["accepts"],
  aliases = "",
): OptionRule => ({ expected, accepts, aliases });

const number = (aliases: string): OptionRule =>
  rule("a number", (value) => typeof value === "number", aliases);
/** Only `true` turns a flag on, so 0 and "" do what they say. */
const flag = (aliases: string): OptionRule =>
  rule(
    "true or false",
    (value) => typeof value === "boolean" || value === 0 || value === "",
    aliases,
  );
const key = (aliases: string): OptionRule =>
  rule(
    "a string or a Uint8Array",
    (value) => typeof value === "string" || ArrayBuffer.isView(value),
    aliases,
  );

/** An object with named fields: no array, map, bytes or promise. */
export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  isObject(value) && !(Symbol.iterator in value) && typeof value["then"] !== "function";

export const isSignal = (value: unknown): boolean =>
  isObject(value) &&
  typeof value["addEventListener"] === "function" &&
  typeof value["removeEventListener"] === "function";

export const CALL_RULES: OptionRules = {
  timeoutMs: number("timeout timeoutMillis timeoutSeconds deadline deadlineMs"),
  signal: rule("an AbortSignal", isSignal, "abortSignal"),
};

/** Ten years. A larger number is more likely a time than a duration. */
const MAX_EXPIRE_IN_MS = 315_576_000_000;

export const PUT_RULES: OptionRules = {
  ...CALL_RULES,
  expireInMs: rule(
    `a duration in milliseconds above 0 and up to ${MAX_EXPIRE_IN_MS} (10 years)`,
    (value) => typeof value === "number" && value > 0 && value <= MAX_EXPIRE_IN_MS,
  ),
};

const RANGE_RULES: OptionRules = {
  ...CALL_RULES,
  prefix: { ...key("keyPrefix startsWith match pattern"), ifUndefined: "cover all prefixes" },
  start: key(
    "startKey startAt startAfter from begin after cursor gt gte min lower lowerBound range key offset skip includeStart",
  ),
  end: key("endKey endAt to stop until before lt lte max upper upperBound includeEnd inclusive"),
};

export const SCAN_RULES: OptionRules = {
  ...RANGE_RULES,
  start: key("startKey startAt from begin gte min lower lowerBound range key includeStart"),
  after: key("startAfter cursor gt offset skip"),
  limit: number("count take maxResults"),
  reverse: flag("desc descending backward backwards order direction"),
  keysOnly: flag("onlyKeys"),
  pageSize: number(""),
};

export const WATCH_RULES: OptionRules = {
  ...RANGE_RULES,
  start: key("startKey startAt begin gte min lower lowerBound range key"),
  from: rule(
    "a bigint, such as a commitTs",
    (value) => typeof value === "bigint",
    "since after commitTs startTs timestamp revision startRevision checkpoint resumeAfter cursor",
  ),
  snapshot: flag("initial withSnapshot"),
  progress: flag("progressNotify heartbeat"),
  holdMs: number("hold gcTtl"),
  bufferBytes: number("buffer bufferSize"),
};

export const RAW_RULES: OptionRules = {
  ...CALL_RULES,
  columnFamily: rule('"default", "lock" or "write"', (value) => typeof value === "string", "cf"),
};

export const RAW_PUT_RULES: OptionRules = {
  ...RAW_RULES,
  ttlSeconds: number(
    "ttl ttlMs ttlSec ttlSecs ex px expire expires expiresIn expireIn expiry expirationTtl",
  ),
};

export const RAW_SCAN_RULES: OptionRules = { ...RAW_RULES, ...SCAN_RULES };

export const COPROCESSOR_RULES: OptionRules = {
  ...RANGE_RULES,
  data: key("args argument input payload"),
  version: rule('a requirement such as "^1.2"', (value) => typeof value === "string", "versionReq"),
  concurrency: number("parallelism"),
  atMostOnce: flag("once"),
};

export const SNAPSHOT_RULES: OptionRules = {
  ...CALL_RULES,
  isolation: rule(
    '"snapshot", "serializable" or "read_committed"',
    (value) => value === "snapshot" || value === "serializable" || value === "read_committed",
    "isolationLevel serializable",
  ),
  replicaRead: rule(
    '"leader", "follower" or "any" (matchLabels selects the nearest replica)',
    (value) => value === "leader" || value === "follower" || value === "any",
    "followerRead",
  ),
  staleRead: flag("stale"),
  matchLabels: rule(
    'store labels such as { zone: "a" }',
    (value) => isRecord(value) && Object.values(value).every((text) => typeof text === "string"),
    "matchStoreLabels",
  ),
  separate: flag("independent autonomous requiresNew"),
};

const isPriority = (value: unknown): value is Priority =>
  value === "low" || value === "normal" || value === "high";

export const PRIORITY_RULE: OptionRule = rule('"low", "normal" or "high"', isPriority);

export const priorityOf = (options: unknown): Priority | undefined => {
  const priority = isObject(options) ? options["priority"] : undefined;
  return isPriority(priority) ? priority : undefined;
};

export const BEGIN_RULES: OptionRules = {
  ...SNAPSHOT_RULES,
  pessimistic: flag("isPessimistic optimistic mode"),
  asyncCommit: flag("useAsyncCommit"),
  onePC: flag("onePhase tryOnePc"),
  lockTtlMs: number("lockTtl"),
  priority: PRIORITY_RULE,
};

export const RETRY_RULES: OptionRules = {
  ...BEGIN_RULES,
  attempts: number("retry retries maxRetries maxAttempts"),
  awaitOutcome: flag(""),
};

export const DELETE_RANGE_RULES: OptionRules = {
  ...RETRY_RULES,
  ...RANGE_RULES,
  start: { ...RANGE_RULES["start"]!, ifUndefined: "delete from the first key on" },
  end: { ...RANGE_RULES["end"]!, ifUndefined: "delete up to the last key" },
};

/** All options of a client. Programs share one object among its calls. */
export const RAW_CLIENT_RULES: OptionRules = { ...RAW_PUT_RULES, ...SCAN_RULES };
export const TXN_CLIENT_RULES: OptionRules = { ...RETRY_RULES, ...SCAN_RULES };

interface Protection {
  readonly isolation?: string | undefined;
  readonly pessimistic?: boolean | undefined;
  readonly separate?: boolean | undefined;
}

/** A call with a range must not ignore these options of a scan: it would cover other keys. */
const NARROWING: ReadonlySet<string> = new Set(["after", "limit", "reverse"]);

const MAX_WARNINGS = 100;

export class OptionChecker {
  readonly #known: OptionRules;
  readonly #warn: ((message: string) => void) | undefined;
  readonly #warned = new Set<string>();
  readonly #useSignal: Observer["useSignal"] | undefined;

  constructor(
    known: OptionRules,
    warn: ((message: string) => void) | undefined,
    useSignal?: Observer["useSignal"],
  ) {
    this.#useSignal = useSignal;
    this.#known = known;
    this.#warn = warn;
  }

  check(options: unknown, rules: OptionRules): void {
    if (!isRecord(options)) misuse("options", "an object", options);
    if (isSignal(options) && "aborted" in options) misuse("options", "{ signal }", options);
    for (const name of Object.keys(options)) {
      const value = options[name];
      const found = Object.hasOwn(rules, name) ? rules[name] : undefined;
      if (isAbsent(value)) {
        if (found?.ifUndefined !== undefined) throw undefinedBound(name, value, found.ifUndefined);
      } else if (found !== undefined) {
        if (!found.accepts(value)) misuse(name, found.expected, value);
        if (name === "signal") this.#useSignal?.(value as Signal);
      } else if (!Object.hasOwn(this.#known, name) || (NARROWING.has(name) && "start" in rules)) {
        const remedy = remedyFor(name, rules, this.#known);
        throw new ClientError("misuse", `unknown option ${JSON.stringify(name)}: ${remedy}`);
      }
    }
  }

  /**
   * As `check`, for a call in a transaction that was begun with `begun`. The call may repeat the
   * options of its transaction, but it must not ask for more.
   */
  checkInTransaction(options: unknown, rules: OptionRules, begun: Protection): void {
    this.check(options, rules);
    const { isolation, pessimistic, separate } = options as Protection;
    if (isolation === "serializable" && (begun.isolation ?? isolation) !== isolation)
      throw notOfCall("isolation");
    if (pessimistic === true && begun.pessimistic !== true) throw notOfCall("pessimistic");
    if (separate === true && begun.separate !== true) throw notOfCall("separate");
  }

  /** Reports what does not stop the call, and changes no result. */
  warnOnce(message: string): void {
    if (this.#warned.has(message) || this.#warned.size === MAX_WARNINGS) return;
    this.#warned.add(message);
    this.#warn?.(`rutile/client ${message}`);
  }
}

const undefinedBound = (name: string, value: unknown, effect: string): ClientError =>
  new ClientError(
    "misuse",
    `${name} is ${String(value)}, so the call would ${effect}. If that is intended, leave the option out`,
  );

const notOfCall = (name: string): ClientError =>
  new ClientError(
    "misuse",
    `the option ${name} has no effect on a call in a transaction: pass it to a method of the client, such as transaction()`,
  );

function remedyFor(name: string, rules: OptionRules, known: OptionRules): string {
  const isExpiry =
    /^(?:expir|ttl)/i.test(name) ||
    intendedOption(name, RAW_PUT_RULES) === "ttlSeconds" ||
    intendedOption(name, PUT_RULES) === "expireInMs";
  if (isExpiry && Object.hasOwn(known, "ttlSeconds")) return "pass ttlSeconds to a raw put";
  if (isExpiry && Object.hasOwn(known, "attempts")) return "pass expireInMs to put or insert";
  const meant = intendedOption(name, rules);
  return meant === undefined ? `the options are ${Object.keys(rules).join(", ")}` : `use ${meant}`;
}

function intendedOption(name: string, rules: OptionRules): string | undefined {
  const word = name.toLowerCase().replaceAll(/[-_]/g, "");
  const aliased = Object.entries(rules).find(
    ([, { aliases }]) => aliases !== "" && aliases.toLowerCase().split(" ").includes(word),
  );
  // Short words are one edit apart by chance: `env` is no misspelt `end`.
  const candidates = Object.keys(rules).filter((option) => option.length > 3 || option === word);
  return aliased?.[0] ?? nearestName(name, candidates);
}
