/** The heat map with its controls: metric, time window, zoom, and the value of one cell. */
import type {
  HeatMap,
  HeatMetric,
  HeatWindow,
} from "../../engine/placement/admin/dashboard-types.ts";
import { button, element } from "../picture/element.ts";
import { byteRate, bytes, clock, plural, rate } from "./format.ts";
import { keyLabels, maxOf, paint, positionOf, timeLabels } from "./heat-paint.ts";
import { box, keyRange, oneKey, percent, soft, update } from "./widgets.ts";

interface Cell {
  readonly row: number;
  readonly column: number;
}

const METRICS: Readonly<Record<HeatMetric, string>> = {
  writes: "Writes",
  writeBytes: "Bytes written",
  reads: "Reads",
  readBytes: "Bytes read",
  size: "Size",
};
const FORMATS = {
  writes: rate,
  writeBytes: byteRate,
  reads: rate,
  readBytes: byteRate,
  size: bytes,
};
const WINDOWS: Readonly<Record<HeatWindow, string>> = {
  "10m": "10 min",
  "2h": "2 h",
  "24h": "24 h",
};
const HELP = "Heat map of keys over time. Arrow keys select a cell, Enter zooms in, Escape out.";
/** Zooming in on a row keeps so many on each side, but at most half of all rows. */
const ZOOM_ROWS = 4;

const clamp = (index: number, length: number): number => Math.max(0, Math.min(length - 1, index));

/** Takes the valid fields of an address. */
function queryOf(address: string): URLSearchParams {
  const fields = new URLSearchParams(address);
  const query = new URLSearchParams({ metric: "writes", window: "10m" });
  const take = (name: string, isValid: (value: string) => boolean): void => {
    const value = fields.get(name);
    if (value !== null && isValid(value)) query.set(name, value);
  };
  take("metric", (value) => Object.hasOwn(METRICS, value));
  take("window", (value) => Object.hasOwn(WINDOWS, value));
  for (const bound of ["from", "to"]) take(bound, (value) => /^[\w-]*$/.test(value));
  return query;
}

const keyOf = (bound: string): string =>
  Uint8Array.fromBase64(bound, { alphabet: "base64url" }).toHex();

/** The cell of `next` at the same time, and in the busiest row that has some of the same keys. */
function sameCell(old: HeatMap, next: HeatMap, cell: Cell): Cell | undefined {
  const [start, end] = old.bounds.slice(cell.row, cell.row + 2).map(keyOf);
  const column = next.columns.findIndex(({ endMs }) => endMs === old.columns[cell.column]?.endMs);
  if (start === undefined || end === undefined || column < 0) return undefined;
  const bounds = next.bounds.map(keyOf);
  const { values } = next.columns[column]!;
  const [row] = [...next.rows.keys()]
    .filter(
      (i) => (end === "" || bounds[i]! < end) && (bounds[i + 1] === "" || start < bounds[i + 1]!),
    )
    .sort((a, b) => values[b]! - values[a]!);
  return row === undefined ? undefined : { row, column };
}

export class HeatSection {
  readonly root: HTMLElement;
  /** What to ask the server for. The page's address keeps it. */
  query: URLSearchParams = queryOf(location.hash.slice(1));
  readonly #onQuery: () => void;
  readonly #canvas = element("canvas", { tabindex: "0", role: "img", "aria-label": HELP });
  readonly #keys = box("keys");
  readonly #times = box("times");
  readonly #highlight = box("highlight");
  readonly #period = box("period");
  readonly #message = box("message");
  readonly #detail = box("detail");
  readonly #legend = box("legend");
  readonly #reset = button("All keys", "Show all keys", () => this.#zoom());
  #map: HeatMap = { metric: "writes", rows: [], bounds: [], columns: [] };
  /** Says why there is no map of the chosen metric and window. */
  #absence: string | undefined;
  #selected: Cell | undefined;
  #dragRow: number | undefined;

