/**
 * Decides whether a cell is a value, NULL or left out, as PostgreSQL's `COPY` does: a marker counts
 * only outside quotation marks. Where the file could mean two things, it asks for the marker.
 */
import { BadValue } from "../../../collections/exact-values.ts";
import { optionText } from "./bad-lines.ts";
import { CHOOSE_QUOTING, type Dialect } from "./csv.ts";
import type { Absence } from "./fields.ts";
import type { SourceFlags } from "./options.ts";

/** The cell has a value, which is its text in the column's type. */
export const HAS_VALUE: unique symbol = Symbol("has a value");

/** What databases, R and Spark write for NULL. Each may also be a text. */
const USUAL_MARKERS: ReadonlySet<string> = new Set(["\\N", "NULL", "null", "NA"]);
const LONGEST_MARKER = 4;

/** The rule of one column. */
export class Nulls {
  readonly #absence: Absence;
  readonly #isText: boolean;
  readonly #dialect: Dialect;
  readonly #null: string | undefined;
  readonly #default: string | undefined;
  /** Whether the file has written an empty text of this column as `""`, or as nothing. */
  #quotesEmpty: boolean | undefined;

  /** `isText` says whether the column's type has an empty value. */
  constructor(absence: Absence, isText: boolean, dialect: Dialect, flags: SourceFlags) {
    [this.#absence, this.#isText, this.#dialect] = [absence, isText, dialect];
    this.#null = flags.null ?? (dialect.quoting === "backslash" ? "\\N" : undefined);
    const keepsNull = absence.ofNull === "null" && flags.default === (this.#null ?? "");
    this.#default = absence.isOptional && !keepsNull ? flags.default : undefined;
  }

  /** Undefined leaves the field out. `quotesAll` describes the file. Throws a `BadValue`. */
  meaningOf(
    text: string,
    isQuoted: boolean,
    quotesAll: boolean,
  ): typeof HAS_VALUE | null | undefined {
    const written = isQuoted ? (text === "" ? '""' : undefined) : text;
    if (written === undefined) return HAS_VALUE;
    if (written === this.#default) return undefined;
    if (written === this.#null) return this.#ofNull(written);
    if (text === "") return this.#ofEmpty(written, quotesAll);
    if (this.#null !== undefined || text.length > LONGEST_MARKER || !USUAL_MARKERS.has(text))
      return HAS_VALUE;
    if (text !== "\\N" && this.#absence.ofNull === "refused") return HAS_VALUE;
    const ifText = this.#isText ? `, or ${optionText("--null", "")} if it is a text` : "";
    throw new BadValue(
      "may stand for NULL",
      `add ${optionText("--null", text)} if it does${ifText}`,
    );
  }

  /** Ends the message about a cell that is not of the column's type. */
  adviceFor(text: string): string {
    const mayBeMarker =
      this.#null === undefined && this.#absence.ofNull !== "refused" && /^\D{1,10}$/.test(text);
    return mayBeMarker ? ` (if it stands for NULL, add ${optionText("--null", text)})` : "";
  }

  #ofEmpty(written: string, quotesAll: boolean): typeof HAS_VALUE | null | undefined {
    const { ofNull } = this.#absence;
    if (this.#null !== undefined) return this.#isText ? HAS_VALUE : this.#ofNull(written);
    if (this.#isText && ofNull === "refused") {
      // A spreadsheet writes an empty text as nothing, but a file with both forms has NULLs.
      if ((this.#quotesEmpty ??= written !== "") === (written !== "")) return HAS_VALUE;
      throw new BadValue(
        "is in a column with both NULL and empty texts, but the field allows no null",
        `make it nullable, or add ${optionText("--null", "\\N")} to read both as empty texts`,
      );
    }
    if (this.#isText && quotesAll) {
      throw new BadValue(
        "may be NULL or an empty text, because the file quotes every cell",
        `add ${optionText("--null", written)} for NULL, or ${optionText("--null", "")} for a text`,
      );
    }
    if (this.#isText && written !== "") return HAS_VALUE;
    if (this.#isText && this.#dialect.quoting === "unknown")
      throw new BadValue("may be NULL or an empty text", CHOOSE_QUOTING);
    if (ofNull !== "unknown") return this.#ofNull(written);
    const ifText = this.#isText ? `, ${optionText("--null", "\\N")} for an empty text` : "";
    throw new BadValue(
      "is empty, and no schema says what that means",
      `add ${optionText("--null", written)} for null${ifText}, or ${optionText("--default", written)} to leave the field out`,
    );
  }

  #ofNull(written: string): null | undefined {
    const { ofNull } = this.#absence;
    if (ofNull === "null" || ofNull === "unknown") return null;
    if (ofNull === "absent") return undefined;
    const remedy =
      ofNull === "default"
        ? `add ${optionText("--default", written)} to store its default`
        : "fill the cell, or change the schema";
    throw new BadValue("stands for NULL, which the field does not allow", remedy);
  }
}
