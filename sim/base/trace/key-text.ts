/** Shows the keys of typed data as tuples, also in the forms in which servers hold them. */
import { escaped, type Key } from "../../../engine/base/bytes.ts";
import {
  decodeMemcomparable,
  readDescendingSuffix,
  SUFFIX_BYTES,
} from "../../../engine/base/memcomparable.ts";
import { likelyTupleText } from "../../../engine/base/tuple-text.ts";
import { keyText } from "../../../client/core/bytes.ts";

/** The prefixes of a keyspace, and of a program's further embedded database. */
// oxlint-disable-next-line no-control-regex
const PREFIXES = /^(?:[rx]\0(..))?(?:\xff{4}db\0{6}(..))?/s;

/** A client's key: its tuple, or else its text. */
export const clientKeyText = (key: Key): string => tupleIn(key) ?? keyText(key);

/** Any key of a server: its tuple, or else its bytes in quotes. */
export const quotedKey = (key: Key): string => storedTupleText(key) ?? `"${escaped(key)}"`;

/** The tuple in a client's key, a region's boundary or a stored key; undefined if it has none. */
export function storedTupleText(key: Key): string | undefined {
  const decoded = decodeMemcomparable(key);
  const tuple = decoded.ok ? tupleIn(decoded.key) : undefined;
  if (!decoded.ok || tuple === undefined) return tupleIn(key);
  if (decoded.end === key.length) return tuple;
  const isVersion = key.length - decoded.end === SUFFIX_BYTES;
  return isVersion ? `${tuple}@${readDescendingSuffix(key, decoded.end)}` : undefined;
}

function tupleIn(key: Key): string | undefined {
  const [prefix = "", keyspace, database] = PREFIXES.exec(key) ?? [];
  const rest = key.slice(prefix.length) as Key;
  const place = numbered("keyspace", keyspace) + numbered("database", database);
  const whole = likelyTupleText(rest);
  if (whole !== undefined) return place + whole;
  // A scan's bound is a tuple and one more byte.
  const last = rest.slice(-1) as Key;
  const bound = "\0\xfe\xff".includes(last) ? likelyTupleText(rest.slice(0, -1) as Key) : undefined;
  return bound && `${place}${bound}+${escaped(last)}`;
}

const numbered = (what: string, id: string | undefined): string =>
  id === undefined ? "" : `${what} ${id.charCodeAt(0) * 256 + id.charCodeAt(1)} `;
