/**
 * Commands as bytes, for log entries. Stores and regions
 * are protobuf messages inside, so that fields added to them later are kept by older members.
 *
 *   draw_cluster            [0, clusterId]          set_max_peers           [7, count]
 *   reserve_ids             [1, count]              set_external_timestamp  [8, timestamp]
 *   save_window             [2, end]                advance_gc              [9, target, false]
 *   save_window, offset     [37, end, offset]
 *   save_window, length     [38, end, offset, length, doubt, [slow member, by how much] | nil]
 *   bootstrap               [3, store, region]      advance_transaction     [10, target, lenient, now]
 *   put_store               [4, store]              set_barrier             [11, id, ts, expiresAt, lenient]
 *   set_store_state         [5, store id, state]    delete_barrier          [12, id]
 *   record_regions          [6, [region, …]]        set_barrier, global     [13, id, ts, expiresAt, lenient]
 *                                                   delete_barrier, global  [14, id]
 *                                                   advance_both            [15, target, now]
 *                                                     before that           [9, target, true]
 *                                                   set_store_state of a
 *                                                     destroyed store       [16, store id, state]
 *   raise_level             [17, level]
 *   change_policy           [20, [change, …]]       see `policy/codec.ts`
 *   etcd                    [21, command]           see `etcd/codec.ts`
 *     recovery         [18, command]               see `catalog/recovery-codec.ts`
 *   keyspace                [26, command]           see `keyspaces/codec.ts`
 *   safe_point, keyspace    [27, id, one of 9 to 15, 22 or 23]
 *   advance_gc, unchecked   [22, target]            advance_both, unchecked [23, target, now]
 *   access                  [36, change]            an `accesspb.AccessChange`
 *   move_member             [39, peer id, address]  see `peer-codec.ts`
 */
