/** The side panel: verdict, selection, log, filters and legend. */
import type { Window } from "../../sim/runs/timeline/cut.ts";
import { nameOf } from "./paint.ts";
import { detailsOf } from "./details.ts";
import { button, element, facts } from "./element.ts";
import { legendOf } from "./legend.ts";
import { downtimeSection, showAround } from "./rehearsal.ts";
import { clockText, type Scene } from "./scene.ts";
import type { Match } from "./find.ts";
import { ALL, type Choice, type View } from "./view.ts";

export interface Panel {
  readonly root: HTMLElement;
  /** Shows what is chosen now. */
  choose(): void;
  /**
   * Shows the log near the window, or search results. `searched` is the range covered if the
   * timeline is a slice.
   */
  tell(matches: readonly Match[], searched?: Window): void;
}

/** The panel's callbacks. */
export interface PanelHandlers {
  choose(choice: Choice): void;
  redraw(): void;
  toViolation(): void;
}

/** Log lines that are listed at a time. */
const MOST_LINES = 200;

/** The selection details and the log, shared by both pages. */
export interface Words extends Omit<Panel, "root"> {
  readonly details: HTMLElement;
  readonly story: HTMLElement;
}

export function panelOf(scene: Scene, view: View, panelHandlers: PanelHandlers): Panel {
  const { details, story, choose, tell } = wordsOf(() => scene, view, panelHandlers);
  const root = element(
    "aside",
    { "aria-label": "Details, log and filters" },
    verdict(scene, view, panelHandlers),
    ...downtimeSection(scene.timeline, (stretch) => {
      showAround(view, scene.timeline, stretch);
      panelHandlers.redraw();
    }),
    details,
    story,
    legendOf(true),
    filters(scene, view, panelHandlers),
  );
  return { root, choose, tell };
}

/** `scene` is asked each time: it may change. */
export function wordsOf(
  scene: () => Scene,
  view: View,
  panelHandlers: Pick<PanelHandlers, "choose">,
): Words {
  const details = element("section", {
    id: "details",
    "aria-live": "polite",
    "aria-label": "Details",
  });
  const list = element("ul", { id: "story" });
  const heading = element("h2", {}, "Log");
  let shown: readonly Match[] = [];
  let told = { lines: "", at: 0 };
  const choose = (): void => {
    const hint = "Click anything, or a moment of a lane, to see its details.";
    if (view.choice === undefined) details.replaceChildren(element("p", { class: "soft" }, hint));
    else details.replaceChildren(...detailsOf(scene(), view.choice));
  };
  const tell: Words["tell"] = (matches, searched) => {
    const searching = view.search.trim() !== "";
    const all = searching ? matches : storyOf(scene());
    let at = all.findIndex(({ timeUs }) => timeUs >= view.beginUs);
    if (at < 0) at = all.length;
    const first = Math.max(0, Math.min(at - 4, all.length - MOST_LINES));
    const lines = all.slice(first, first + MOST_LINES);
    const stretch = searched === undefined ? "" : ` ${stretchText(searched)}`;
    const whole = searching ? `Found${stretch}: ${all.length.toLocaleString("en")}` : "Log";
    const phrase = `${first + 1} to ${first + lines.length}`;
    heading.textContent = lines.length < all.length ? `${whole} (here: ${phrase})` : whole;
    // Skip unchanged lists to preserve focus and scroll position.
    const now = JSON.stringify([first, view.choice, lines.map(({ text }) => text)]);
    if (now !== told.lines) {
      const focused = shown[[...list.children].findIndex((one) => one.matches(":focus-within"))];
      list.replaceChildren(...lines.map((one) => item(one, view, panelHandlers)));
      shown = lines;
      if (focused !== undefined) focusOn(list, lines, focused);
    }
    if (at !== told.at) list.scrollTop = topOf(list, at - first - 1);
    told = { lines: now, at };
  };
  choose();
  return { details, story: element("section", {}, heading, list), choose, tell };
}

const stretchText = ({ beginUs, endUs }: Window): string =>
  `from ${clockText(Math.max(0, beginUs))} to ${clockText(endUs)}`;

/** Restores focus, preferring the selected line among equal ones. */
function focusOn(list: HTMLElement, lines: readonly Match[], { timeUs, text }: Match): void {
  const same = [...list.querySelectorAll("button")].filter(
    (_, i) => lines[i]?.timeUs === timeUs && lines[i].text === text,
  );
  const chosen = same.find((one) => one.getAttribute("aria-current") === "true");
  (chosen ?? same[0])?.focus({ preventScroll: true });
}

/** How far down in a list its item with this number is. */
function topOf(list: HTMLElement, index: number): number {
  const one = list.children[Math.max(0, index)];
  return one instanceof HTMLElement ? one.offsetTop - list.offsetTop : 0;
}

