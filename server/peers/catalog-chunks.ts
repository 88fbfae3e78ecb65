/** Sends the chunks of a catalog as pieces, and drops the copies of one that is in transit. */
import { EMPTY_BYTES } from "../../engine/base/bytes.ts";
import type { CatalogChunk } from "../../engine/placement/types.ts";
import type { Transport } from "./network.ts";

export class CatalogChunks {
  readonly #inTransit = new Set<string>();

  send(
    transport: Pick<Transport, "send">,
    to: number,
    chunk: CatalogChunk,
    encoded: Uint8Array,
  ): void {
    const name = [to, chunk.term, chunk.metadata.index, chunk.sequence].join();
    if (this.#inTransit.has(name)) return;
    this.#inTransit.add(name);
    const settled = (): void => void this.#inTransit.delete(name);
    transport.send(to, encoded, { bytes: EMPTY_BYTES, release: () => undefined, settled });
  }
}
