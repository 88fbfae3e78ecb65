/**
 * The address of a moment: a recording, its end and the viewed time. It is the URL's fragment, and
 * the document holds it too, so that a saved copy opens at that moment.
 */
import { type ReadPlay, readPlay, writePlay } from "../../sim/frontends/live/play.ts";
import { element } from "../picture/element.ts";
import type { Engine } from "./engine.ts";
import type { Live, Place } from "./live.ts";

/** Some programs truncate longer URLs. */
export const SAFE_ADDRESS = 60_000;
/** Firefox refuses a URL above 1 MiB. */
const MOST_ADDRESS = 1_000_000;
/** Safari allows 100 changes of the URL in 30 s. */
const KEEP_MS = 500;
/** The id of the element that holds the address. */
const HELD = "address";

export const addressOf = ({ play, untilUs, atUs }: Place): string =>
  `at=${Math.round(atUs)}&until=${Math.round(untilUs)}&play=${encode(writePlay(play))}`;

export type ReadAddress =
  | { readonly type: "nothing" }
  | {
      readonly type: "play";
      readonly read: ReadPlay;
      readonly atUs: number;
      readonly untilUs: number;
    };

/** The address that the page was opened with. */
export const firstAddress = (): string =>
  location.hash.slice(1) || (document.getElementById(HELD)?.textContent ?? "");

/** Returns a function to call after each change. It keeps the address at the viewed time. */
export function addressKeeper(live: Live): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let fitted = true;
  const keep = (): void => {
    timer = undefined;
    const address = addressOf(live.place());
    document.getElementById(HELD)!.textContent = address;
    const fits = address.length <= MOST_ADDRESS;
    // An address without the later actions would pass for the whole run.
    history.replaceState(null, "", fits ? `#${address}` : location.href.split("#")[0]);
    if (fitted && !fits) live.say("The run is too long for an address. Use Save to keep it.", true);
    fitted = fits;
  };
  return () => {
    timer ??= setTimeout(keep, KEEP_MS);
  };
}

/** Downloads the page as one file that opens at this moment of the run. */
export function savePage(place: Place): void {
  const copy = document.documentElement.cloneNode(true) as HTMLElement;
  copy.querySelector("body")!.replaceChildren(...programOf(copy));
  copy.querySelector(`#${HELD}`)!.textContent = addressOf(place);
  const href = URL.createObjectURL(
    new Blob(["<!doctype html>\n", copy.outerHTML], { type: "text/html" }),
  );
  element("a", { href, download: `rutile-live-${place.play.cluster.seed}.html` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** The elements without which a copy of the page would not run. */
export const programOf = (page: ParentNode): Element[] => [
  ...page.querySelectorAll("body > script, body > noscript"),
];

export function readAddress(address: string): ReadAddress {
  const fields = new URLSearchParams(address);
  const packed = fields.get("play");
  if (packed === null) return { type: "nothing" };
  const timeOf = (name: string): number => {
    const text = fields.get(name) ?? "";
    return /^\d{1,15}$/.test(text) ? Number(text) : 0;
  };
  const text = decode(packed);
  const read: ReadPlay =
    text === undefined ? { ok: false, problem: "the address is damaged" } : readPlay(text);
  return { type: "play", read, atUs: timeOf("at"), untilUs: timeOf("until") };
}

/** Begins a branch at `address`, if it holds a run. Returns what is wrong with it. */
export function openAddress(engine: Engine, address: ReadAddress): string | undefined {
  if (address.type === "nothing") return undefined;
  const { read, atUs, untilUs } = address;
  if (!read.ok) return `The address cannot be played: ${read.problem}`;
  const endUs = Math.max(atUs, untilUs, read.play.actions.at(-1)?.atUs ?? 0);
  engine.begin(read.play, endUs, false, atUs);
  return undefined;
}

/** Encodes text as base64url. */
function encode(text: string): string {
  return new TextEncoder().encode(text).toBase64({ alphabet: "base64url", omitPadding: true });
}

function decode(packed: string): string | undefined {
  try {
    const bytes = Uint8Array.fromBase64(packed, { alphabet: "base64url" });
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
