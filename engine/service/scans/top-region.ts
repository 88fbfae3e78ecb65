/**
 * Gives the last region an end, for the clients whose scans go wrong in a region without one. They
 * learn a region's end only from PD, so the border must be real. The region above it is empty, and
 * PD does not merge it away.
 */
import type { Key } from "../../base/bytes.ts";
import { encodeMemcomparable } from "../../base/memcomparable.ts";
import {
  type Context,
  SplitRegionRequest,
  type SplitRegionResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { RequestHeader, SplitRegionsRequest } from "../../protocol/gen/pdpb.ts";
import type { PdCall } from "../../protocol/services.ts";
import { epochNotMatch, type RegionError, staleCommand } from "../../region/errors.ts";
import { TOP_BORDER_BYTES } from "../../region/borders.ts";
import type { StoreState } from "../../store/index.ts";
import type { Server } from "../ports.ts";

const MAX_BORDER_BYTES = 1000;

export interface SplitPorts {
  readonly server: Server;
  state(): StoreState | undefined;
  /** Calls `done` after any outcome. */
  askPlacement(call: PdCall, done: () => void): void;
}

/** A key above all of `keys`, unless it would be too long. */
export function borderAbove(keys: readonly Key[]): Key | undefined {
  let border = "\xff".repeat(TOP_BORDER_BYTES);
  while (keys.some((key) => key >= border)) {
    if (border.length >= MAX_BORDER_BYTES) return undefined;
    border += "\xff".repeat(TOP_BORDER_BYTES);
  }
  return border as Key;
}

export class TopRegion {
  readonly #ports: SplitPorts;
  #isSplitting = false;

  constructor(ports: SplitPorts) {
    this.#ports = ports;
  }

  /** Calls `done` with an error that makes the client repeat its request. */
  split(context: Context | undefined, border: Key, done: (error: RegionError) => void): void {
    if (this.#isSplitting) return done(staleCommand());
    this.#isSplitting = true;
    const end = (error: RegionError | undefined): void => {
      // A follower read never comes to the leader.
      if (error?.notLeader !== undefined) this.#askPlacement(border);
      else this.#isSplitting = false;
      done(error === undefined ? epochNotMatch([]) : staleCommand());
    };
    // As the key of a transaction it is encoded, so that every client can decode the border.
    const request = SplitRegionRequest.make({ context, splitKeys: [border] });
    this.#ports.server.ask("SplitRegion", request, {
      answered: (response) => end((response as SplitRegionResponse).regionError),
      refused: () => end(staleCommand()),
    });
  }

  #askPlacement(border: Key): void {
    const request = SplitRegionsRequest.make({
      header: RequestHeader.make({ clusterId: this.#ports.state()?.identity?.cluster ?? 0n }),
      splitKeys: [encodeMemcomparable(border)],
    });
    this.#ports.askPlacement({ method: "SplitRegions", request }, () => {
      this.#isSplitting = false;
    });
  }
}
