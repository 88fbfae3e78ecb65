/** Puts the page together and keeps canvas, panel and address in step with the view. */
import type { Timeline } from "../../sim/runs/timeline/timeline.ts";
import { overviewOf } from "../../sim/runs/timeline/overview.ts";
import { button, element } from "./element.ts";
import { faultsOf, type Match, nextOf, search } from "./find.ts";
import { helpDialog, onKey } from "./keys.ts";
import { choiceTime } from "./paint.ts";
import { menus, panelOf } from "./panel.ts";
import { listen } from "./pointer.ts";
import type { Controls } from "./controls.ts";
import { longestOutage, showAround } from "./rehearsal.ts";
import { idleClients, sceneOf } from "./scene.ts";
import { surfaceOf } from "./surface.ts";
import { themeButton } from "./theme.ts";
import { addressOf, type Choice, goTo, lengthBefore, show, takeAddress, viewOf } from "./view.ts";

export function startPage(timeline: Timeline): void {
  const scene = sceneOf(timeline);
  const view = viewOf(timeline, idleClients(scene));
  const outage = longestOutage(timeline);
  if (outage !== undefined) showAround(view, timeline, outage);
  takeAddress(view, timeline, location.hash.slice(1));
  const overview = overviewOf(timeline.messages, timeline.endUs);
  const surface = surfaceOf(
    () => scene,
    view,
    () => overview,
  );
  const { canvas } = surface;
  let matches: Match[] = search(scene, view.search);
  let telling: ReturnType<typeof setTimeout> | undefined;

  const redraw = (): void => {
    surface.draw();
    // Debounce updates of the panel and the URL.
    clearTimeout(telling);
    telling = setTimeout(() => {
      panel.tell(matches);
      history.replaceState(null, "", `#${addressOf(view)}`);
    }, 120);
  };
  const choose = (choice: Choice | undefined, move: boolean): void => {
    view.choice = choice;
    const timeUs = choice === undefined ? undefined : choiceTime(scene, choice);
    if (move && timeUs !== undefined) goTo(view, timeline, timeUs, timeline.endUs / 8);
    panel.choose();
    redraw();
  };
  const toViolation = (): void => {
    const { violation } = timeline;
    if (violation === undefined) return;
    const { timeUs, nodes } = violation;
    const length = lengthBefore(violation) ?? Math.min(view.endUs - view.beginUs, 400_000);
    show(view, timeline, timeUs - length * 0.85, timeUs + length * 0.15);
    const [node] = nodes;
    choose(node === undefined ? undefined : { type: "moment", node, timeUs }, false);
  };
  const jump = (direction: 1 | -1): void => {
    const all = view.search.trim() === "" ? faultsOf(scene) : matches;
    const next = nextOf(all, view, direction);
    if (next !== undefined) choose(next.choice, true);
  };

  const field = element("input", {
    type: "search",
    id: "search",
    placeholder: "Search (/)",
    "aria-label": "Search messages, calls, faults and the log",
  });
  field.value = view.search;
  field.addEventListener("input", () => {
    view.search = field.value;
    matches = search(scene, view.search);
    redraw();
  });
  field.addEventListener("keydown", (event) => {
    if (event.key === "Enter") jump(event.shiftKey ? -1 : 1);
    else if (event.key === "Escape") canvas.focus();
    else return;
    event.preventDefault();
  });
  const clear = (): void => {
    field.value = "";
    view.search = "";
    matches = [];
    choose(undefined, false);
  };

  const dialog = helpDialog();
  const panel = panelOf(scene, view, {
    choose: (choice) => choose(choice, true),
    redraw,
    toViolation,
  });
  const stage: Controls = {
    scene,
    view,
    canvas,
    painting: surface.painting,
    redraw,
    choose,
    chooseLane: (node) =>
      choose({ type: "moment", node, timeUs: (view.beginUs + view.endUs) / 2 }, false),
    jump,
    toViolation,
    toSearch: () => field.focus(),
    clear,
    help: () => dialog.showModal(),
  };
  const bad = timeline.violation !== undefined;
  document.body.append(
    element(
      "header",
      {},
      element("h1", {}, `${timeline.scenario}, seed ${timeline.seed}`),
      element("span", { class: bad ? "verdict bad" : "verdict good" }, bad ? "violated" : "passed"),
      element(
        "span",
        { class: "soft" },
        `${timeline.events.toLocaleString("en")} events, trace ${timeline.trace}`,
      ),
      element("span", { class: "gap" }),
      field,
      ...menus(scene, view, redraw),
      themeButton(surface.recolour),
      button("?", "Keys and help", () => stage.help()),
    ),
    surface.root,
    panel.root,
    dialog,
  );
  panel.tell(matches);
  listen(stage, surface.hover);
  document.addEventListener("keydown", (event) => onKey(stage, event));
  // Follow edits of the URL and history navigation.
  addEventListener("hashchange", () => location.reload());
  canvas.focus();
}
