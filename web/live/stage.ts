/** The live page's canvas, over a growing timeline. */
import type { KeptLines } from "../picture/bands.ts";
import type { Controls } from "../picture/controls.ts";
import { faultsOf, type Match, nextOf, search } from "../picture/find.ts";
import { choiceTime, type Painting } from "../picture/paint.ts";
import { listen } from "../picture/pointer.ts";
import { type Scene, sceneOf } from "../picture/scene.ts";
import { type Surface, surfaceOf } from "../picture/surface.ts";
import { type Choice, type View, viewOf } from "../picture/view.ts";
import type { Engine } from "./engine.ts";
import type { Picture } from "./messages.ts";
import { paintMoment } from "./moment.ts";
import { rechoose } from "./rechoose.ts";

/** Initial width of the window. */
const FIRST_LENGTH_US = 1_200_000;
/** Room right of the latest moment, as a fraction of what is visible. */
const MARGIN = 0.03;

/** The canvas of the page, and what is seen of it. */
export interface Stage {
  readonly surface: Surface;
  readonly controls: Controls;
  readonly view: View;
  readonly matches: () => readonly Match[];
  /** Shows a new slice of the timeline. */
  show(picture: Picture): void;
  /** Scrolls to the time cursor after it has moved. */
  moved(): void;
  /** Scrolls during playback, keeping the cursor fixed on screen. */
  follow(): void;
  seek(text: string): void;
}

/** Callbacks for changes of the selection and the viewed time. */
export interface Ears {
  chosen(): void;
  moved(): void;
  toSearch(): void;
  help(): void;
}

export function stageOf(engine: Engine, first: Picture, ears: Ears): Stage {
  const kept: KeptLines = new Map();
  let scene: Scene = sceneOf(first.timeline, kept);
  let { overview } = first;
  let matches: Match[] = [];
  let length = FIRST_LENGTH_US;
  const view = viewOf(first.timeline);
  const surface = surfaceOf(
    () => scene,
    view,
    () => overview,
    (painting: Painting) => paintMoment(painting, engine),
  );

  /** The viewed time when the window last settled. */
  let settledUs: number | undefined;

  /** Keeps the latest time at the right edge, or brings the viewed time into sight if it moved. */
  const settle = (): void => {
    const hasMoved = engine.atUs !== settledUs;
    settledUs = engine.atUs;
    if (engine.head.isFollowing) {
      view.endUs = engine.edgeUs + length * MARGIN;
      view.beginUs = view.endUs - length;
    } else if (hasMoved && (engine.atUs < view.beginUs || engine.atUs > view.endUs)) {
      view.beginUs = engine.atUs - length / 2;
      view.endUs = view.beginUs + length;
    }
    // The page holds only the time that it asks for, and a search covers the whole run.
    if (view.search.trim() === "") engine.look(view.beginUs, view.endUs);
    else engine.look(Math.min(0, view.beginUs), Math.max(engine.edgeUs, view.endUs));
    surface.draw();
  };
  const reveal = (): void => {
    settledUs = undefined;
    settle();
  };

  /**
   * Handles a pan or zoom by the user. The viewed time stays, or the next action would start a
   * branch without the later ones.
   */
  const handled = (): void => {
    const { head } = engine;
    const now = view.endUs - view.beginUs;
    const zoomed = Math.abs(now - length) > 1;
    length = now;
    // A pan to the past pauses the run, but zooming does not.
    if (head.isFollowing && !zoomed && view.endUs < engine.edgeUs) engine.goTo(engine.edgeUs);
    settledUs = engine.atUs;
    settle();
    ears.moved();
  };

  const choose = (choice: Choice | undefined, move: boolean): void => {
    view.choice = choice;
    const timeUs = choice === undefined ? undefined : choiceTime(scene, choice);
    // Keep the inspected item in view.
    if (timeUs !== undefined && (move || choice?.type === "moment")) engine.goTo(timeUs);
    else if (choice !== undefined && engine.head.isPlaying) engine.run(false);
    if (move) reveal();
    else settle();
    ears.chosen();
  };

  const controls: Controls = {
    get scene() {
      return scene;
    },
    view,
    canvas: surface.canvas,
    painting: surface.painting,
    redraw: handled,
    choose,
    // The viewed time stays, or the next action would start a branch without the later ones.
    chooseLane(node) {
      if (node < 0 || node >= scene.timeline.nodes.length) return;
      view.choice = { type: "moment", node, timeUs: engine.atUs };
      const { layout } = surface.painting();
      const [top, high] = [layout.top[node] ?? 0, layout.high[node] ?? 0];
      const room = layout.height - 90;
      view.scroll = Math.max(Math.min(view.scroll, top), top + high - room);
      settle();
      ears.chosen();
    },
    jump: (direction) => {
      const all = view.search.trim() === "" ? faultsOf(scene) : matches;
      const next = nextOf(all, view, direction);
      if (next !== undefined) choose(next.choice, true);
    },
    toViolation: () => {
      const { violation } = scene.timeline;
      const [node] = violation?.nodes ?? [];
      if (violation === undefined) return;
      if (node === undefined) engine.goTo(violation.timeUs);
      else choose({ type: "moment", node, timeUs: violation.timeUs }, true);
      reveal();
    },
    toSearch: () => ears.toSearch(),
    clear: () => {
      view.search = "";
      matches = [];
      choose(undefined, false);
    },
    help: () => ears.help(),
  };
  listen(controls, surface.hover);
  settle();

  return {
    surface,
    controls,
    view,
    matches: () => matches,
    show(picture) {
      const old = scene;
      scene = sceneOf(picture.timeline, kept);
      ({ overview } = picture);
      view.sieve = undefined;
      if (view.choice !== undefined) view.choice = rechoose(old, scene, view.choice);
      if (view.choice?.type === "moment" && engine.head.isFollowing) {
        view.choice = { ...view.choice, timeUs: engine.edgeUs };
      }
      matches = search(scene, view.search);
      settle();
    },
    moved: reveal,
    follow() {
      const over = engine.atUs - (view.beginUs + length * 0.7);
      if (over > 0) {
        view.beginUs += over;
        view.endUs += over;
      }
      settle();
    },
    seek(text) {
      view.search = text;
      matches = search(scene, text);
      settle();
      ears.moved();
    },
  };
}
