/** The box that shows the last message to the user, and below it the progress of a replay. */
import { element } from "../picture/element.ts";
import { clockText } from "../picture/scene.ts";
import { setText } from "./live.ts";

export interface Notice {
  readonly root: HTMLElement;
  readonly say: (text: string, isBad?: boolean) => void;
  /** Takes the end of the replay in progress. A message stays for as long as that lasts. */
  readonly replay: (untilUs: number | undefined) => void;
}

const SHOWN_MS = 6000;
/** A shorter replay ends before anybody could read about it. */
const LONG_REPLAY_US = 5_000_000;

export function noticeOf(): Notice {
  const [message, progress] = [element("span"), element("span", { class: "soft" })];
  const root = element("p", { id: "notice", role: "status", hidden: "" }, message, progress);
  let quiet: ReturnType<typeof setTimeout> | undefined;
  const set = (node: Node, text: string): void => {
    setText(node, text);
    root.hidden = root.textContent === "";
  };
  const keepMessage = (): void => {
    clearTimeout(quiet);
    quiet = setTimeout(() => {
      root.className = "";
      set(message, "");
    }, SHOWN_MS);
  };
  return {
    root,
    say(text, isBad = false) {
      root.className = isBad ? "bad" : "";
      set(message, text);
      keepMessage();
    },
    replay(untilUs) {
      const isLong = untilUs !== undefined && untilUs > LONG_REPLAY_US;
      set(progress, isLong ? `Replaying up to ${clockText(untilUs)}…` : "");
      if (untilUs !== undefined) keepMessage();
    },
  };
}
