/**
 * What a step costs in `bench scaling`, in place of the simulator's usual costs. The figures are
 * fitted to real processes, and `bench scaling calibrate` prints their error.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import { PLACEMENT_STEPPED, STORE_STEPPED, type StoreTransition } from "../../sim/kernel/events.ts";
import { on } from "../../sim/kernel/run-state.ts";
import type { Call, World } from "../../sim/kernel/world.ts";

/** Microseconds of work that each operation causes. */
const EACH_US = { read: 17, scannedRow: 7, write: 5, writtenKey: 38, receivedKiB: 65 };
/** Microseconds of work that the operations of a batch share. */
const SHARED_US = { step: 150, logWrite: 150, peer: 80, message: 90, client: 20 };
const PD_US = { step: 60, input: 40 };

/** Clients send heartbeats and probes after a time, so slow stores get far more than real ones. */
export const isOfLoad = ({ method, request }: Call["request"]): boolean =>
  method !== "KvTxnHeartBeat" && !(method === "KvBatchGet" && request.keys.length === 0);

/** `factor` multiplies only the work of each operation, so that timers cost what they really do. */
export function chargeCosts(world: World, factor: () => number): void {
  for (const server of world.servers) server.cpuSlowdown = 0;
  on(world, STORE_STEPPED, (_, step) => {
    step.machine.busyUntilUs += Math.ceil(factor() * operationsUs(step) + sharedUs(step));
  });
  on(world, PLACEMENT_STEPPED, (_, { machine, inputs }) => {
    machine.busyUntilUs += PD_US.step + inputs.length * PD_US.input;
  });
}

function operationsUs({ inputs, effects }: StoreTransition): number {
  let us = 0;
  for (const effect of effects) {
    if (effect.type === "reply" && effect.reply.method === "KvScan")
      us += effect.reply.response.pairs.length * EACH_US.scannedRow;
  }
  for (const input of inputs) {
    if (input.type === "request") {
      if (!isOfLoad(input.call)) continue;
      const { method, request } = input.call;
      const keys =
        "mutations" in request ? request.mutations : method === "KvCommit" ? request.keys : [];
      us += keys.length === 0 ? EACH_US.read : EACH_US.write + keys.length * EACH_US.writtenKey;
    } else if (input.type === "received" && input.message.type === "raft") {
      const { message } = input.message;
      if (message.type !== "append_request") continue;
      for (const entry of message.entries)
        if ("data" in entry) us += (entry.data.length / 1024) * EACH_US.receivedKiB;
    }
  }
  return us;
}

/** The messages of a step to one store or client share a write to its socket. */
function sharedUs({ machine, inputs, effects }: StoreTransition): number {
  const clientsOf = (calls: readonly { readonly ticket: Ticket }[]): number =>
    new Set(calls.map(({ ticket }) => machine.serving.get(ticket)?.from)).size;
  const senders = inputs.filter((input) => input.type === "received").map(({ from }) => from);
  const receivers = effects.filter((effect) => effect.type === "send").map(({ to }) => to);
  return (
    SHARED_US.step +
    SHARED_US.client * clientsOf(inputs.filter((input) => input.type === "request")) +
    SHARED_US.client * clientsOf(effects.filter((effect) => effect.type === "reply")) +
    SHARED_US.logWrite * effects.filter(({ type }) => type === "write").length +
    SHARED_US.peer * (new Set(senders).size + new Set(receivers).size) +
    SHARED_US.message * (senders.length + receivers.length)
  );
}