const storyOf = ({ timeline }: Scene): Match[] =>
  timeline.lines.map(({ timeUs, text }, index) => ({
    timeUs,
    text,
    choice: { type: "line", index },
  }));

function item(
  { timeUs, text, choice }: Match,
  view: View,
  panelHandlers: Pick<PanelHandlers, "choose">,
): HTMLElement {
  const time = element("time", {}, clockText(timeUs, 1000));
  const one = element("button", { type: "button" }, time, text);
  const { choice: now } = view;
  if (now?.type === choice.type && "index" in now && "index" in choice) {
    one.setAttribute("aria-current", String(now.index === choice.index));
  }
  one.addEventListener("click", () => panelHandlers.choose(choice));
  return element("li", {}, one);
}

function verdict({ timeline }: Scene, { idle }: View, panelHandlers: PanelHandlers): HTMLElement {
  const { violation, leftOut } = timeline;
  const phrases: Node[] = [];
  if (violation === undefined) {
    phrases.push(element("h2", {}, "No check was violated"));
  } else {
    const names = violation.nodes.map((node) => timeline.nodes[node]?.name ?? "").join(", ");
    const { check, text, timeUs, foundUs } = violation;
    const rows: [string, string][] = [
      ["at", clockText(timeUs, 1)],
      ["shows at", names === "" ? "no single node" : names],
    ];
    if (foundUs > timeUs) rows.push(["found", `${clockText(foundUs, 1)}, by a check of histories`]);
    phrases.push(
      element("h2", { class: "bad" }, `Violated: ${check}`),
      element("p", {}, text),
      facts(rows),
      button("Go to it (v)", "Go to the violation", () => panelHandlers.toViolation()),
    );
  }
  const rows = Object.entries(leftOut).filter(([, count]) => count > 0);
  for (const [what, count] of rows) {
    phrases.push(element("p", { class: "bad" }, `The oldest ${count} ${what} were left out.`));
  }
  if (idle.size > 0) {
    const who = idle.size === 1 ? "one client" : `${idle.size} clients`;
    phrases.push(element("p", { class: "soft" }, `Without a lane: ${who} that did nothing.`));
  }
  return element("section", { "aria-label": "Verdict" }, ...phrases);
}

export function filters(
  scene: Scene,
  view: View,
  panelHandlers: Pick<PanelHandlers, "redraw">,
): HTMLElement {
  const types = scene.types.map(({ name, count }) => {
    const box = element("input", { type: "checkbox", "data-type": name });
    box.checked = !view.hidden.has(name);
    box.addEventListener("change", () => {
      if (box.checked) view.hidden.delete(name);
      else view.hidden.add(name);
      panelHandlers.redraw();
    });
    return element("label", {}, box, `${name} `, element("span", { class: "soft" }, String(count)));
  });
  const every = (shown: boolean): void => {
    for (const { name } of scene.types) {
      if (shown) view.hidden.delete(name);
      else view.hidden.add(name);
    }
    for (const label of types) {
      const [box] = label.getElementsByTagName("input");
      if (box !== undefined) box.checked = shown;
    }
    panelHandlers.redraw();
  };
  const past = element("input", { type: "checkbox" });
  past.checked = view.pastOnly;
  past.addEventListener("change", () => {
    view.pastOnly = past.checked;
    panelHandlers.redraw();
  });
  return element(
    "details",
    { id: "filters" },
    element("summary", {}, "Messages shown"),
    ...(scene.timeline.violation === undefined
      ? []
      : [element("label", {}, past, "only the violation's causal past")]),
    button("all", "Show all types of messages", () => every(true)),
    " ",
    button("none", "Show no messages", () => every(false)),
    ...types,
  );
}

/** Menus of groups and of nodes. */
export function menus(scene: Scene, view: View, redraw: () => void): HTMLElement[] {
  const menu = (
    label: string,
    options: readonly (readonly [number, string])[],
    take: (value: number) => void,
    now: number,
  ): HTMLElement => {
    const all = element("option", { value: String(ALL) }, `all ${label}s`);
    const rest = options.map(([value, text]) => element("option", { value: String(value) }, text));
    const made = element("select", { "aria-label": `Show one ${label}`, id: label }, all, ...rest);
    made.value = String(now);
    made.addEventListener("change", () => {
      take(Number(made.value));
      redraw();
    });
    return made;
  };
  const groups = scene.groups.map(
    (group) =>
      [group, group === 0 ? "placement driver" : `region ${group} (${nameOf(group)})`] as const,
  );
  const nodes = scene.timeline.nodes
    .map(({ name }, node) => [node, name] as const)
    .filter(([node]) => !view.idle.has(node));
  return [
    menu("group", groups, (value) => (view.group = value), view.group),
    menu("node", nodes, (value) => (view.node = value), view.node),
  ];
}
