/** The root of the live page: creates and connects its components. */
import { counted } from "../../sim/base/labels.ts";
import type { NamedLink } from "../../sim/cluster/targets.ts";
import type { UserAction } from "../../sim/frontends/live/user-action.ts";
import { linkName } from "../../sim/frontends/live/active-faults.ts";
import { button, element } from "../picture/element.ts";
import { helpDialog } from "../picture/keys.ts";
import { legendOf } from "../picture/legend.ts";
import { filters, menus, wordsOf } from "../picture/panel.ts";
import { clockText } from "../picture/scene.ts";
import { serverAt } from "../picture/state.ts";
import { themeButton } from "../picture/theme.ts";
import { ALL } from "../picture/view.ts";
import { addressKeeper, openAddress, programOf, readAddress } from "./address.ts";
import { builder } from "./builder.ts";
import { consoleWidget } from "./console.ts";
import { userActionsWidget } from "./user-actions.ts";
import type { Engine } from "./engine.ts";
import { LIVE_KEYS, onLiveKey } from "./keys.ts";
import { linksWidget } from "./links.ts";
import { type Live, type Now, type Widget, setText } from "./live.ts";
import type { Picture, Reply } from "./messages.ts";
import { nodesWidget } from "./nodes.ts";
import { noticeOf } from "./notice.ts";
import { proofWidget } from "./proof.ts";
import { type Stage, stageOf } from "./stage.ts";
import { SPEEDS, timeWidget } from "./toolbar.ts";

/** Minimum interval between text updates. */
const WORDS_MS = 120;

export interface App {
  take(reply: Exclude<Reply, { type: "failed" }>): void;
  say(text: string): void;
}

