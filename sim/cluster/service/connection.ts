/** A server's side of the connection of one node: its admission queue, and its own faults. */
import { responseBytes } from "../../../engine/protocol/sizes.ts";
import { AdmissionQueue, MAX_WAITING } from "../../../engine/service/admission.ts";
import { ConnectionGate, localGate, SMALL_BYTES } from "../../../engine/service/gates.ts";
import type { Server, Timers } from "../../../engine/service/ports.ts";
import { below, chance, pick, type Random } from "../../base/random.ts";

const ROOM_BYTES = 16 << 20;
/** In millionths, for each message of the client. */
const STALL_RATES = [0, 50_000, 200_000];
const LONGEST_STALL_MS = 40;

/** The workloads' replies are too small to be dropped. */
const asLarge = (response: unknown): number => 2 * SMALL_BYTES + responseBytes(response);

export class Connection {
  readonly outbox: { room: number; readonly unsentBytes: number } = {
    room: ROOM_BYTES,
    unsentBytes: 0,
  };
  readonly queue: AdmissionQueue;
  /** Undefined for a connection with production's limits and no faults. */
  readonly random: Random | undefined;
  readonly #timers: Timers;
  readonly #stallRate: number = 0;

  constructor(server: Server, timers: Timers, random: Random | undefined) {
    this.random = random;
    this.#timers = timers;
    if (random === undefined) {
      this.queue = new AdmissionQueue(server, new ConnectionGate(this, timers));
      return;
    }
    this.outbox.room = pick(random, [SMALL_BYTES, ROOM_BYTES]);
    this.#stallRate = pick(random, STALL_RATES);
    const isEmbedded = below(random, 4) === 0;
    const gate = isEmbedded
      ? localGate(1 + below(random, 2))
      : new ConnectionGate(this, timers, asLarge);
    this.queue = new AdmissionQueue(server, gate, pick(random, [1, MAX_WAITING]));
  }

  resume(): void {
    this.queue.resume();
  }

  /** Sometimes takes all room for replies away for a moment. */
  maybeStall(): void {
    const { random, outbox } = this;
    const { room } = outbox;
    if (random === undefined || room === 0 || !chance(random, this.#stallRate)) return;
    outbox.room = 0;
    this.#timers.set(1 + below(random, LONGEST_STALL_MS), () => {
      outbox.room = room;
      // If other connections had used up the server's budget, this one is not notified.
      if (below(random, 4) > 0) this.resume();
    });
  }
}
