/**
 * Preloaded into every thread of a node. Adds to `Date.now` the milliseconds in the file that
 * `SOAK_CLOCK` names, and confirms each new offset in the file beside it. Logs keep the true time.
 */
import { readFileSync, writeFileSync } from "node:fs";

const READ_EVERY_MS = 250;

const file = process.env["SOAK_CLOCK"]!;
const trueNow = Date.now;
let offsetMs = 0;
let readAtMs = -Infinity;

Date.now = (): number => {
  if (performance.now() - readAtMs >= READ_EVERY_MS) {
    readAtMs = performance.now();
    const text = readFileSync(file, "utf8");
    if (Number(text) !== offsetMs) writeFileSync(`${file}.seen`, text);
    offsetMs = Number(text);
  }
  return trueNow() + offsetMs;
};
