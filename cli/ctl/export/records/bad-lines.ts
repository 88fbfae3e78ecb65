/** Collects the lines that an import refuses, so that the user can correct all in one go. */
import { printable } from "../../../../runtime/printable.ts";
import { shellWord } from "../../../../runtime/system.ts";
import { plural } from "../../../../runtime/text.ts";
import { CommandError } from "../../../common/failure.ts";
import type { BadValue } from "../../../collections/exact-values.ts";
import { LineError } from "../reader.ts";

const MAX_LISTED_LINES = 20;
const MAX_LISTED_NAMES = 30;
const MAX_SHOWN_CHARACTERS = 60;

export class BadLines {
  /** The first ones, in ascending order. */
  readonly #listed: { readonly line: number; readonly error: () => CommandError }[] = [];
  /** One bit for each line, because a line may have several faults. */
  #seen = new Uint8Array(0);
  #count = 0;

  /** Returns whether the line is among the first so far. `error` is called by `refuse`. */
  add(line: number, error: () => CommandError): boolean {
    const [at, bit] = [Math.floor(line / 8), 1 << (line % 8)];
    if (at >= this.#seen.length)
      this.#seen = new Uint8Array(this.#seen.buffer.transfer(2 * at + 1));
    if ((this.#seen[at]! & bit) !== 0) return false;
    this.#seen[at]! |= bit;
    this.#count += 1;
    const place = this.#listed.findLastIndex((one) => one.line < line) + 1;
    this.#listed.splice(place, 0, { line, error });
    this.#listed.splice(MAX_LISTED_LINES);
    return place < MAX_LISTED_LINES;
  }

  /** Runs `work` for one line. Only a `LineError` ends the reading of the file. */
  attempt<T>(line: number, work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof CommandError) || error instanceof LineError) throw error;
      this.add(line, () => error);
      return undefined;
    }
  }

  /** Throws if there are bad lines. It prints them, unless the error can hold the only one. */
  refuse(): void {
    if (this.#count === 0) return;
    const first = this.#listed[0]!.error();
    if (this.#count === 1) throw first;
    this.print();
    const more =
      this.#count > MAX_LISTED_LINES ? `, of which these are the first ${MAX_LISTED_LINES}` : "";
    throw new CommandError(first.status, `the file has ${plural(this.#count, "bad line")}${more}`);
  }

  print(): void {
    for (const { error } of this.#listed)
      process.stderr.write(`error: ${printable(error().message)}\n`);
  }
}

export const brief = (text: string): string => text.slice(0, MAX_SHOWN_CHARACTERS);

/** An option with a user's text, as a shell takes it. */
export const optionText = (option: string, text: string): string =>
  `${option} ${shellWord(brief(text))}`;

/** For a column or field that the schema lacks. */
export const renameOrSkip = (name: string): string =>
  `add ${optionText("--rename", `${name}=FIELD`)}, ` +
  `or leave it out with ${optionText("--types", `${name}=skip`)}`;

export const problemText = (text: string, { message, remedy }: BadValue): string =>
  `${JSON.stringify(brief(text))} ${message}${remedy === undefined ? "" : `: ${remedy}`}`;

export const listed = (names: readonly string[]): string =>
  names.slice(0, MAX_LISTED_NAMES).map(brief).join(", ") +
  (names.length > MAX_LISTED_NAMES ? ", ..." : "");

export const columnsText = (names: readonly string[], noun: string = "column"): string =>
  `${noun}${names.length === 1 ? "" : "s"} ${listed(names)}`;
