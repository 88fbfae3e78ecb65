/**
 * Messages between members as bytes.
 *
 *   raft      [0, message]                        the message as `raft/codec.ts` lays it out
 *   snapshot  [1, term, metadata, bytes]
 *   hello     [2, directory, founder, [peer, …]]  peers as in the catalog
 *             then its address, if the sender asks to join or has moved
 *   chunk     [3, term, metadata, sequence, last, bytes]
 *   ack       [4, term, index, next]
 *   clock     [5, wall clock in milliseconds]
 *
 * All but hello and clock end with `from, to` where one of them is not 0.
 */
import { unreachable } from "../base/assert.ts";
import {
  expectBoolean,
  expectBytes,
  expectCount,
  expectList,
  expectTuple,
  malformed,
} from "../base/wire.ts";
import type { Decoded, Wire } from "../base/wire.ts";
import {
  messageFromTuple,
  messageToTuple,
  snapshotMetadataFromTuple,
  snapshotMetadataToTuple,
} from "../raft/codec.ts";
import { addressTuple, peerTuple, readAddress, readPeer } from "./catalog/peer-codec.ts";
import type { BetweenPeers, PlacementMessage } from "./types.ts";

const RAFT = 0;
const SNAPSHOT = 1;
const HELLO = 2;
const CHUNK = 3;
const ACK = 4;
const CLOCK = 5;

export const encodeMessage = (message: PlacementMessage, wire: Wire): Uint8Array =>
  wire.encode(tuple(message));

/** Byte strings in the message are views of `bytes`: the caller gives the buffer away. */
export const decodeMessage = (bytes: Uint8Array, wire: Wire): Decoded<PlacementMessage> =>
  wire.decodeWith(bytes, readMessage);

function tuple(message: PlacementMessage): readonly unknown[] {
  switch (message.type) {
    case "raft":
      return [RAFT, messageToTuple(message.message), ...addressed(message)];
    case "snapshot": {
      const { term, metadata, bytes } = message;
      return [SNAPSHOT, term, snapshotMetadataToTuple(metadata), bytes, ...addressed(message)];
    }
    case "hello":
      return [
        HELLO,
        message.directory,
        message.founder,
        message.peers.map(peerTuple),
        ...(message.address === undefined ? [] : [addressTuple(message.address)]),
      ];
    case "catalog_chunk": {
      const { term, metadata, sequence, last, bytes } = message;
      return [
        CHUNK,
        term,
        snapshotMetadataToTuple(metadata),
        sequence,
        last,
        bytes,
        ...addressed(message),
      ];
    }
    case "catalog_ack":
      return [ACK, message.term, message.index, message.next, ...addressed(message)];
    case "clock":
      return [CLOCK, message.wallMs];
    default:
      return unreachable(message);
  }
}

const NOT_ADDRESSED: readonly number[] = [];

const addressed = ({ from, to }: BetweenPeers): readonly number[] =>
  from === 0 && to === 0 ? NOT_ADDRESSED : [from, to];

function readMessage(value: unknown): PlacementMessage {
  const [tag] = Array.isArray(value) ? (value as readonly unknown[]) : [];
  switch (tag) {
    case RAFT: {
      const [, raw, ...peers] = expectItems(value, 2, "raft");
      const message = messageFromTuple(raw);
      if (message === undefined) return malformed("raft: no message");
      return { type: "raft", message, ...betweenPeers(peers) };
    }
    case SNAPSHOT: {
      const [, term, raw, bytes, ...peers] = expectItems(value, 4, "snapshot");
      const metadata = snapshotMetadataFromTuple(raw);
      if (metadata === undefined) return malformed("snapshot: no metadata");
      return {
        type: "snapshot",
        term: expectCount(term, "term"),
        metadata,
        bytes: expectBytes(bytes, "snapshot"),
        ...betweenPeers(peers),
      };
    }
    case CHUNK: {
      const [, term, metadata, sequence, last, bytes, ...peers] = expectItems(value, 6, "chunk");
      return {
        type: "catalog_chunk",
        term: expectCount(term, "term"),
        metadata: snapshotMetadataFromTuple(metadata) ?? malformed("chunk: no metadata"),
        sequence: expectCount(sequence, "sequence"),
        last: expectBoolean(last, "last"),
        bytes: expectBytes(bytes, "chunk"),
        ...betweenPeers(peers),
      };
    }
    case ACK: {
      const [, term, index, next, ...peers] = expectItems(value, 4, "ack");
      return {
        type: "catalog_ack",
        term: expectCount(term, "term"),
        index: expectCount(index, "index"),
        next: expectCount(next, "next"),
        ...betweenPeers(peers),
      };
    }
    case CLOCK:
      return { type: "clock", wallMs: expectCount(expectTuple(value, 2, "clock")[1], "clock") };
    case HELLO: {
      const length = Array.isArray(value) && value.length === 5 ? 5 : 4;
      const [, directory, founder, peers, address] = expectTuple(value, length, "hello");
      return {
        type: "hello",
        directory: expectCount(directory, "directory"),
        founder: expectCount(founder, "founder"),
        peers: expectList(peers, readPeer, "peers"),
        ...(length === 5 && { address: readAddress(address) }),
      };
    }
    default:
      return malformed("a message of no known type");
  }
}

/** A tuple of `length` items, and of two more where it is addressed. */
const expectItems = (value: unknown, length: number, what: string): readonly unknown[] =>
  Array.isArray(value) && value.length === length + 2 ? value : expectTuple(value, length, what);

const betweenPeers = ([from = 0, to = 0]: readonly unknown[]): BetweenPeers => ({
  from: expectCount(from, "sender's peer"),
  to: expectCount(to, "receiver's peer"),
});
