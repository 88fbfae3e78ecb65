/** GBK and GB18030 from the platform's decoders. The encoders are their inverses. */
import type { Charset, ChineseCharset } from "../../engine/coprocessor/expression/ports.ts";
import type { Bytes } from "../../engine/coprocessor/types/value.ts";

/** Among the four-byte codes of GB18030: how many are below U+10000, and the index of U+10000. */
const BASIC_CODES = 39_420;
const FIRST_SUPPLEMENTARY_CODE = 189_000;
/** Private use, and the two-byte codes that later editions of GB18030 took from it. */
const NOT_IN_GBK = /[\p{Co}\u1e3f\u9fb4-\u9fbb\ufe10-\ufe19]/u;

export function loadCharset(name: ChineseCharset): Charset {
  const decoder = new TextDecoder("gb18030", { fatal: true });
  const decode = (character: Bytes): number | undefined => {
    if (character.startsWith("\x80") || (name === "gbk" && character.length > 2)) return undefined;
    try {
      const text = decoder.decode(Buffer.from(character, "latin1"));
      return name === "gbk" && NOT_IN_GBK.test(text) ? undefined : text.codePointAt(0);
    } catch {
      return undefined;
    }
  };
  const codes = new Map<number, Bytes>();
  for (const code of basicCodes()) {
    const point = decode(code);
    if (point !== undefined && !codes.has(point)) codes.set(point, code);
  }
  // MySQL's GBK has no euro sign.
  if (name === "gbk") codes.delete(0x20ac);
  const encode = (point: number): Bytes | undefined =>
    name === "gb18030" && point > 0xffff
      ? fourByteCode(FIRST_SUPPLEMENTARY_CODE + point - 0x10000)
      : codes.get(point);
  return { encode, decode };
}

function* basicCodes(): Iterable<Bytes> {
  for (let byte = 0; byte < 0x80; byte++) yield String.fromCharCode(byte);
  for (let lead = 0x81; lead < 0xff; lead++) {
    for (let trail = 0x40; trail < 0xff; trail++)
      if (trail !== 0x7f) yield String.fromCharCode(lead, trail);
  }
  for (let index = 0; index < BASIC_CODES; index++) yield fourByteCode(index);
}

function fourByteCode(index: number): Bytes {
  const digit = (unit: number, base: number): number => Math.floor(index / unit) % base;
  return String.fromCharCode(
    0x81 + digit(12_600, 126),
    0x30 + digit(1260, 10),
    0x81 + digit(10, 126),
    0x30 + digit(1, 10),
  );
}
