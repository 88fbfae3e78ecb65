/**
 * The peers of the placement group as tuples.
 *
 *   peer     [id, directory, role], then the address once any member has joined with `--join`
 *   address  [name, [peer URL, …], [client URL, …], joined]
 */
import { PeerId } from "../../base/ids.ts";
import {
  expectBoolean,
  expectCount,
  expectList,
  expectString,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { MemberAddress, MemberPeer } from "./peers.ts";

/** A role is encoded as its index in this list. */
const ROLES: readonly MemberPeer["role"][] = ["voter", "learner", "removed"];

export const peerTuple = ({ id, directory, role, address }: MemberPeer): readonly unknown[] => [
  id,
  directory,
  ROLES.indexOf(role),
  ...(address === undefined ? [] : [addressTuple(address)]),
];

export const addressTuple = ({
  name,
  peerUrls,
  clientUrls,
  joined,
}: MemberAddress): readonly unknown[] => [name, peerUrls, clientUrls, joined];

export function readPeer(value: unknown): MemberPeer {
  const length = Array.isArray(value) && value.length === 4 ? 4 : 3;
  const [id, directory, role, address] = expectTuple(value, length, "peer");
  return {
    id: PeerId(expectCount(id, "peer")),
    directory: expectCount(directory, "directory"),
    role: ROLES[expectCount(role, "role")] ?? malformed("peer: no known role"),
    ...(length === 4 && { address: readAddress(address) }),
  };
}

export function readAddress(value: unknown): MemberAddress {
  const [name, peerUrls, clientUrls, joined] = expectTuple(value, 4, "address");
  return {
    name: expectString(name, "name"),
    peerUrls: expectList(peerUrls, expectString, "peer URLs"),
    clientUrls: expectList(clientUrls, expectString, "client URLs"),
    joined: expectBoolean(joined, "joined"),
  };
}
