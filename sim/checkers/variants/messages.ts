/**
 * Decoders refuse malformed messages and log entries, which the network never delivers. The first
 * of each kind in a run is decoded again with each of its items replaced by a map, which no format
 * has.
 */
import type { Wire } from "../../../engine/base/wire.ts";
import { decodeCommand } from "../../../engine/placement/catalog/command-codec.ts";
import { decodeMessage, encodeMessage } from "../../../engine/placement/codec.ts";
import {
  decodeConfigurationEntry,
  messageFromTuple,
  messageToTuple,
} from "../../../engine/raft/codec.ts";
import { decodeStoreMessage, encodeStoreMessage } from "../../../engine/region/codec.ts";
import { readEntry } from "../../../engine/region/command.ts";
import { PLACEMENT_STEPPED, RAFT_MESSAGE_PRODUCED, STORE_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { runCodec } from "../failures.ts";
import { verify } from "../published-step.ts";
import { checkName } from "../verdict.ts";
import { variantsOf } from "./values.ts";

const CHECK = checkName("malformed messages");

type Accepts = (bytes: Uint8Array, wire: Wire) => boolean;

const ENTRY: Readonly<Record<Machine["kind"], Accepts>> = {
  store: (bytes, wire) => readEntry(bytes, wire).ok,
  placement: (bytes, wire) => decodeCommand(bytes, wire).ok,
};
const CONFIGURATION: Accepts = (bytes, wire) => decodeConfigurationEntry(bytes, wire) !== undefined;

/** Raft's tuples also have no room for another item. */
const withMap = (field: unknown): unknown[] =>
  Array.isArray(field) ? [{}, field.concat({})] : [{}];

export function watchMessageVariants(world: World): void {
  const { wire } = world;
  const seen = new Set<string>();
  const isNew = (kind: string): boolean => !seen.has(kind) && seen.add(kind).has(kind);
  const check = (machine: Machine, kind: string, bytes: Uint8Array, accepts: Accepts): void => {
    const decoded = wire.decode(bytes);
    // Writes have a format of their own.
    if (!decoded.ok) return;
    const others = accepts === CONFIGURATION ? withMap : () => [{}];
    const wrong = variantsOf([decoded.value], others).find(([, value]) =>
      runCodec(world, machine, () => accepts(wire.encode((value as unknown[])[0]), wire)),
    );
    verify({ world, machine }, CHECK, wrong && `accepts a ${kind} with a map at ${wrong[0]}`);
  };
  on(world, STORE_STEPPED, (_, { machine, inputs }) => {
    for (const input of inputs) {
      if (input.type !== "received" || !isNew(input.message.type)) continue;
      const bytes = runCodec(world, machine, () => encodeStoreMessage(input.message, wire));
      if (bytes === undefined) return;
      check(machine, input.message.type, bytes, (one) => decodeStoreMessage(one, wire).ok);
    }
  });
  on(world, PLACEMENT_STEPPED, (_, { machine, inputs }) => {
    for (const input of inputs) {
      if (input.type !== "received" || !isNew(`PD ${input.message.type}`)) continue;
      const bytes = runCodec(world, machine, () => encodeMessage(input.message, wire));
      if (bytes === undefined) return;
      check(machine, input.message.type, bytes, (one) => decodeMessage(one, wire).ok);
    }
  });
  on(world, RAFT_MESSAGE_PRODUCED, (_, machine, _region, _from, _to, message) => {
    if (isNew(message.type)) {
      const tuple = runCodec(world, machine, () => messageToTuple(message));
      const wrong = variantsOf([tuple], withMap).find(([, other]) =>
        runCodec(world, machine, () => messageFromTuple((other as unknown[])[0])),
      );
      verify({ world, machine }, CHECK, wrong && `accepts a malformed ${message.type}`);
    }
    if (message.type !== "append_request") return;
    for (const { type, data } of message.entries) {
      // A tuple begins with its length and its tag.
      const kind = `${type} entry of a ${machine.kind}, ${data[0]}/${data[0]! >> 4 === 9 ? data[1] : 0}`;
      if (data.length > 0 && isNew(kind))
        check(machine, kind, data, type === "configuration" ? CONFIGURATION : ENTRY[machine.kind]);
    }
  });
}
