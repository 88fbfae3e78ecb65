/** Entry point of the timeline page: decodes the embedded timeline and shows it. */
import { decodeTimeline } from "../../sim/runs/timeline/codec.ts";
import { element } from "./element.ts";
import { startPage } from "./stage.ts";

async function readTimeline(): Promise<Uint8Array> {
  const text = document.getElementById("film")?.textContent ?? "";
  const packed = Uint8Array.fromBase64(text);
  const stream = new Blob([packed]).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

async function main(): Promise<void> {
  const decoded = decodeTimeline(await readTimeline());
  if (decoded.ok) startPage(decoded.timeline);
  else document.body.append(element("p", {}, `This timeline cannot be shown: ${decoded.reason}`));
}

main().catch((error: unknown) => {
  document.body.append(element("p", {}, `This timeline cannot be shown: ${String(error)}`));
  throw error;
});
