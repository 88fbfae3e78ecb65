/** The console: writes and reads keys as a client of the cluster. */
import type { ConsoleResult } from "../../sim/frontends/live/console.ts";
import {
  describeUserAction,
  type Mode,
  type Operation,
  OPERATIONS,
} from "../../sim/frontends/live/user-action.ts";
import { element } from "../picture/element.ts";
import { clockText, lengthText } from "../picture/scene.ts";
import type { Live, Now, Widget } from "./live.ts";
import { LISTED_RESULTS } from "./messages.ts";

export interface ConsoleWidget extends Widget {
  focus(): void;
}

export function consoleWidget(live: Live): ConsoleWidget {
  const menu = (label: string, texts: readonly string[]): HTMLSelectElement =>
    element(
      "select",
      { "aria-label": label },
      ...texts.map((text) => element("option", { value: text }, text)),
    );
  const what = menu("What to do", OPERATIONS);
  const mode = menu("How", ["raw", "transactional"] satisfies readonly Mode[]);
  const field = (label: string): HTMLInputElement =>
    element("input", {
      type: "text",
      placeholder: label,
      "aria-label": label,
      maxlength: "200",
      autocomplete: "off",
      spellcheck: "false",
    });
  const key = field("key");
  const value = field("value");
  const list = element("ol", { class: "told", "aria-live": "polite", "aria-label": "Answers" });
  const form = element(
    "form",
    { class: "console" },
    what,
    mode,
    key,
    value,
    element("button", { type: "submit" }, "Do it"),
  );
  what.addEventListener("change", () => {
    value.hidden = what.value !== "put";
    key.placeholder = what.value === "scan" ? "keys that begin with" : "key";
  });
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const operation = operationOf(what.value, mode.value as Mode, key.value, value.value);
    if (operation === undefined) {
      live.say("Which key?", true);
      key.focus();
      return;
    }
    live.deed(operation);
  });
  let shown = "";
  const refresh = ({ results, atUs, running }: Now): void => {
    const past = results.filter(({ beginUs }) => beginUs <= atUs).slice(-LISTED_RESULTS);
    const rows = past.map((one) => rowOf(one, atUs, running));
    const text = rows.map((row) => row.join(" ")).join("\n");
    if (text === shown) return;
    shown = text;
    list.replaceChildren(...rows.reverse().map(itemOf));
  };
  return { root: element("div", {}, form, list), refresh, focus: () => key.focus() };
}

function operationOf(what: string, mode: Mode, key: string, value: string): Operation | undefined {
  const type = OPERATIONS.find((one) => one === what);
  if (type === undefined || (key === "" && type !== "scan")) return undefined;
  return type === "put" ? { type, mode, key, value } : { type, mode, key };
}

type Row = readonly [end: string, asked: string, answer: string];

/** The row as of the viewed time. */
function rowOf(
  { operation, beginUs, endUs, end, text }: ConsoleResult,
  atUs: number,
  isRunning: boolean,
): Row {
  const asked = `${clockText(beginUs)}  ${describeUserAction(operation)}`;
  if (endUs === undefined || endUs > atUs)
    return ["open", asked, isRunning ? "…" : "… (paused: press Play for the answer)"];
  const took = `(${lengthText(endUs - beginUs)})`;
  if (end === "answered") return [end, asked, `${text} ${took}`];
  const what = end === "refused" ? "not done" : "outcome unknown";
  return [end, asked, `${what}: ${text} ${took}`];
}

const itemOf = ([end, asked, answer]: Row): HTMLElement =>
  element(
    "li",
    { "data-end": end },
    element("span", { class: "soft" }, asked),
    " ",
    element("b", {}, answer),
  );
