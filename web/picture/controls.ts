/** Actions available to the keyboard and pointer. */
import { find } from "./find.ts";
import { nodeAt } from "./lanes.ts";
import type { Painting } from "./paint.ts";
import type { Scene } from "./scene.ts";
import type { Choice, View } from "./view.ts";

export interface Controls {
  readonly scene: Scene;
  readonly view: View;
  readonly canvas: HTMLCanvasElement;
  readonly painting: () => Painting;
  redraw(): void;
  choose(choice: Choice | undefined, move: boolean): void;
  /** Chooses a lane by its name, which stands for no time. */
  chooseLane(node: number): void;
  /** To the next (1) or previous (-1) match of the search, or fault where nothing is searched. */
  jump(direction: 1 | -1): void;
  toViolation(): void;
  toSearch(): void;
  clear(): void;
  help(): void;
}

/** Chooses what is at a point of the canvas: something, or the lane itself. */
export function chooseAt(stage: Controls, x: number, y: number): void {
  const place = stage.painting();
  const found = find(place, x, y);
  const node = nodeAt(place.layout, stage.view, y);
  if (found !== undefined || node === undefined) stage.choose(found, false);
  else stage.chooseLane(node);
}
