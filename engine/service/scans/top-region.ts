/**
 * Gives the last region an end, for the clients whose scans go wrong in a region without one. They
 * learn a region's end only from PD, so the border must be real. The region above it is an ordinary
 * empty one: PD may merge it away, and the next such scan then splits it off again.
 */
import type { Key } from "../../base/bytes.ts";
import {
  type Context,
  SplitRegionRequest,
  type SplitRegionResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { epochNotMatch, type RegionError, staleCommand } from "../../region/errors.ts";
import type { Server } from "../ports.ts";

/** A border is a multiple of this many bytes 0xff. Programs end their ranges with up to 32. */
const BORDER_BYTES = 40;
const MAX_BORDER_BYTES = 1000;

/** A key above all of `keys`, unless it would be too long. */
export function borderAbove(keys: readonly Key[]): Key | undefined {
  let border = "\xff".repeat(BORDER_BYTES);
  while (keys.some((key) => key >= border)) {
    if (border.length >= MAX_BORDER_BYTES) return undefined;
    border += "\xff".repeat(BORDER_BYTES);
  }
  return border as Key;
}

export class TopRegion {
  readonly #server: Server;
  #isSplitting = false;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Calls `done` with an error that makes the client repeat its request. */
  split(context: Context | undefined, border: Key, done: (error: RegionError) => void): void {
    if (this.#isSplitting) return done(staleCommand());
    this.#isSplitting = true;
    const end = (error: RegionError): void => {
      this.#isSplitting = false;
      done(error);
    };
    // As the key of a transaction it is encoded, so that every client can decode the border.
    this.#server.ask("SplitRegion", SplitRegionRequest.make({ context, splitKeys: [border] }), {
      answered(response) {
        const { regionError } = response as SplitRegionResponse;
        end(regionError === undefined ? epochNotMatch([]) : staleCommand());
      },
      refused: () => end(staleCommand()),
    });
  }
}
