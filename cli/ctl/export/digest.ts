/** The last line of an export of keys, which tells an import that the file is as it was written. */
import { createHash } from "node:crypto";
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { isFields, parseJson } from "./record.ts";

const START = '{"sha256":';

export class LineDigest {
  /**
   * Of the lines that `read` has got. A file is `edited` if it has a digest that does not match.
   */
  state: "absent" | "edited" | "matching" = "absent";
  /** The range of which the file has every key. Undefined unless the digest matches. */
  whole: KeyRange | undefined;
  readonly #hash = createHash("sha256");

  /** `text` consists of whole lines with their line feeds. */
  add(text: string): void {
    this.#hash.update(text);
  }

  /** `whole` is undefined if keys may be lost. */
  lastLine(whole: KeyRange | undefined): string {
    const range = whole && [whole.start, whole.end].map((key) => btoa(key));
    return JSON.stringify({ sha256: this.#hash.copy().digest("hex"), range });
  }

  /** Takes the next line that is not blank, without its end. Returns whether it is a digest. */
  read(line: string): boolean {
    const isDigest = line.startsWith(START);
    if (isDigest || this.state === "matching") [this.state, this.whole] = ["edited", undefined];
    if (isDigest) {
      const json = parseJson(line, "");
      const whole = isFields(json) ? rangeOf(json["range"]) : undefined;
      if (line === this.lastLine(whole)) [this.state, this.whole] = ["matching", whole];
    }
    this.add(`${line}\n`);
    return isDigest;
  }
}

function rangeOf(json: unknown): KeyRange | undefined {
  if (!Array.isArray(json) || json.length !== 2) return undefined;
  const [start, end] = json.map((one) => Buffer.from(String(one), "base64").toString("latin1"));
  return { start: start as Key, end: end as Key };
}
