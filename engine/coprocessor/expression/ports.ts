/** What evaluation takes from the platform. The simulator supplies deterministic ones. */
import type { Expr } from "../../protocol/gen/tipb.ts";
import type { ZoneSource } from "../evaluation/zone.ts";
import type { FieldType } from "../types/field-type.ts";
import type { Bytes, Value } from "../types/value.ts";
import type { EvalBudget, Steps } from "../evaluation/budget.ts";
import type { EvalSettings, Warning } from "./settings.ts";

export type HashName = "md5" | "sha1" | "sha224" | "sha256" | "sha384" | "sha512";
export type ChineseCharset = "gbk" | "gb18030";
export type WeightTable =
  "general_ci" | "unicode_ci" | "0900_ai_ci" | "gbk_chinese_ci" | "gb18030_chinese_ci";

export interface Charset {
  /** Undefined if the character set lacks the character. */
  readonly encode: (codePoint: number) => Bytes | undefined;
  /** The code point of one encoded character, if it is valid. */
  readonly decode: (character: Bytes) => number | undefined;
}

export interface RegexpMatch {
  /** Offsets in UTF-16 units. */
  readonly start: number;
  readonly end: number;
  /**
   * Returns one of the groups 0 to 9, where 0 is the whole match. Undefined if the pattern has no
   * such group. Valid until the next match is read.
   */
  readonly group: (index: number) => string | undefined;
}

/** Works on text, not on byte strings. Searches charge all but one pass over the text. */
export interface Regexp {
  /** An estimate of its memory, without the cache. */
  readonly bytes: number;
  readonly cacheBytes: () => number;
  readonly clearCache: () => void;
  readonly test: (text: string) => boolean;
  readonly matches: (text: string) => Iterable<RegexpMatch>;
}

/** An expression with all that another thread needs to compile it. */
export interface OffloadedPlan {
  readonly expr: Expr;
  readonly types: readonly FieldType[];
  readonly settings: Omit<EvalSettings, "zone">;
}

/** The value of one row, or its `SqlError`. */
export type OffloadedResult =
  | {
      readonly ok: true;
      readonly value: Value;
      readonly warnings: readonly Warning[];
      readonly warningCount: number;
      readonly work: number;
    }
  | { readonly ok: false; readonly code: number; readonly message: string };

/** Runs `compileOffloaded` on another thread. */
export interface Offload {
  /** The work that one row may take on the store's thread. */
  readonly inlineWork: number;
  /** The steps for a row pause at least once, and until its result has come. */
  readonly prepare: (plan: OffloadedPlan) => (values: readonly Value[]) => Steps<OffloadedResult>;
}

export interface EvalPorts {
  /** Without this port, every row is evaluated on the store's thread. */
  readonly offload?: Offload;
  readonly zones: ZoneSource;
  readonly randomBytes: (count: number) => Uint8Array;
  /** The digest in lower-case hexadecimal. */
  readonly hash: (name: HashName, data: Bytes) => string;
  readonly charset: (name: ChineseCharset) => Charset;
  /** Maps a character to its part of a sort key. */
  readonly weights: (table: WeightTable) => (codePoint: number) => Bytes;
  /** Maps a character to the UTF-8 of its other case, by the rules of MySQL for GB18030. */
  readonly gb18030Case: (to: "upper" | "lower") => (codePoint: number) => Bytes;
  /** Compiles RE2 syntax, or says why it is invalid. Compiling and searching charge `budget`. */
  readonly regexp: (pattern: string, budget: EvalBudget) => Regexp | { readonly error: string };
}
