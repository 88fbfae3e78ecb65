/** Keyboard shortcuts specific to the live page. */
import type { Controls } from "../picture/controls.ts";
import { isTaken, type KeyText, onKey } from "../picture/keys.ts";
import type { Live } from "./live.ts";

export const LIVE_KEYS: readonly KeyText[] = [
  ["Space", "play, pause"],
  [". ,", "forward one event; in the past, forward or back one message"],
  ["[ ]", "slower, faster"],
  ["l", "to the latest moment"],
  ["1 … 9", "choose a server"],
  ["c", "crash the chosen server, or start it"],
  ["w", "the chosen server loses power"],
  ["z", "pause the chosen server, or resume it"],
  ["x", "isolate the chosen server, or let it rejoin"],
  ["h", "end every fault"],
  ["k", "to the console: put, get, delete, scan"],
  ["b", "build another cluster"],
];

/** Shortcut handlers in addition to `Live`. */
export interface Handles {
  readonly live: Live;
  readonly controls: Controls;
  faster(by: 1 | -1): void;
  /** The next lane, or the n-th one. */
  chooseLane(which: { readonly by: 1 | -1 } | { readonly nth: number }): void;
  /** Applies a fault to the selected server. */
  hit(how: "crash" | "power" | "pause" | "isolate"): void;
  toConsole(): void;
  build(): void;
}

export function onLiveKey(handles: Handles, event: KeyboardEvent): void {
  if (!isTaken(event) && act(handles, event.key)) event.preventDefault();
  else onKey(handles.controls, event);
}

function act(handles: Handles, key: string): boolean {
  const { live } = handles;
  switch (key) {
    case " ":
      live.toggle();
      return true;
    case ".":
    case ",":
      live.step(key === "." ? 1 : -1);
      return true;
    case "[":
    case "]":
      handles.faster(key === "]" ? 1 : -1);
      return true;
    case "l":
    case "End":
      live.toEdge();
      return true;
    case "ArrowUp":
    case "ArrowDown":
      handles.chooseLane({ by: key === "ArrowUp" ? -1 : 1 });
      return true;
    case "c":
      handles.hit("crash");
      return true;
    case "w":
      handles.hit("power");
      return true;
    case "z":
      handles.hit("pause");
      return true;
    case "x":
      handles.hit("isolate");
      return true;
    case "h":
      live.deed({ type: "heal" });
      return true;
    case "k":
      handles.toConsole();
      return true;
    case "b":
      handles.build();
      return true;
    default:
      if (!/^[1-9]$/.test(key)) return false;
      handles.chooseLane({ nth: Number(key) });
      return true;
  }
}
