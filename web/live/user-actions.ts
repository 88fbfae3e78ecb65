/** The list of user actions and earlier branches, and the share dialog. */
import { describeUserAction } from "../../sim/frontends/live/user-action.ts";
import { readPlay, writePlay } from "../../sim/frontends/live/play.ts";
import { button, element } from "../picture/element.ts";
import { clockText } from "../picture/scene.ts";
import { addressOf, SAFE_ADDRESS, savePage } from "./address.ts";
import { onCommand } from "./command-menu.ts";
import type { Kept, Live, Now, Widget } from "./live.ts";

/** Actions that are listed: the latest. */
const MOST = 200;

export function userActionsWidget(live: Live): Widget & { readonly dialog: HTMLElement } {
  const list = element("ul", { class: "deeds" });
  const branches = element("select", { "aria-label": "Earlier branches", hidden: "" });
  let kept: Now["branches"] = [];
  onCommand(branches, (index) => live.begin(kept[index]!.play, kept[index]!.untilUs, false));
  const { dialog, open } = sharing(live);
  const root = element(
    "div",
    {},
    list,
    element(
      "div",
      { class: "acts" },
      button("Share…", "Share or load a recording", open),
      button("Save", "Save the page with this run", () => savePage(live.place())),
      branches,
    ),
  );
  let shown = "";
  const refresh = (now: Now): void => {
    const all = `${now.branch} ${now.actions.length}`;
    if (shown !== all) {
      shown = all;
      list.replaceChildren(...itemsOf(now, live));
      list.scrollTop = list.scrollHeight;
    }
    for (const item of list.children) {
      const time = Number((item as HTMLElement).dataset["at"]);
      item.classList.toggle("later", time > now.atUs);
    }
    if (kept === now.branches) return;
    kept = now.branches;
    branches.hidden = kept.length === 0;
    branches.replaceChildren(
      element("option", { value: "" }, `earlier branches: ${kept.length}`),
      ...kept.map((one, i) => element("option", { value: String(i) }, branchText(one))),
    );
  };
  return { root, refresh, dialog };
}

function branchText({ play: { cluster, actions }, untilUs }: Kept): string {
  const last = actions.at(-1);
  const end = last === undefined ? "" : `, last: ${describeUserAction(last.deed)}`;
  return `${cluster.stores} stores, seed ${cluster.seed}, until ${clockText(untilUs)}, actions: ${actions.length}${end}`;
}

function itemsOf({ actions }: Now, live: Live): HTMLElement[] {
  if (actions.length === 0) {
    return [
      element(
        "li",
        { class: "soft", "data-at": "0" },
        "No actions yet. Faults happen only when you inject them.",
      ),
    ];
  }
  return actions.slice(-MOST).map(({ atUs, deed: userAction }) => {
    const time = element("time", {}, clockText(atUs, 1000));
    const one = element("button", { type: "button" }, time, describeUserAction(userAction));
    one.addEventListener("click", () => live.goTo(atUs));
    return element("li", { "data-at": String(atUs) }, one);
  });
}

function sharing(live: Live): { dialog: HTMLElement; open: () => void } {
  const text = element("textarea", {
    rows: "10",
    spellcheck: "false",
    "aria-label": "The recording as JSON",
  });
  const link = element("input", {
    type: "text",
    readonly: "",
    "aria-label": "Address of this moment",
  });
  const problem = element("p", { class: "bad", role: "alert" });
  const dialog = element("dialog", { "aria-label": "Share or load a recording" });
  const load = button("Play this", "Replay this JSON", () => {
    const read = readPlay(text.value);
    if (!read.ok) {
      problem.textContent = read.problem;
      return;
    }
    dialog.close();
    live.begin(read.play, read.play.actions.at(-1)?.atUs ?? 0, true);
  });
  dialog.append(
    element("h2", {}, "Share or load a recording"),
    element(
      "p",
      {},
      "The cluster, its seed and the actions determine the run, so it replays identically anywhere.",
    ),
    element("label", { class: "tall" }, "Address of this moment", link),
    element("label", { class: "tall" }, "The same as JSON, to keep or to change", text),
    problem,
    element(
      "div",
      { class: "acts" },
      load,
      button("Close", "Close", () => dialog.close()),
    ),
  );
  const open = (): void => {
    text.value = JSON.stringify(JSON.parse(writePlay(live.play())), undefined, 1);
    link.value = `${location.href.split("#")[0] ?? ""}#${addressOf(live.place())}`;
    problem.textContent =
      link.value.length > SAFE_ADDRESS
        ? "Some programs cut an address of this length. Share the JSON, or save the page."
        : "";
    dialog.showModal();
    link.select();
  };
  return { dialog, open };
}
