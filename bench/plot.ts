/** Line plots for the manual, as SVG. Both axes are linear and begin at 0. */

export interface Line {
  readonly name: string;
  readonly points: readonly (readonly [x: number, y: number])[];
  /** Draws it grey, dashed and without markers, as for an ideal. */
  readonly isReference?: boolean;
}

export interface Panel {
  readonly title: string;
  readonly xLabel: string;
  readonly yLabel: string;
  readonly lines: readonly Line[];
}

const WIDTH = 420;
const HEIGHT = 290;
const COLUMNS = 2;
const LEGEND_ROW = 22;
/** The edges of a panel's axes. */
const AREA = { left: 68, right: WIDTH - 20, top: 36, bottom: HEIGHT - 50 };
const MAX_INTERVALS = 6;
/** Okabe and Ito's colours, which colour-blind readers can tell apart. */
const COLOURS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9"];

/** Two panels share a row. Lines of one name share a colour and an entry of the legend. */
export function linePlot(panels: readonly Panel[]): string {
  const entries = new Map(panels.flatMap(({ lines }) => lines.map((line) => [line.name, line])));
  const names = [...entries.keys()].filter((name) => entries.get(name)!.isReference !== true);
  const width = WIDTH * Math.min(COLUMNS, panels.length);
  const legendTop = HEIGHT * Math.ceil(panels.length / COLUMNS);
  const perRow = (2 * width) / WIDTH;
  const height = legendTop + LEGEND_ROW * Math.ceil(entries.size / perRow) + 6;
  const legend = [...entries.values()].flatMap((line, i) => {
    const x = 30 + ((i % perRow) * WIDTH) / 2;
    const y = legendTop + LEGEND_ROW * Math.floor(i / perRow) + 10;
    return [
      `<path d="M${x} ${y}h24" ${strokeOf(line, names)}/>`,
      text(x + 30, y + 4, line.name, "start"),
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="13">`,
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    ...panels.flatMap((panel, i) => [
      `<g transform="translate(${WIDTH * (i % COLUMNS)} ${HEIGHT * Math.floor(i / COLUMNS)})">`,
      drawPanel(panel, names),
      "</g>",
    ]),
    ...legend,
    "</svg>\n",
  ].join("\n");
}

function drawPanel({ title, xLabel, yLabel, lines }: Panel, names: readonly string[]): string {
  const { left, right, top, bottom } = AREA;
  const all = lines.flatMap(({ points }) => points);
  if (!all.flat().every((value) => Number.isFinite(value) && value >= 0))
    throw new RangeError(`the plot "${title}" has a value that is negative or not finite`);
  const xTicks = ticksOf(all.map(([x]) => x));
  const yTicks = ticksOf(all.map(([, y]) => y));
  const xOf = (x: number): number => Math.round(left + ((right - left) * x) / xTicks.at(-1)!);
  const yOf = (y: number): number => Math.round(bottom - ((bottom - top) * y) / yTicks.at(-1)!);
  const drawLine = (line: Line): readonly string[] => {
    const stroke = strokeOf(line, names);
    const points = line.points.map(([x, y]) => [xOf(x), yOf(y)]);
    const marked = line.isReference === true ? [] : points;
    return [
      `<polyline points="${points.join(" ")}" fill="none" ${stroke}/>`,
      ...marked.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3" fill="#fff" ${stroke}/>`),
    ];
  };
  return [
    `<g font-weight="bold">${text((left + right) / 2, top - 14, title)}</g>`,
    text((left + right) / 2, bottom + 38, xLabel),
    `<g transform="rotate(-90)">${text(-(top + bottom) / 2, 16, yLabel)}</g>`,
    ...xTicks.map((x) => text(xOf(x), bottom + 18, x.toLocaleString("en-US"))),
    ...yTicks.map((y) => text(left - 6, yOf(y) + 4, y.toLocaleString("en-US"), "end")),
    ...yTicks.map((y) => `<path d="M${left} ${yOf(y)}H${right}" stroke="#ddd"/>`),
    ...lines.flatMap(drawLine),
  ].join("\n");
}

/** Round numbers from 0 to at least the greatest value. */
function ticksOf(values: readonly number[]): readonly number[] {
  const greatest = Math.max(0, ...values) || 1;
  const least = greatest / MAX_INTERVALS;
  const power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
  return Array.from({ length: Math.ceil(greatest / step) + 1 }, (_, i) => i * step);
}

const strokeOf = ({ name, isReference }: Line, names: readonly string[]): string =>
  isReference === true
    ? 'stroke="#777" stroke-dasharray="5 4"'
    : `stroke="${COLOURS[names.indexOf(name) % COLOURS.length]}" stroke-width="2"`;

function text(x: number, y: number, content: string, anchor: string = "middle"): string {
  const escaped = content.replaceAll(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${escaped}</text>`;
}
