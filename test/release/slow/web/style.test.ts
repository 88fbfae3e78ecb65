import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";

const test = suite("the colours of the pages");

const STYLE = fileURLToPath(new URL("../../../../../web/picture/style.css", import.meta.url));

/** What is read, also on panels; and marks on the ground of the picture. By WCAG 2.2, AA. */
const TEXTS = ["text", "soft", "bad", "call", "select"];
const MARKS = ["cone", "fault", "down"];
/** Bands of leaders, on which their names stand in the colour of the ground. */
const BANDS = ["raft", "snapshot", "call", "vote", "other", "olive", "navy", "brown"];

/** By name, as they are defined for a theme. */
function coloursOf(theme: string): ReadonlyMap<string, string> {
  const rule = new RegExp(`data-theme="${theme}"\\] \\{([^}]*--ground[^}]*)\\}`);
  const [, body = ""] = rule.exec(readFileSync(STYLE, "utf8")) ?? [];
  return new Map(
    [...body.matchAll(/--(\w+): (#\w+);/g)].map(([, name = "", hex = ""]) => [name, hex]),
  );
}

function luminance(hex: string): number {
  const digits = hex.length === 4 ? hex.replace(/\w/g, "$&$&") : hex;
  const [red = 0, green = 0, blue = 0] = [1, 3, 5].map((at) => {
    const part = Number.parseInt(digits.slice(at, at + 2), 16) / 255;
    return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

for (const theme of ["light", "dark"]) {
  test(`${theme}: words and marks stand out from their ground`, () => {
    const colours = coloursOf(theme);
    const contrast = (name: string, ground: string): number => {
      const both = [name, ground].map((one) => luminance(colours.get(one) ?? ""));
      return (Math.max(...both) + 0.05) / (Math.min(...both) + 0.05);
    };
    const weak = [
      ...TEXTS.flatMap((name) => ["ground", "panel"].map((on) => [name, on, 4.5] as const)),
      ...BANDS.map((name) => [name, "ground", 4.5] as const),
      ...MARKS.map((name) => [name, "ground", 3] as const),
    ].filter(([name, ground, least]) => !(contrast(name, ground) >= least));
    assert.equal(weak, []);
  });
}

test.run();
