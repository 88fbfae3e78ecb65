/**
 * Colours the output of commands. Colour is added only when writing to a terminal, and the text
 * stays the same.
 */
import { styleText } from "node:util";

type Format = "bold" | "dim" | "red" | "green" | "yellow";
export type Style = Format | readonly Format[];

const TINTS: readonly (readonly [what: RegExp, style: Style])[] = [
  [/^PASS\b/gm, ["bold", "green"]],
  [/^FAIL\b/gm, ["bold", "red"]],
  [/^.* is violated at .*$/gm, "red"],
  [/^violated: .*$/gm, "red"],
  [/^expected unavailability: .*$/gm, "yellow"],
  [/^(?:replay|shrink|debug|draw|html): +(?=npm |npx |rutile )/gm, "dim"],
  // Roles in the debugger's tables.
  [/(?<=^(?:region \d+ +\d+|members) +)leader\b/gm, "green"],
  [/(?<=^(?:region \d+ +\d+|members) +)(?:pre_)?candidate\b/gm, "yellow"],
  [/^ *\d+\.\d{3,6}s(?: #\d+)?(?= )/gm, "dim"],
];

/** Whether a stream's reader wants colours: a terminal, unless NO_COLOR is set (no-color.org). */
export const wantsColour = (stream: NodeJS.WriteStream): boolean =>
  stream.isTTY && (process.env["NO_COLOR"] ?? "") === "";

/** Styles `text` unconditionally. The caller checks `wantsColour`. */
export const painted = (style: Style, text: string): string =>
  styleText([style].flat(), text, { validateStream: false });

/** Colours the verdicts, violations, roles and times in `text`. */
export function tinted(text: string): string {
  return TINTS.reduce(
    (done, [what, style]) => done.replaceAll(what, (found) => painted(style, found)),
    text,
  );
}
