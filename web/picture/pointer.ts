/**
 * Mouse, pen and touch: drag to move, wheel or two fingers to zoom, click to choose, the foot to go
 * anywhere.
 */
import { FOOT_HEIGHT, LABEL_WIDTH, xTime } from "./lanes.ts";
import { chooseAt, type Controls } from "./controls.ts";
import { show, zoom } from "./view.ts";

/** Less movement than this is a click. */
const CLICK_PIXELS = 4;
/** Fingers that are closer together than this zoom as if they were so far apart. */
const LEAST_SPREAD = 30;

interface Point {
  readonly x: number;
  readonly y: number;
}

/** `hover` receives the pointer position, or (-1, -1) when it leaves or drags. */
export function listen(stage: Controls, hover: (x: number, y: number) => void): void {
  const { canvas, view } = stage;
  /** By pointer: where it holds the picture. */
  const held = new Map<number, Point>();
  let doing: "click" | "drag" | "foot" = "click";
  let waiting = false;
  const perPixel = (): number =>
    (view.endUs - view.beginUs) / Math.max(1, canvas.clientWidth - LABEL_WIDTH);
  const moveBy = (pixels: number): void => {
    const us = pixels * perPixel();
    show(view, stage.scene.timeline, view.beginUs + us, view.endUs + us);
  };
  const zoomAt = (factor: number, x: number): void =>
    zoom(view, stage.scene.timeline, factor, xTime(stage.painting().layout, view, x));
  const footTo = (x: number): void => {
    const fraction = (x - LABEL_WIDTH) / (canvas.clientWidth - LABEL_WIDTH);
    const half = (view.endUs - view.beginUs) / 2;
    const { timeline } = stage.scene;
    show(view, timeline, fraction * timeline.endUs - half, fraction * timeline.endUs + half);
    stage.redraw();
  };
  canvas.addEventListener("pointerdown", ({ button, pointerId, offsetX: x, offsetY: y }) => {
    if (button !== 0) return;
    canvas.setPointerCapture(pointerId);
    held.set(pointerId, { x, y });
    if (held.size > 1) doing = "drag";
    else doing = y > canvas.clientHeight - FOOT_HEIGHT && x >= LABEL_WIDTH ? "foot" : "click";
    if (doing === "foot") footTo(x);
  });
  canvas.addEventListener("pointermove", ({ pointerId, offsetX: x, offsetY: y }) => {
    const from = held.get(pointerId);
    if (from === undefined) {
      // Each frame makes at most one hit test.
      if (!waiting) {
        requestAnimationFrame(() => {
          waiting = false;
          hover(x, y);
        });
      }
      waiting = true;
      return;
    }
    if (doing === "foot") {
      footTo(x);
      return;
    }
    if (doing === "click") {
      if (Math.hypot(x - from.x, y - from.y) <= CLICK_PIXELS) return;
      doing = "drag";
      hover(-1, -1);
    }
    const before = gripOf(held);
    held.set(pointerId, { x, y });
    const now = gripOf(held);
    moveBy(before.x - now.x);
    view.scroll += before.y - now.y;
    if (now.spread !== before.spread) zoomAt(before.spread / now.spread, now.x);
    stage.redraw();
  });
  canvas.addEventListener("pointerup", ({ pointerId, offsetX: x, offsetY: y }) => {
    if (held.delete(pointerId) && doing === "click") chooseAt(stage, x, y);
  });
  canvas.addEventListener("pointercancel", ({ pointerId }) => held.delete(pointerId));
  canvas.addEventListener("pointerleave", () => hover(-1, -1));
  canvas.addEventListener(
    "wheel",
    (event) => {
      event.preventDefault();
      if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
        moveBy(event.deltaX || event.deltaY);
      } else if (event.altKey) {
        view.scroll += event.deltaY;
      } else {
        zoomAt(2 ** (Math.max(-200, Math.min(200, event.deltaY)) / 200), event.offsetX);
      }
      stage.redraw();
    },
    { passive: false },
  );
}

/** The middle of the pointers that hold the picture, and how far apart they are. */
function gripOf(held: ReadonlyMap<number, Point>): Point & { readonly spread: number } {
  const [one, other] = [...held.values()] as [Point, Point?];
  if (other === undefined) return { ...one, spread: LEAST_SPREAD };
  const spread = Math.max(LEAST_SPREAD, Math.hypot(one.x - other.x, one.y - other.y));
  return { x: (one.x + other.x) / 2, y: (one.y + other.y) / 2, spread };
}
