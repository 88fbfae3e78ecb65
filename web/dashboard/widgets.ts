/** The elements that sections share. All text goes in as text nodes. */
import { element } from "../picture/element.ts";

export type Content = Node | string;
export type Tone = "good" | "warn" | "bad" | "plain";

export const box = (name: string, ...children: readonly Content[]): HTMLElement =>
  element("div", { class: name }, ...children);

export const badge = (tone: Tone, text: string): HTMLElement =>
  element("span", { class: `badge ${tone}` }, text);

export const soft = (text: string): HTMLElement => element("span", { class: "soft" }, text);
export const empty = (text: string): HTMLElement => element("p", { class: "empty" }, text);
export const percent = (fraction: number): string => `${(100 * fraction).toFixed(2)}%`;

export function keyRange({ start, end }: Record<"start" | "end", string>): HTMLElement {
  const key = (text: string, unbounded: string): HTMLElement =>
    text === "" ? soft(unbounded) : element("code", {}, text);
  return element("span", { class: "range" }, key(start, "start"), soft(" → "), key(end, "end"));
}

export const oneKey = (text: string, isPrefix = false): HTMLElement =>
  element(
    "span",
    { class: "range" },
    soft(isPrefix ? "keys that begin with " : "key "),
    element("code", {}, text),
  );

/** `fraction` and `mark` are from 0 to 1. */
export function bar(fraction: number, tone: Tone, mark?: number): HTMLElement {
  const made = box(`bar ${tone}${mark === undefined ? "" : " marked"}`);
  made.style.setProperty("--fill", percent(fraction));
  if (mark !== undefined) made.style.setProperty("--mark", percent(mark));
  return made;
}

export function table<Row>(
  rows: readonly Row[],
  columns: Readonly<Record<string, (row: Row) => Content>>,
): HTMLElement {
  const cells = (row: Row): HTMLElement[] =>
    Object.entries(columns).map(([name, cell]) => element("td", { "data-name": name }, cell(row)));
  const names = Object.keys(columns).map((name) => element("th", { scope: "col" }, name));
  return element(
    "table",
    {},
    element("thead", {}, element("tr", {}, ...names)),
    element("tbody", {}, ...rows.map((row) => element("tr", {}, ...cells(row)))),
  );
}

/** Replaces only the nodes that differ, which keeps the reader's selection in the others. */
export function update(parent: Node, ...children: readonly Content[]): void {
  const old = [...parent.childNodes];
  for (const surplus of old.slice(children.length)) surplus.remove();
  children.forEach((child, i) => {
    const [before, next] = [old[i], typeof child === "string" ? new Text(child) : child];
    if (before === undefined) parent.appendChild(next);
    else if (before.cloneNode().isEqualNode(next.cloneNode())) update(before, ...next.childNodes);
    else before.replaceWith(next);
  });
}

export interface SectionContent {
  readonly note: readonly Content[];
  readonly body: Content;
}

export interface Section {
  readonly root: HTMLElement;
  readonly show: (content: SectionContent) => void;
}

/** The scrolling element stays, so that a refresh keeps its position. */
export function section(id: string, title: string): Section {
  const [note, body] = [box("note"), box("scroll")];
  return {
    root: element("section", { id }, box("heading", element("h2", {}, title), note), body),
    show(content) {
      update(note, ...content.note);
      update(body, content.body);
    },
  };
}