  constructor(onQuery: () => void) {
    this.#onQuery = () => {
      history.replaceState(null, "", `#${this.query.toString()}`);
      onQuery();
    };
    this.#reset.hidden = !this.query.has("from");
    const note = box("note", soft("drag over rows or double-click to zoom"), this.#reset);
    const choices = [this.#choice("metric", METRICS), this.#choice("window", WINDOWS)];
    const plot = box("plot", this.#canvas, this.#highlight, this.#period, this.#message);
    this.root = element(
      "section",
      { id: "heat" },
      box("heading", element("h2", {}, "Key space"), note, ...choices),
      box("chart", this.#keys, plot, this.#times),
      box("caption", this.#detail, this.#legend),
    );
    this.#listen();
  }

  show(map: HeatMap): void {
    this.#selected &&= sameCell(this.#map, map, this.#selected);
    [this.#map, this.#absence] = [map, undefined];
    this.#draw();
  }

  /** A map that is shown stays, because it is of the chosen metric. */
  showFailure(): void {
    this.#absence &&= "This map cannot be loaded now.";
    this.#draw();
  }

  /** The old map must not pass for that of another metric or window. */
  #forget(): void {
    const metric = this.query.get("metric") as HeatMetric;
    [this.#map, this.#absence] = [{ metric, rows: [], bounds: [], columns: [] }, "Loading…"];
    this.#selected = undefined;
    this.#draw();
  }

  #readAddress(address: string): void {
    this.query = queryOf(address);
    for (const input of this.root.querySelectorAll("input"))
      input.checked = this.query.get(input.name) === input.value;
    this.#reset.hidden = !this.query.has("from");
    this.#forget();
    this.#onQuery();
  }

  #draw(): void {
    const map = this.#map;
    this.root.dataset["metric"] = map.metric;
    paint(this.#canvas, map);
    update(this.#keys, ...keyLabels(map, Math.floor((this.#keys.clientWidth - 10) / 6.7)));
    update(this.#times, ...timeLabels(map, this.#canvas.clientWidth / 90));
    const max = maxOf(map);
    const scale = [0, max / 4, max].map((value) => soft(FORMATS[map.metric](value)));
    update(this.#legend, ...(max === 0 ? [] : scale));
    const message =
      map.columns.length === 0
        ? "No history yet. The placement leader takes a sample every few seconds."
        : `No ${METRICS[map.metric].toLowerCase()} reported in this period.`;
    update(this.#message, ...(max === 0 ? [this.#absence ?? message] : []));
    this.#select(this.#selected);
  }

  #choice(name: string, labels: Readonly<Record<string, string>>): HTMLElement {
    const options = Object.entries(labels).map(([value, label]) => {
      const input = element("input", { type: "radio", name, value });
      input.checked = this.query.get(name) === value;
      input.addEventListener("change", () => {
        this.query.set(name, value);
        this.#forget();
        this.#onQuery();
      });
      return element("label", {}, input, label);
    });
    return element("div", { class: "choice", role: "radiogroup", "aria-label": name }, ...options);
  }

  #listen(): void {
    const canvas = this.#canvas;
    const redraw = (): void => this.#draw();
    addEventListener("hashchange", ({ newURL }) =>
      this.#readAddress(new URL(newURL).hash.slice(1)),
    );
    new ResizeObserver(redraw).observe(canvas);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw);
    canvas.addEventListener("pointermove", (event) => this.#select(this.#cellAt(event)));
    canvas.addEventListener("pointerdown", (event) => {
      if (event.button !== 0) return;
      canvas.setPointerCapture(event.pointerId);
      this.#dragRow = this.#cellAt(event).row;
      this.#select(this.#cellAt(event));
    });
    canvas.addEventListener("pointerup", (event) => {
      const { row } = this.#cellAt(event);
      const from = this.#dragRow ?? row;
      if (from === row) return;
      this.#select(undefined);
      this.#zoom([Math.min(from, row), Math.max(from, row)]);
    });
    canvas.addEventListener("lostpointercapture", () => (this.#dragRow = undefined));
    canvas.addEventListener("mouseleave", () => this.#select(undefined));
    canvas.addEventListener("blur", () => this.#select(undefined));
    canvas.addEventListener("dblclick", (event) => this.#zoomAround(this.#cellAt(event).row));
    canvas.addEventListener("keydown", (event) => this.#onKey(event));
  }

  #onKey(event: KeyboardEvent): void {
    const { key } = event;
    const { row, column } = this.#selected ?? this.#highest();
    const down = Number(key === "ArrowDown") - Number(key === "ArrowUp");
    const right = Number(key === "ArrowRight") - Number(key === "ArrowLeft");
    if (key === "Enter") this.#zoomAround(row);
    if (key === "Escape") this.#zoom();
    if (down === 0 && right === 0) return;
    event.preventDefault();
    this.#select({
      row: clamp(row + down, this.#map.rows.length),
      column: clamp(column + right, this.#map.columns.length),
    });
  }

  #cellAt({ offsetX, offsetY }: MouseEvent): Cell {
    const { rows, columns } = this.#map;
    const x = Math.min(1, offsetX / this.#canvas.clientWidth);
    return {
      row: clamp(Math.floor((rows.length * offsetY) / this.#canvas.clientHeight), rows.length),
      column: columns.findIndex(({ endMs }) => positionOf(this.#map, endMs) >= x),
    };
  }

  /** Returns the highest cell in the newest column. */
  #highest(): Cell {
    const values = this.#map.columns.at(-1)?.values ?? [];
    return { row: values.indexOf(Math.max(...values)), column: this.#map.columns.length - 1 };
  }

  #select(selected: Cell | undefined): void {
    this.#selected = selected;
    const { rows, columns, metric } = this.#map;
    const cell = selected ?? this.#highest();
    const [row, column] = [rows[cell.row], columns[cell.column]];
    const value = column?.values[cell.row] ?? 0;
    this.#highlight.hidden = selected === undefined || row === undefined;
    this.#period.hidden = selected === undefined || column === undefined;
    if (row === undefined || column === undefined || (selected === undefined && value === 0)) {
      update(this.#detail);
      return;
    }
    const from = this.#dragRow ?? cell.row;
    this.#highlight.style.top = percent(Math.min(from, cell.row) / rows.length);
    this.#highlight.style.height = percent((Math.abs(from - cell.row) + 1) / rows.length);
    const [left, right] = [column.startMs, column.endMs].map((ms) => positionOf(this.#map, ms));
    this.#period.style.left = percent(left!);
    this.#period.style.width = percent(right! - left!);
    const period = `${clock(column.startMs)} to ${clock(column.endMs)}`;
    update(
      this.#detail,
      soft(selected === undefined ? "Highest now" : period),
      element("strong", {}, FORMATS[metric](value)),
      row.key === undefined ? keyRange(row) : oneKey(row.key, row.isPrefix),
      soft(row.regions === 1 ? `region ${row.firstRegion}` : plural(row.regions, "region")),
    );
  }

  #zoomAround(row: number): void {
    const kept = Math.min(ZOOM_ROWS, Math.floor((this.#map.rows.length - 1) / 4));
    this.#zoom([row - kept, row + kept]);
  }

  /** To the rows from one index to another, or to all keys. */
  #zoom(indexes: readonly number[] = []): void {
    const { rows, bounds } = this.#map;
    const [first, last] = indexes.map((index, i) => bounds[clamp(index, rows.length) + i]);
    if (first === undefined || last === undefined) {
      this.query.delete("from");
      this.query.delete("to");
    } else {
      this.query.set("from", first);
      this.query.set("to", last);
    }
    this.#reset.hidden = first === undefined;
    this.#onQuery();
  }
}
