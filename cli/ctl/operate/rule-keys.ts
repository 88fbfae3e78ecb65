/** The bounds of a rule's key range, which are stored keys in hex, or tuples. */
import { hex, type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { isApiV2 } from "../../../engine/placement/catalog/stores.ts";
import type { Fields } from "../../../server/pd-api/input.ts";
import { parseTuple } from "../../common/tuple.ts";
import { usage } from "../live/input.ts";
import { type SessionFlags, withSession } from "../live/session.ts";
import { allStores, fetchSettings } from "./survey.ts";

/** Replaces `start_key` and `end_key` by hex. */
export type KeyReader = (range: Fields) => Promise<Fields>;

const HEX = /^([\da-f]{2})*$/i;

export const keyReader = (flags: SessionFlags): KeyReader =>
  keyReaderFor(() =>
    withSession(flags, async (session) => {
      if (isApiV2(await allStores(session)))
        usage("with keyspaces, give a bound in hex: its stored key begins with the keyspace");
      return (await fetchSettings(session))["key-type"] === "raw";
    }),
  );

/** The same tuple as both bounds stands for all keys that begin with it. */
export function keyReaderFor(hasRawKeys: () => Promise<boolean>): KeyReader {
  let isRaw: boolean | undefined;
  const stored = async (key: Key): Promise<string> => {
    isRaw ??= await hasRawKeys();
    return hex(isRaw ? key : encodeMemcomparable(key));
  };
  const tupleOf = async (value: unknown, name: string): Promise<Key | undefined> => {
    const text = Array.isArray(value) ? JSON.stringify(value) : value;
    if (typeof text !== "string" || HEX.test(text)) return undefined;
    if (!text.trimStart().startsWith("[")) {
      const encoded = await stored(keyFromBytes(new TextEncoder().encode(text)));
      usage(`${name} must be in hex, or a tuple; the key "${text}" is stored as ${encoded}`);
    }
    const key = parseTuple(text);
    return typeof key === "string"
      ? usage(`${name} is not a tuple such as ["links",1]: ${key}`)
      : keyFromBytes(key);
  };
  return async (range) => {
    const start = await tupleOf(range["start_key"], "start_key");
    const end = await tupleOf(range["end_key"], "end_key");
    return {
      ...range,
      ...(start !== undefined && { start_key: await stored(start) }),
      ...(end !== undefined && {
        end_key: await stored(end === start ? (`${end}\xff` as Key) : end),
      }),
    };
  };
}
