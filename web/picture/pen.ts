/** Theme colours, fonts and other drawing state cached between frames. */
import type { Overview } from "../../sim/runs/timeline/overview.ts";
import { FAMILIES } from "./scene.ts";

export interface Pen {
  readonly ground: string;
  readonly panel: string;
  readonly line: string;
  readonly text: string;
  readonly soft: string;
  readonly lane: string;
  readonly vote: string;
  readonly call: string;
  readonly bad: string;
  readonly cone: string;
  readonly fault: string;
  readonly select: string;
  readonly down: string;
  /** Text colour on leader bands. */
  readonly onBand: string;
  /** There is one entry for each family of messages. */
  readonly families: readonly string[];
  /** Group colours, used cyclically. */
  readonly groups: readonly string[];
  readonly normal: string;
  readonly small: string;
  readonly bold: string;
  readonly overview: Overview;
}

/** Colours of groups, in the order in which groups take them. */
const GROUPS = ["raft", "snapshot", "call", "vote", "other", "olive", "navy", "brown"] as const;

export function penOf(root: HTMLElement, overview: Overview): Pen {
  const style = getComputedStyle(root);
  const colour = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  return {
    ground: colour("ground"),
    panel: colour("panel"),
    line: colour("line"),
    text: colour("text"),
    soft: colour("soft"),
    lane: colour("lane"),
    vote: colour("vote"),
    call: colour("call"),
    bad: colour("bad"),
    cone: colour("cone"),
    fault: colour("fault"),
    select: colour("select"),
    down: colour("down"),
    onBand: colour("ground"),
    families: FAMILIES.map(colour),
    groups: GROUPS.map(colour),
    normal: "12px system-ui,sans-serif",
    small: "11px system-ui,sans-serif",
    bold: "600 12px system-ui,sans-serif",
    overview,
  };
}
