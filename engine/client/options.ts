/**
 * Checks of option objects. A wrong value is `misuse`, and so is an unknown name that stands for an
 * option of the call, because the call would not do what it says. Other names get one warning.
 */
import type { Key } from "../base/bytes.ts";
import { nearestName } from "../base/spelling.ts";
import { isAbsent, isObject, misuse } from "./arguments.ts";
import { type BytesLike, keyOf } from "./bytes.ts";
import { ClientError } from "./errors.ts";
import type { Observer, Priority, Signal } from "./ports.ts";

export interface OptionRule {
  /** Set if older programs may pass a field of their own with this name or a similar one. */
  readonly onlyWarns?: true;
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

/** `expireInMs` has no aliases, because calls that name `ttlSeconds` must keep working. */
export const PUT_RULES: OptionRules = {
  ...CALL_RULES,
  expireInMs: rule(
    `a duration in milliseconds above 0 and up to ${MAX_EXPIRE_IN_MS} (10 years)`,
    (value) => typeof value === "number" && value > 0 && value <= MAX_EXPIRE_IN_MS,
  ),
};

const RANGE_RULES: OptionRules = {
  ...CALL_RULES,
  prefix: key("keyPrefix startsWith match pattern"),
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
};

const isPriority = (value: unknown): value is Priority =>
  value === "low" || value === "normal" || value === "high";

export const PRIORITY_RULE: OptionRule = {
  ...rule('"low", "normal" or "high"', isPriority),
  onlyWarns: true,
};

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

export const DELETE_RANGE_RULES: OptionRules = { ...RETRY_RULES, ...RANGE_RULES };

/** All options of a client. Programs share one object among its calls, which needs no warning. */
export const RAW_CLIENT_RULES: OptionRules = { ...RAW_PUT_RULES, ...SCAN_RULES };
export const TXN_CLIENT_RULES: OptionRules = { ...RETRY_RULES, ...SCAN_RULES };

interface Protection {
  readonly isolation?: string | undefined;
  readonly pessimistic?: boolean | undefined;
}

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
      if (isAbsent(value)) continue;
      const found = Object.hasOwn(rules, name) ? rules[name] : undefined;
      if (found?.onlyWarns === true) {
        if (!found.accepts(value))
          this.warnOnce(`ignores the option ${name}, which is not ${found.expected}`);
      } else if (found !== undefined) {
        if (!found.accepts(value)) misuse(name, found.expected, value);
        if (name === "signal") this.#useSignal?.(value as Signal);
        else this.text(value);
      } else if (!Object.hasOwn(this.#known, name) || (name === "after" && "start" in rules)) {
        // A watch or a plugin call must not ignore a scan's `after`.
        const meant = intendedOption(name, rules);
        // Beside the real option it is the caller's own field.
        const isHarmless =
          meant === undefined ||
          meant === "expireInMs" ||
          rules[meant]?.onlyWarns === true ||
          meant in options ||
          (meant === "after" && "start" in options);
        if (isHarmless) this.warnOnce(ignoredOption(name, this.#known));
        else
          throw new ClientError("misuse", `unknown option ${JSON.stringify(name)}: use ${meant}`);
      }
    }
  }

  /**
   * As `check`, for a call in a transaction that was begun with `begun`. Programs share one object
   * of options among their calls, so it warns only if the transaction gives less than it asks for.
   */
  checkInTransaction(options: unknown, rules: OptionRules, begun: Protection): void {
    this.check(options, rules);
    const { isolation, pessimistic } = options as Protection;
    if (isolation === "serializable" && begun.isolation !== isolation)
      this.warnOnce(ignoredInCall("isolation"));
    if (pessimistic === true && begun.pessimistic !== true)
      this.warnOnce(ignoredInCall("pessimistic"));
  }

  /** Returns a key, a bound or a value, and warns if it is a string that UTF-8 cannot encode. */
  text<T>(given: T): T {
    if (typeof given === "string" && LONE_SURROGATE.test(given)) this.warnOnce(HALF_PAIR);
    return given;
  }

  readonly key: (given: BytesLike) => Key = (given) => keyOf(this.text(given));

  /** Reports a mistake of the caller that does not stop the call. */
  warnOnce(message: string): void {
    if (this.#warned.has(message) || this.#warned.size === MAX_WARNINGS) return;
    this.#warned.add(message);
    this.#warn?.(`rutile/client ${message}`);
  }
}

const LONE_SURROGATE = /\p{Surrogate}/u;
const HALF_PAIR =
  "replaces half of a surrogate pair in a key, bound or value with U+FFFD, so different strings become equal: cut strings between characters, or pass bytes";

const ignoredInCall = (name: string): string =>
  `ignores the option ${name} of a call in a transaction: pass it to transaction() or begin()`;

function ignoredOption(name: string, known: OptionRules): string {
  const text = `ignores the unknown option ${JSON.stringify(name)}`;
  const isExpiry =
    /^(?:expir|ttl)/i.test(name) ||
    intendedOption(name, RAW_PUT_RULES) === "ttlSeconds" ||
    intendedOption(name, PUT_RULES) === "expireInMs";
  if (!isExpiry) return text;
  const option = Object.hasOwn(known, "ttlSeconds")
    ? "ttlSeconds to a raw put"
    : "expireInMs to put or insert";
  return `${text}, so the key will not expire: pass ${option}`;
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