import { unreachable } from "../../base/assert.ts";
import {
  expectBigint,
  expectBoolean,
  expectBytes,
  expectCount,
  expectList,
  expectString,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { Decoded, Wire } from "../../base/wire.ts";
import type { MessageCodec } from "../../protocol/codec.ts";
import { Region, Store } from "../../protocol/gen/metapb.ts";
import { addressTuple, readAddress } from "./peer-codec.ts";
import { readRecoveryCommand, recoveryTuple } from "./recovery-codec.ts";
import type { Command, WindowFacts } from "./command.ts";
import type { SafePointCommand } from "../safe-point.ts";
import { readBarrier } from "../safe-point-codec.ts";
import { changesTuple, readChanges } from "../policy/codec.ts";
import { etcdCommandTuple, readEtcdCommand } from "../etcd/codec.ts";
import { keyspaceCommandTuple, readKeyspaceCommand } from "../keyspaces/codec.ts";
import { AccessChange } from "../../protocol/gen/accesspb.ts";

export const encodeCommand = (command: Command, wire: Wire): Uint8Array =>
  wire.encode(commandTuple(command));

/** Keeps nothing of `bytes`. */
export const decodeCommand = (bytes: Uint8Array, wire: Wire): Decoded<Command> =>
  wire.decodeWith(bytes, readCommand);

function commandTuple(command: Command): readonly unknown[] {
  switch (command.type) {
    case "draw_cluster":
      return [0, command.clusterId];
    case "raise_level":
      return [17, command.level];
    case "move_member":
      return [39, command.peer, addressTuple(command.address)];
    case "reserve_ids":
      return [1, command.count];
    case "save_window": {
      const { end, offsetMs, known } = command;
      if (known !== undefined) return [38, end, ...windowTuple(offsetMs ?? 0, known)];
      return offsetMs === undefined ? [2, end] : [37, end, offsetMs];
    }
    case "bootstrap":
      return [3, Store.encode(command.store), Region.encode(command.region)];
    case "put_store":
      return [4, Store.encode(command.store)];
    case "set_store_state":
      return [command.destroyed ? 16 : 5, command.store, command.state];
    case "record_regions":
      return [6, command.regions.map((region) => Region.encode(region))];
    case "change_policy":
      return [20, changesTuple(command.changes)];
    case "etcd":
      return [21, etcdCommandTuple(command.command)];
    case "recovery":
      return [18, recoveryTuple(command.command)];
    case "set_max_peers":
      return [7, command.count];
    case "set_external_timestamp":
      return [8, command.timestamp];
    case "safe_point":
      return command.keyspace === undefined
        ? safePointTuple(command.command)
        : [27, command.keyspace, safePointTuple(command.command)];
    case "access":
      return [36, AccessChange.encode(command.change)];
    case "keyspace":
      return [26, keyspaceCommandTuple(command.command)];
    default:
      return unreachable(command);
  }
}

function safePointTuple(command: SafePointCommand): readonly unknown[] {
  switch (command.type) {
    case "advance_gc":
      return command.isUnchecked ? [22, command.target] : [9, command.target, false];
    case "advance_both":
      return [command.isUnchecked ? 23 : 15, command.target, command.now];
    case "advance_transaction":
      return [10, command.target, command.lenient, command.now];
    case "set_barrier": {
      const { id, timestamp, expiresAt, global } = command.barrier;
      return [global ? 13 : 11, id, timestamp, expiresAt, command.lenient];
    }
    case "delete_barrier":
      return [command.global ? 14 : 12, command.id];
    default:
      return unreachable(command);
  }
}

/** How many items the tuple of each command has, by its number. */
const LENGTHS = [2, 2, 2, 3, 2, 3, 2, 2, 2, 3, 4, 5, 2, 5, 2, 3, 3, 2, 2, 0, 2, 2, 2, 3];

export const windowTuple = (
  offsetMs: number,
  { lengthMs, doubtMs, slowClock: slow }: WindowFacts,
): readonly unknown[] => [offsetMs, lengthMs, doubtMs, slow ? [slow.member, slow.behindMs] : null];

export function readWindow(value: unknown): {
  readonly offsetMs: number;
  readonly known: WindowFacts;
} {
  const [offset, length, doubt, slow] = expectTuple(value, 4, "window");
  const offsetMs = Number.isSafeInteger(offset) ? (offset as number) : malformed("clock offset");
  const known = { lengthMs: expectCount(length, "length"), doubtMs: expectCount(doubt, "doubt") };
  if (slow === null) return { offsetMs, known };
  const [member, by] = expectTuple(slow, 2, "slow clock");
  const slowClock = { member: expectCount(member, "member"), behindMs: expectCount(by, "lag") };
  return { offsetMs, known: { ...known, slowClock } };
}

function readCommand(value: unknown): Command {
  const tag = Array.isArray(value) ? expectCount(value[0], "command") : -1;
  if (tag === 26)
    return { type: "keyspace", command: readKeyspaceCommand(expectTuple(value, 2, "command")[1]) };
  if (tag === 36)
    return { type: "access", change: message(AccessChange, expectTuple(value, 2, "command")[1]) };
  if (tag === 37) {
    const [, end, offset] = expectTuple(value, 3, "command");
    return {
      type: "save_window",
      end: expectCount(end, "window"),
      offsetMs: expectCount(offset, "clock offset"),
    };
  }
  if (tag === 38) {
    const [, end, ...rest] = expectTuple(value, 6, "command");
    return { type: "save_window", end: expectCount(end, "window"), ...readWindow(rest) };
  }
  if (tag === 39) {
    const [, peer, address] = expectTuple(value, 3, "command");
    return { type: "move_member", peer: expectCount(peer, "peer"), address: readAddress(address) };
  }
  if (tag === 27) return readKeyspaceSafePoint(value);
  const [, a, b, c, d] = expectTuple(value, LENGTHS[tag] ?? 0, "command");
  switch (tag) {
    case 0:
      return { type: "draw_cluster", clusterId: expectBigint(a, "cluster id") };
    case 17:
      return { type: "raise_level", level: expectCount(a, "feature level") };
    case 1:
      return { type: "reserve_ids", count: expectCount(a, "count") };
    case 2:
      return { type: "save_window", end: expectCount(a, "window") };
    case 3:
      return { type: "bootstrap", store: message(Store, a), region: message(Region, b) };
    case 4:
      return { type: "put_store", store: message(Store, a) };
    case 5:
    case 16:
      return {
        type: "set_store_state",
        store: expectCount(a, "store"),
        state: expectCount(b, "state"),
        destroyed: tag === 16,
      };
    case 6:
      return { type: "record_regions", regions: expectList(a, readRegion, "regions") };
    case 18:
      return { type: "recovery", command: readRecoveryCommand(a) };
    case 20:
      return { type: "change_policy", changes: readChanges(a) };
    case 21:
      return { type: "etcd", command: readEtcdCommand(a) };
    case 7:
      return { type: "set_max_peers", count: expectCount(a, "count") };
    case 8:
      return { type: "set_external_timestamp", timestamp: expectBigint(a, "timestamp") };
    default:
      return { type: "safe_point", command: readSafePoint(tag, a, b, c, d) };
  }
}

function readKeyspaceSafePoint(value: unknown): Command {
  const [, keyspace, inner] = expectTuple(value, 3, "command");
  const command = readCommand(inner);
  if (command.type !== "safe_point") return malformed("not a safe point command");
  return { ...command, keyspace: expectCount(keyspace, "keyspace id") };
}

function readSafePoint(
  tag: number,
  a: unknown,
  b: unknown,
  c: unknown,
  d: unknown,
): SafePointCommand {
  switch (tag) {
    case 9: {
      const target = expectBigint(a, "target");
      // Without a time no barrier has expired.
      if (expectBoolean(b, "lenient")) return { type: "advance_both", target, now: 0 };
      return { type: "advance_gc", target };
    }
    case 10:
      return {
        type: "advance_transaction",
        target: expectBigint(a, "target"),
        lenient: expectBoolean(b, "lenient"),
        now: expectCount(c, "now"),
      };
    case 11:
    case 13:
      return {
        type: "set_barrier",
        barrier: readBarrier(tag === 13 ? [a, b, c, true] : [a, b, c]),
        lenient: expectBoolean(d, "lenient"),
      };
    case 12:
    case 14:
      return { type: "delete_barrier", id: expectString(a, "barrier"), global: tag === 14 };
    case 22:
      return { type: "advance_gc", target: expectBigint(a, "target"), isUnchecked: true };
    case 15:
    case 23:
      return {
        type: "advance_both",
        target: expectBigint(a, "target"),
        now: expectCount(b, "now"),
        ...(tag === 23 && { isUnchecked: true }),
      };
    default:
      return malformed(`command ${tag} is unknown`);
  }
}

export const readRegion = (value: unknown): Region => message(Region, value);

export function message<T>(codec: MessageCodec<T>, value: unknown): T {
  const decoded = codec.decode(expectBytes(value, codec.name));
  return decoded.ok ? decoded.value : malformed(decoded.reason);
}
