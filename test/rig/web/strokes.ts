/** How much a page draws: its calls of the canvas, by frame. */
import type { Page } from "playwright-core";

const [LEFT, RIGHT] = ["ArrowLeft", "ArrowRight"];

/** A key a frame: from far out to close by, along at each depth, and out again. */
const KEYS: readonly string[] = [
  "0",
  ...Array.from({ length: 16 }, () => ["+", RIGHT, RIGHT, LEFT, RIGHT, RIGHT, LEFT]).flat(),
  ...Array.from({ length: 16 }, () => ["-", LEFT, RIGHT, LEFT]).flat(),
];

/** Looks at all of a picture, far out and close by; gives the calls of the busiest frame. */
export const busiestFrame = (page: Page): Promise<number> =>
  page.evaluate(`new Promise((done) => {
    const canvas = CanvasRenderingContext2D.prototype;
    let calls = 0;
    for (const name of Object.getOwnPropertyNames(canvas)) {
      const { value } = Object.getOwnPropertyDescriptor(canvas, name);
      if (typeof value !== "function") continue;
      canvas[name] = function (...args) {
        calls += 1;
        return value.apply(this, args);
      };
    }
    const keys = ${JSON.stringify(KEYS)};
    let most = 0;
    const frame = () => {
      most = Math.max(most, calls);
      calls = 0;
      const key = keys.shift();
      if (key === undefined) return done(most);
      document.dispatchEvent(new KeyboardEvent("keydown", { key }));
      requestAnimationFrame(frame);
    };
    frame();
  })`);
