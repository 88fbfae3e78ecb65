/** Status and controls of each server. */
import type { UserAction } from "../../sim/frontends/live/user-action.ts";
import { NO_NODE_FAULTS, type NodeFaults } from "../../sim/frontends/live/active-faults.ts";
import { button, element } from "../picture/element.ts";
import { nameOf } from "../picture/paint.ts";
import { lengthText } from "../picture/scene.ts";
import { type Member, serverAt, type ServerState } from "../picture/state.ts";
import { onCommand } from "./command-menu.ts";
import { type Live, type Now, type Widget, setText } from "./live.ts";

/** Menu entries: label and action. */
type Choices = readonly (readonly [string, (machine: string) => UserAction])[];

const drift =
  (percent: number) =>
  (machine: string): UserAction => ({ type: "clock_drift", machine, millionths: percent * 10_000 });
const step =
  (seconds: number) =>
  (machine: string): UserAction => ({ type: "clock_step", machine, us: seconds * 1_000_000 });
const slow =
  (times: number) =>
  (machine: string): UserAction => ({ type: "slow_disk", machine, times });

const CLOCKS: Choices = [
  ["4 % fast", drift(4)],
  ["4 % slow", drift(-4)],
  ["50 % fast", drift(50)],
  ["50 % slow", drift(-50)],
  ["no drift", drift(0)],
  ["step 10 s ahead", step(10)],
  ["step 10 s back", step(-10)],
  ["step 1 h ahead", step(3600)],
  ["freeze", (machine) => ({ type: "clock_freeze", machine })],
  ["resume", (machine) => ({ type: "clock_thaw", machine })],
];

const DISKS: Choices = [
  ["10 times slower", slow(10)],
  ["100 times slower", slow(100)],
  ["1000 times slower", slow(1000)],
  ["fail the next sync", (machine) => ({ type: "failing_sync", machine })],
  ["full", (machine) => ({ type: "full_disk", machine })],
  ["mended", (machine) => ({ type: "mend_disk", machine })],
];

/** `names` are the servers, in the order of their lanes. */
export function nodesWidget(live: Live, names: readonly string[]): Widget {
  const cards = names.map((name, node) => cardOf(live, name, node));
  return {
    root: element("div", { class: "nodes" }, ...cards.map(({ root }) => root)),
    refresh: (now) => {
      for (const card of cards) card.refresh(now);
    },
  };
}

function cardOf(live: Live, name: string, node: number): Widget {
  const status = element("span", { class: "status" });
  const roles = element("span", { class: "roles" });
  const clock = element("span", {
    class: "soft clock",
    title: `How far the wall clock of ${name} is ahead`,
  });
  let state: ServerState = { status: "down", offsetUs: 0, members: [] };
  const power = button("Power off", `${name} loses power`, () =>
    live.deed({ type: "crash", machine: name, power: true }),
  );
  const crash = button("Crash", `Crash ${name}`, () => {
    const isDown = state.status === "down";
    live.deed(
      isDown ? { type: "start", machine: name } : { type: "crash", machine: name, power: false },
    );
  });
  const pause = button("Pause", `Pause ${name}`, () => {
    const type = state.status === "paused" ? "resume" : "pause";
    live.deed({ type, machine: name });
  });
  const clocks = menuOf(live, name, "clock", CLOCKS);
  const disks = menuOf(live, name, "disk", DISKS);
  const root = element(
    "section",
    { class: "node", "aria-label": name },
    element("div", { class: "head" }, element("b", {}, name), status, roles, clock),
    element("div", { class: "acts" }, crash, power, pause, clocks.root, disks.root),
  );
  const refresh = (now: Now): void => {
    state = serverAt(now.timeline, node, now.atUs);
    root.dataset["status"] = state.status;
    setText(status, STATUS_SIGNS[state.status] ?? state.status);
    const isDown = state.status === "down";
    const known = state.members.map(memberText).join(", ");
    const text = known === "" ? "no replica" : state.status === "up" ? known : `was ${known}`;
    setText(roles, text);
    if (roles.title !== text) roles.title = text;
    setText(clock, `${state.offsetUs < 0 ? "−" : "+"}${lengthText(Math.abs(state.offsetUs))}`);
    relabel(crash, isDown ? "Start" : "Crash", `${isDown ? "Start" : "Crash"} ${name}`);
    const paused = state.status === "paused";
    relabel(pause, paused ? "Resume" : "Pause", paused ? `Resume ${name}` : `Pause ${name}`);
    power.disabled = isDown;
    pause.disabled = isDown;
    const trouble = now.activeFaults.machines.get(name) ?? NO_NODE_FAULTS;
    clocks.say(clockText(trouble));
    disks.say(diskText(trouble));
  };
  return { root, refresh };
}

const STATUS_SIGNS: Partial<Record<string, string>> = {
  up: "● up",
  paused: "‖ paused",
  down: "✕ down",
  broken: "⚠ broken",
};

function memberText({ group, role, term, commit, applied, lease }: Member): string {
  const what = role === "leader" && lease ? "leader, lease" : role.replace("_", "-");
  const lag = applied < commit ? `, applied ${applied}` : "";
  return `${nameOf(group)} ${what}, t${term}, index ${commit}${lag}`;
}

function clockText({ millionths, frozen }: NodeFaults): string {
  if (frozen) return "frozen";
  if (millionths === 0) return "clock…";
  return `${Math.abs(millionths) / 10_000} % ${millionths < 0 ? "slow" : "fast"}`;
}

const diskText = ({ slowdown, full }: NodeFaults): string =>
  full ? "disk full" : slowdown > 1 ? `${slowdown} × slow` : "disk…";

function relabel(one: HTMLButtonElement, text: string, label: string): void {
  setText(one, text);
  if (one.title === label) return;
  one.title = label;
  one.setAttribute("aria-label", label);
}

/** A menu that shows the current state and applies the selected action. */
function menuOf(
  live: Live,
  name: string,
  what: string,
  choices: Choices,
): { root: HTMLSelectElement; say: (text: string) => void } {
  const head = element("option", { value: "" }, `${what}…`);
  const rest = choices.map(([text], i) => element("option", { value: String(i) }, text));
  const root = element(
    "select",
    { "aria-label": `${what} of ${name}`, "data-what": what },
    head,
    ...rest,
  );
  onCommand(root, (index) => live.deed(choices[index]![1](name)));
  const say = (text: string): void => {
    setText(head, text);
    root.classList.toggle("troubled", !text.endsWith("…"));
  };
  return { root, say };
}
