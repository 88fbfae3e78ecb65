/**
 * Links of limited bandwidth. The pieces of tables for a store behind one wait in a queue, of
 * which their senders know, as they do from receipts in production. Other messages have their own
 * connection, and do not wait.
 */
import type { PieceMessage } from "../../engine/region/transfer.ts";
import { schedule } from "./event-queue.ts";
import { perRun } from "./run-state.ts";
import type { Machine, World } from "./world.ts";

const HEADER_BYTES = 40;

interface Queued {
  readonly sender: Machine;
  readonly incarnation: number;
  readonly piece: PieceMessage;
  readonly transmit: () => void;
}

interface SlowLink {
  readonly bytesPerSecond: number;
  readonly queue: Queued[];
}

const linksOf = perRun(() => new Map<Machine, SlowLink>());

/** False if the link to `receiver` is limited already. */
export function limitLink(world: World, receiver: Machine, bytesPerSecond: number): boolean {
  if (linksOf(world).has(receiver)) return false;
  linksOf(world).set(receiver, { bytesPerSecond, queue: [] });
  return true;
}

export function restoreLink(world: World, receiver: Machine): void {
  const queue = linksOf(world).get(receiver)?.queue.splice(0) ?? [];
  linksOf(world).delete(receiver);
  for (const queued of queue.filter(isLive)) queued.transmit();
}

/** Calls `transmit` when the link has carried `piece`. */
export function queuePiece(
  world: World,
  sender: Machine,
  receiver: Machine,
  piece: PieceMessage,
  transmit: () => void,
): void {
  const link = linksOf(world).get(receiver);
  if (link === undefined) return transmit();
  const { incarnation } = sender;
  if (link.queue.push({ sender, incarnation, piece, transmit }) === 1) carryNext(world, link);
}

function carryNext(world: World, link: SlowLink): void {
  const [first] = link.queue;
  if (first === undefined) return;
  const takesUs = Math.ceil(
    ((HEADER_BYTES + first.piece.bytes.length) * 1e6) / link.bytesPerSecond,
  );
  const run = (): void => {
    if (link.queue.shift() === first && isLive(first)) first.transmit();
    carryNext(world, link);
  };
  schedule(world.queue, world.timeUs + takesUs, { type: "action", name: "slow link", run });
}

const isLive = ({ sender, incarnation }: Queued): boolean => sender.incarnation === incarnation;

export function piecesInTransit(world: World, sender: Machine): readonly PieceMessage[] {
  const pieces: PieceMessage[] = [];
  for (const { queue } of linksOf(world).values())
    for (const one of queue) if (one.sender === sender && isLive(one)) pieces.push(one.piece);
  return pieces;
}
