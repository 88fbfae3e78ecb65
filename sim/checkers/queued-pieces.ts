/** No timeout sends a piece of a table again while it waits on a slow link. */
import { isPiece, type PieceMessage } from "../../engine/region/transfer.ts";
import { replicas, type StoreState } from "../../engine/store/index.ts";
import { STORE_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import { piecesInTransit } from "../kernel/slow-links.ts";
import type { World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("queued pieces");

export function watchQueuedPieces(world: World): void {
  on(world, STORE_STEPPED, (_, { machine, before, inputs, effects }) => {
    if (inputs.some(({ type }) => type !== "tick")) return;
    const queued = piecesInTransit(world, machine).map(nameOf);
    if (queued.length === 0) return;
    const copy = effects
      .flatMap((one) => (one.type === "send" && isPiece(one.message) ? [one.message] : []))
      .find((piece) => queued.includes(nameOf(piece)) && !wasHeld(before, piece));
    if (copy === undefined) return passed(world, CHECK);
    const text = `${machine.name} sends ${nameOf(copy)} again while it is queued`;
    violated(world, CHECK, text, { nodes: [machine.name] });
  });
}

function nameOf(piece: PieceMessage): string {
  const transfer =
    piece.type === "snapshot_chunk" ? `snapshot ${piece.attempt}` : `ingestion ${piece.id}`;
  return `piece ${piece.sequence} of ${transfer} to peer ${piece.to}`;
}

/** A restarted receiver asks for pieces again, and the rate limit leaves them to a tick. */
const wasHeld = (state: StoreState, piece: PieceMessage): boolean =>
  replicas(state).some(({ outgoing }) =>
    outgoing.some(
      ({ to, sending }) =>
        to === piece.to && sending?.isHeld === true && piece.sequence >= sending.next,
    ),
  );
