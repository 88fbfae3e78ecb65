/** The legend. */
import { element } from "./element.ts";

const SIGNS: readonly (readonly [sign: string, text: string])[] = [
  ["M2 9h26m-6-4 6 4-6 4|raft", "replication; the line slopes from sending to arrival"],
  ["M2 9h16l5-4 5 4-5 4-5-4|vote", "elections"],
  ["M2 9h18m0-4 8 4-8 4z|snapshot", "snapshots"],
  ["M2 9h26l-7-4|call", "calls and answers"],
  ["M2 9h26m0-4v8|other", "other messages between servers"],
  ["M2 9h5m4 0h5m4 0h5|raft", "late (dashed)"],
  ["M2 7h26M2 11h26|raft", "delivered several times (double)"],
  ["M2 9h14m-4-4 8 8m0-8-8 8|bad", "dropped"],
  ["M2 9h10m4-4 8 8m0-8-8 8m-2-10h12v12h-12z|bad", "arrived while the process was down"],
  ["M2 4h28v9H2z|raft|fill", "leader of a group: region and term"],
  ["M2 9h2m3 0h2m3 0h2m3 0h2m3 0h2|soft", "candidate"],
  ["M2 15 14 3M10 15 22 3M18 15 30 3|down", "down; vertical hatching: paused"],
  ["M2 9h26|fault", "wall clock offset"],
  ["M9 4h12l-6 9z|fault|fill", "a fault starts"],
  [
    "M12 9a4 4 0 1 0 8 0a4 4 0 1 0-8 0|call|fill",
    "a commit of the application, and its keys; +N more nearby",
  ],
  ["M2 6h26v6H2z|call|fill", "call that was answered"],
  ["M2 5h26v8H2z|vote", "answered with an error"],
  ["M28 5H2v8h26|bad", "never answered (open end)"],
  ["M3 4h26v10H3zM16 6v4m0 1v1|cone", "client operation involved in the violation"],
  [
    "M16 2l8 7-8 7-8-7z|cone|fill",
    "the violation; same colour: messages of its group or operations; pale: unrelated",
  ],
];

export function legendOf(isOpen: boolean): HTMLElement {
  const rows = SIGNS.flatMap(([sign, text]) => {
    const [path = "", colour = "text", fill] = sign.split("|");
    return [drawing(path, colour, fill !== undefined), element("span", {}, text)];
  });
  const list = element("div", { class: "legend" }, ...rows);
  const open: Record<string, string> = isOpen ? { open: "" } : {};
  return element("details", open, element("summary", {}, "Legend"), list);
}

function drawing(path: string, colour: string, filled: boolean): SVGElement {
  const space = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(space, "svg");
  svg.setAttribute("width", "32");
  svg.setAttribute("height", "18");
  svg.setAttribute("aria-hidden", "true");
  const line = document.createElementNS(space, "path");
  line.setAttribute("d", path);
  line.setAttribute("stroke", `var(--${colour})`);
  line.setAttribute("stroke-width", "1.5");
  line.setAttribute("fill", filled ? `var(--${colour})` : "none");
  svg.append(line);
  return svg;
}