/** `scenarios` lists those available for the trace comparison. */
export function appOf(engine: Engine, first: Picture, scenarios: readonly string[]): App {
  let words: ReturnType<typeof setTimeout> | undefined;
  let names: readonly string[] = [];
  let widgets: Widget[] = [];
  let types = 0;
  let branch = 0;
  /** The time that the panels show. */
  let toldUs = -1;

  const alarm = element("p", { id: "alarm", role: "alert", hidden: "" });
  const notice = noticeOf();
  const { say } = notice;

  const live: Live = {
    deed(userAction) {
      const at = clockText(engine.atUs);
      const later = engine.play().actions.filter(({ atUs }) => atUs > engine.atUs).length;
      const turnout = engine.deed(userAction);
      if (turnout === "over") {
        say("The run has ended with the violation. Go back to a moment before it to go on.", true);
      } else if (turnout === "begun") {
        const without = later === 0 ? "" : `, without ${counted(later, "later action")}`;
        say(
          `A new branch starts at ${at}${without}. The previous one is listed under Actions.`,
          later > 0,
        );
        stage.moved();
      }
    },
    toggle() {
      engine.run(!engine.head.isPlaying);
      if (engine.head.isPlaying && !engine.head.isFollowing) playBack();
      tell();
    },
    step(direction) {
      if (engine.head.isFollowing && direction === 1) engine.step();
      else engine.askBeside(direction);
    },
    speed(perSecond) {
      engine.speed(perSecond);
      tell();
    },
    goTo(timeUs) {
      engine.goTo(timeUs);
      stage.moved();
      tell();
    },
    toEdge() {
      engine.toEdge();
      stage.moved();
      tell();
    },
    begin(play, untilUs, isRunning) {
      engine.begin(play, untilUs, isRunning);
      stage.moved();
      tell();
    },
    play: () => engine.play(),
    place: () => engine.place(),
    prove: engine.prove,
    say,
  };

  /** Plays recorded history to its end, then resumes the simulation. */
  const playBack = (): void => {
    let last: number | undefined;
    const frame = (nowMs: number): void => {
      const { head } = engine;
      if (!head.isPlaying || head.isFollowing) return;
      const byUs = Math.min(100, nowMs - (last ?? nowMs)) * 1000 * head.perSecond;
      last = nowMs;
      const next = engine.atUs + (byUs > 0 ? byUs : 0);
      if (next >= engine.edgeUs) {
        live.toEdge();
        return;
      }
      engine.goTo(next);
      stage.follow();
      tell();
      requestAnimationFrame(frame);
    };
    requestAnimationFrame(frame);
  };

  const stage: Stage = stageOf(engine, first, {
    chosen: () => {
      field.value = stage.view.search;
      about.choose();
      tell();
    },
    moved: () => tell(),
    toSearch: () => field.focus(),
    help: () => help.showModal(),
  });
  const about = wordsOf(() => stage.controls.scene, stage.view, {
    choose: (choice) => stage.controls.choose(choice, true),
  });
  const field = element("input", {
    type: "search",
    id: "search",
    placeholder: "Search (/)",
    "aria-label": "Search messages, calls, faults and the log",
  });
  field.addEventListener("input", () => stage.seek(field.value));
  field.addEventListener("keydown", (event) => {
    if (event.key === "Enter") stage.controls.jump(event.shiftKey ? -1 : 1);
    else if (event.key === "Escape") stage.surface.canvas.focus();
    else return;
    event.preventDefault();
  });

  const help = helpDialog(LIVE_KEYS);
  const building = builder(live);
  const time = timeWidget(live);
  const typing = consoleWidget(live);
  const done = userActionsWidget(live);
  const proof = proofWidget(live, scenarios);
  const nodes = element("div");
  const links = element("div");
  const shown = element("div");
  const menu = element("span", { class: "menus" });
  const figures = element("span", { class: "soft", id: "figures" });

  /** Builds the components that depend on the set of nodes. */
  const furnish = ({ timeline, cluster, branch: now }: Now): void => {
    const { stores, members, seed } = cluster;
    setText(title, `Rutile, live: ${stores} stores, ${members} pd, seed ${seed}`);
    if (now !== branch) types = 0;
    branch = now;
    const present = timeline.nodes.map(({ name }) => name);
    if (present.join() === names.join()) return;
    names = present;
    const servers = timeline.nodes.filter(({ kind }) => kind !== "client").map(({ name }) => name);
    const cards = nodesWidget(live, servers);
    const matrix = linksWidget(live, names);
    nodes.replaceChildren(cards.root);
    links.replaceChildren(matrix.root);
    widgets = [time, cards, matrix, typing, done];
    stage.view.group = ALL;
    stage.view.node = ALL;
  };
  /** Updates menus and filters with the groups and message types seen so far. */
  const sift = (): void => {
    const { scene } = stage.controls;
    const count = scene.types.length * 1000 + scene.groups.length;
    const isUsed = shown.contains(document.activeElement) || menu.contains(document.activeElement);
    if (count <= types || isUsed) return;
    types = count;
    if (!scene.groups.includes(stage.view.group)) stage.view.group = ALL;
    menu.replaceChildren(...menus(scene, stage.view, stage.surface.draw));
    shown.replaceChildren(filters(scene, stage.view, { redraw: stage.surface.draw }));
  };

  const tellNow = (): void => {
    words = undefined;
    const until = engine.replayUntilUs;
    document.body.classList.toggle("replaying", until !== undefined);
    notice.replay(until);
    keepAddress();
    const now = engine.now();
    if (now === undefined) return;
    furnish(now);
    sift();
    for (const widget of widgets) widget.refresh(now);
    figures.textContent = `${now.events.toLocaleString("en")} events, trace ${now.trace}`;
    about.tell(stage.matches(), engine.picture?.window);
    about.details.setAttribute("aria-live", now.running ? "off" : "polite");
    if (stage.view.choice?.type === "moment" && now.atUs !== toldUs) about.choose();
    toldUs = now.atUs;
    const { violation } = now.timeline;
    alarm.hidden = violation === undefined;
    if (violation !== undefined) {
      alarm.textContent = `Violated: ${violation.check}. ${violation.text} (v goes there)`;
    }
  };
  const tell = (): void => {
    words ??= setTimeout(tellNow, WORDS_MS);
  };

  const keepAddress = addressKeeper(live);
  const handles = {
    live,
    get controls() {
      return stage.controls;
    },
    faster: (by: 1 | -1) => {
      const at = SPEEDS.indexOf(engine.head.perSecond) + by;
      live.speed(SPEEDS[at] ?? engine.head.perSecond);
    },
    chooseLane: (which: { readonly by: 1 | -1 } | { readonly nth: number }) => {
      const { choice } = stage.view;
      const now = choice?.type === "moment" ? choice.node : undefined;
      if ("nth" in which) stage.controls.chooseLane(which.nth - 1);
      else
        stage.controls.chooseLane(
          now === undefined ? (which.by > 0 ? 0 : names.length - 1) : now + which.by,
        );
    },
    hit: (how: "crash" | "power" | "pause" | "isolate") => {
      const now = engine.now();
      const { choice } = stage.view;
      if (now === undefined || choice?.type !== "moment") {
        say("Choose a server first: 1 to 9, or the arrows up and down.", true);
        return;
      }
      const userAction = userActionOf(how, now, choice.node);
      if (userAction !== undefined) live.deed(userAction);
    },
    toConsole: () => typing.focus(),
    build: building.open,
  };
  document.addEventListener("keydown", (event) => onLiveKey(handles, event));
  // A button that keeps the focus after a click would take the next Space for another click.
  document.addEventListener("click", ({ target, detail }) => {
    const isButton = target instanceof Element && target.closest("button[type=button]") !== null;
    if (isButton && detail > 0) stage.surface.canvas.focus();
  });
  // The first click of a double click has changed what a server's button does.
  document.addEventListener(
    "click",
    (event) => {
      const { target, detail } = event;
      if (detail > 1 && target instanceof Element && target.matches(".node button"))
        event.stopImmediatePropagation();
    },
    { capture: true },
  );
  // The page may have written its own address again by now, so only the event has the new one.
  addEventListener("hashchange", ({ newURL }) => {
    const problem = openAddress(engine, readAddress(new URL(newURL).hash.slice(1)));
    if (problem !== undefined) say(problem, true);
    stage.moved();
    tell();
  });
  addEventListener("beforeunload", (event) => {
    if (engine.hasOtherWork) event.preventDefault();
  });

  const title = element("h1", {}, "Rutile, live");
  const section = (name: string, isOpen: boolean, ...content: Node[]): HTMLElement =>
    element(
      "details",
      { class: "widget", ...(isOpen ? { open: "" } : {}) },
      element("summary", {}, name),
      ...content,
    );
  document.body.replaceChildren(
    element(
      "header",
      {},
      title,
      figures,
      element("span", { class: "gap" }),
      field,
      menu,
      button("Build…", "Build a cluster (b)", building.open),
      button("Heal all", "End every fault (h)", () => live.deed({ type: "heal" })),
      themeButton(stage.surface.recolour),
      button("?", "Keys and help", () => help.showModal()),
      time.root,
      alarm,
    ),
    stage.surface.root,
    element(
      "aside",
      { "aria-label": "Nodes, links, console, actions and details" },
      section("Servers", true, nodes),
      section("Keys and values", true, typing.root),
      section("Links", true, links),
      section("Actions", true, done.root),
      about.details,
      about.story,
      section("Messages shown", false, shown),
      section("The same run in Node", false, proof.root),
      legendOf(false),
    ),
    notice.root,
    help,
    building.dialog,
    done.dialog,
    ...programOf(document),
  );
  stage.surface.recolour();
  stage.surface.canvas.focus();
  tellNow();

  return {
    say: (text) => say(text, true),
    take(reply) {
      if (reply.type === "proved") {
        proof.tell(reply);
        return;
      }
      if (reply.type === "beside") {
        if (engine.isCurrent(reply)) live.goTo(reply.timeUs);
        return;
      }
      const picture = engine.take(reply);
      if (picture !== undefined) {
        const beganMs = performance.now();
        stage.show(picture);
        engine.taken(performance.now() - beganMs);
      }
      tell();
    },
  };
}

/** The action that toggles a fault of a server at the viewed time. */
function userActionOf(
  how: "crash" | "power" | "pause" | "isolate",
  { timeline, atUs, activeFaults }: Now,
  node: number,
): UserAction | undefined {
  const machine = timeline.nodes[node]?.name ?? "";
  if (how === "isolate") {
    const links = timeline.nodes
      .filter(({ name }) => name !== machine)
      .flatMap(({ name }): NamedLink[] => [
        [machine, name],
        [name, machine],
      ]);
    const whole = links.filter((link) => !activeFaults.cuts.has(linkName(link)));
    return whole.length > 0 ? { type: "cut", links: whole } : { type: "mend", links };
  }
  if (timeline.nodes[node]?.kind === "client") return undefined;
  const { status } = serverAt(timeline, node, atUs);
  if (how === "pause") return { type: status === "paused" ? "resume" : "pause", machine };
  return status === "down"
    ? { type: "start", machine }
    : { type: "crash", machine, power: how === "power" };
}
