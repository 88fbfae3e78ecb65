/** Writes a run's timeline, compressed, as a self-contained HTML page. */
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import type { Host } from "../../sim/frontends/commands.ts";
import { problemOf } from "../../runtime/problem.ts";
import { bundled, pageOf } from "./page.ts";

export const writePicture: Host["writePicture"] = (path, title, timeline) => {
  try {
    const page = pictureOf(title, timeline);
    writeFileSync(path, page);
    return { ok: true, bytes: Buffer.byteLength(page) };
  } catch (error) {
    return { ok: false, problem: problemOf(error) };
  }
};

const pictureOf = (title: string, timeline: Uint8Array): string =>
  pageOf({
    title,
    style: bundled("picture.css"),
    script: bundled("picture.js"),
    hint: "This page draws a simulated run and needs JavaScript.",
    held: [{ id: "film", text: gzipSync(timeline).toString("base64") }],
    policy: [],
  });
