/** The keyboard: everything that the mouse can do. */
import { element } from "./element.ts";
import type { Controls } from "./controls.ts";
import { show, wholeUs, zoom } from "./view.ts";

/** Keys, and what they do. */
export type KeyText = readonly [keys: string, text: string];

const KEYS: readonly KeyText[] = [
  ["← →", "move through time (with Shift: a whole window)"],
  ["↑ ↓", "choose the lane above or below: its state at this moment"],
  ["+ −", "zoom in, zoom out"],
  ["0", "the whole run"],
  ["Home End", "the beginning, the end"],
  ["/", "search; Enter goes to the next match"],
  ["n p", "next, previous match; without a search, fault"],
  ["v", "to the violation"],
  ["Esc", "clear the selection and the search"],
  ["?", "these keys"],
];

/** `more` lists page-specific shortcuts. */
export function helpDialog(more: readonly KeyText[] = []): HTMLDialogElement {
  const rows = [...more, ...KEYS].map(([keys, text]) =>
    element(
      "tr",
      {},
      element("td", {}, ...keys.split(" ").flatMap((key) => [element("kbd", {}, key), " "])),
      element("td", {}, text),
    ),
  );
  const close = element("form", { method: "dialog" }, element("button", {}, "Close"));
  const mouse =
    "Drag to move, turn the wheel or pinch to zoom (with Alt: scroll the lanes), click anything " +
    "for details. The strip at the bottom is the whole run.";
  return element(
    "dialog",
    { "aria-label": "Keys and help" },
    element("h2", {}, "Keys"),
    element("table", {}, ...rows),
    element("p", {}, mouse),
    close,
  );
}

export function onKey(stage: Controls, event: KeyboardEvent): void {
  if (!isTaken(event) && act(stage, event.key, event.shiftKey)) event.preventDefault();
}

/** Whether a key is not the page's: the system, a dialog or the element with the focus takes it. */
export function isTaken({ target, key, ctrlKey, metaKey, altKey }: KeyboardEvent): boolean {
  if (ctrlKey || metaKey || altKey || document.querySelector("dialog[open]") !== null) return true;
  if (!(target instanceof Element)) return false;
  if (target.matches("input[type=range]")) return /^(Arrow|Page|Home|End)/.test(key);
  if (target.matches("select,textarea,input:not([type=checkbox])")) return true;
  return key === " " && target.matches("button,summary,input");
}

/** Runs the key's action; false if it has none. */
function act(stage: Controls, key: string, shift: boolean): boolean {
  const { view, scene } = stage;
  const { timeline } = scene;
  const length = view.endUs - view.beginUs;
  const middle = (view.beginUs + view.endUs) / 2;
  const move = (by: number): void => show(view, timeline, view.beginUs + by, view.endUs + by);
  switch (key) {
    case "ArrowLeft":
      move(-length * (shift ? 1 : 0.12));
      break;
    case "ArrowRight":
      move(length * (shift ? 1 : 0.12));
      break;
    case "ArrowUp":
    case "ArrowDown":
      lane(stage, key === "ArrowUp" ? -1 : 1);
      return true;
    case "+":
    case "=":
      zoom(view, timeline, 1 / 1.6, chosenOr(stage, middle));
      break;
    case "-":
    case "_":
      zoom(view, timeline, 1.6, middle);
      break;
    case "0":
      show(view, timeline, 0, wholeUs(timeline));
      break;
    case "Home":
      move(-view.beginUs);
      break;
    case "End":
      move(timeline.endUs - view.endUs);
      break;
    case "n":
    case "p":
      stage.jump(key === "n" ? 1 : -1);
      return true;
    case "v":
      stage.toViolation();
      return true;
    case "/":
      stage.toSearch();
      return true;
    case "?":
      stage.help();
      return true;
    case "Escape":
      stage.clear();
      return true;
    default:
      return false;
  }
  stage.redraw();
  return true;
}

/** The zoom centre: the selected time if visible. */
function chosenOr({ view }: Controls, middle: number): number {
  const { choice } = view;
  const inside =
    choice?.type === "moment" && choice.timeUs > view.beginUs && choice.timeUs < view.endUs;
  return inside ? choice.timeUs : middle;
}

function lane(stage: Controls, by: 1 | -1): void {
  const { view } = stage;
  const { choice } = view;
  const middle = (view.beginUs + view.endUs) / 2;
  const { layout } = stage.painting();
  const { order } = layout;
  const first = by > 0 ? 0 : order.length - 1;
  const node = order[choice?.type === "moment" ? order.indexOf(choice.node) + by : first];
  if (node === undefined) return;
  const timeUs = chosenOr(stage, middle);
  const top = layout.top[node] ?? 0;
  const room = layout.height - 90;
  if (top < view.scroll) view.scroll = top;
  if (top + (layout.high[node] ?? 0) > view.scroll + room) {
    view.scroll = top + (layout.high[node] ?? 0) - room;
  }
  stage.choose({ type: "moment", node, timeUs }, false);
}
