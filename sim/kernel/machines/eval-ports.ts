/**
 * The coprocessor's ports on a simulated store. They are small deterministic substitutes: digests,
 * character sets, weights and zones have the shape of the real ones, but not their values.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { crc64 } from "../../../engine/base/checksum.ts";
import { compileOffloaded } from "../../../engine/coprocessor/compile/offloaded.ts";
import type { Charset, EvalPorts } from "../../../engine/coprocessor/expression/ports.ts";
import { bytesOf } from "../../../engine/coprocessor/text/utf8.ts";
import type { Zone } from "../../../engine/coprocessor/evaluation/zone.ts";

/** Has New York's daylight saving time of 2024, and none in other years. */
export const SIMULATED_ZONE = "Simulated/Daylight";

const ZONE: Zone = {
  offsetAt: (seconds) => (seconds >= 1_710_054_000 && seconds < 1_730_613_600 ? -4 : -5) * 3600,
};

/** ASCII, and two bytes for the other code points below 0x2000. */
const CHARSET: Charset = {
  encode(point) {
    if (point < 0x80) return String.fromCharCode(point);
    if (point >= 0x2000) return undefined;
    return String.fromCharCode(0x80 | (point >> 6), 0x40 | (point & 0x3f));
  },
  decode(character) {
    const [first, second] = [character.charCodeAt(0), character.charCodeAt(1)];
    if (first < 0x80) return first;
    return second >> 6 === 1 ? ((first & 0x7f) << 6) | (second & 0x3f) : undefined;
  },
};

const upper = (point: number): string => bytesOf(String.fromCodePoint(point).toUpperCase());
const lower = (point: number): string => bytesOf(String.fromCodePoint(point).toLowerCase());

export const SIMULATED_PORTS: EvalPorts = {
  // The simulator's values are short, so its limit is low. The other thread takes one pause.
  offload: {
    inlineWork: 2048,
    prepare(plan) {
      let evaluate: ReturnType<typeof compileOffloaded> | undefined;
      return function* (values) {
        yield;
        return (evaluate ??= compileOffloaded(plan, SIMULATED_PORTS))(values);
      };
    },
  },
  zones: (name) => (name === SIMULATED_ZONE ? ZONE : undefined),
  randomBytes: (count) => new Uint8Array(count),
  hash: (name, data) => crc64(keyToBytes((name + data) as Key)).toString(16),
  charset: () => CHARSET,
  weights: () => upper,
  gb18030Case: (to) => (to === "upper" ? upper : lower),
  regexp(pattern) {
    const [prefix = "", flags = ""] = /^\(\?([ims]+)\)/.exec(pattern) ?? [];
    try {
      const compiled = new RegExp(pattern.slice(prefix.length), `gu${flags}`);
      return {
        bytes: pattern.length,
        cacheBytes: () => 0,
        clearCache: () => undefined,
        test: (text) => text.search(compiled) >= 0,
        matches: (text) =>
          Array.from(text.matchAll(compiled), (groups) => ({
            start: groups.index,
            end: groups.index + groups[0].length,
            group: (index) => (index < groups.length ? (groups[index] ?? "") : undefined),
          })),
      };
    } catch {
      return { error: "invalid pattern" };
    }
  },
};
