/** Keeps users' keys and values out of logs. An index's key is a field's value, such as a token. */
import { createHmac, randomBytes } from "node:crypto";

/** Users' data is logged whole, as a digest, as `?`, or within `‹›`. */
export type Redaction = "off" | "digest" | "on" | "marker";

export type Fields = Readonly<Record<string, string | number | boolean | bigint | undefined>>;

/** Without a secret, a reader of the log could try all short codes or known addresses. */
const SECRET = randomBytes(16);

/**
 * Where an error's text may go on with a key: after its name, or in quotes, as a tuple or in hex.
 */
const KEY_IN_TEXT = /(?<=\b(?:keys?|primary|prefix):? )|["[]|(?<![\w-])[\da-f]{16,}\b/i;
const KEYS_IN_JSON = /(?<="(?:(?:start|end)_key|(?:split_)?keys)"\s*:\s*)(?:"[^"]+"?|\[[^\]]+\]?)/g;

/**
 * A key or a value may be logged only in one of these fields. Each has what `digest` leaves of it.
 */
const USER_DATA: Readonly<Record<string, (text: string) => string>> = {
  key: digestOf,
  /** The collection, index or table of `key`. */
  in: (text) => text,
  request: (text) => text.replaceAll(KEYS_IN_JSON, digestOf),
  detail: upToFirstKey,
  because: upToFirstKey,
  error: upToFirstKey,
};

export function redacted(fields: Fields, redaction: Redaction): Fields {
  if (redaction === "off") return fields;
  const copy = { ...fields };
  for (const [name, shorten] of Object.entries(USER_DATA)) {
    if (copy[name] === undefined) continue;
    const text = String(copy[name]);
    if (redaction === "digest") copy[name] = shorten(text);
    else copy[name] = redaction === "on" ? "?" : `‹${text.replaceAll(/[‹›]/g, "$&$&")}›`;
  }
  return copy;
}

function digestOf(text: string): string {
  return `#${createHmac("sha256", SECRET).update(text).digest("hex").slice(0, 8)}`;
}

export function upToFirstKey(text: string): string {
  const at = text.search(KEY_IN_TEXT);
  return at < 0 ? text : text.slice(0, at) + digestOf(text.slice(at));
}
