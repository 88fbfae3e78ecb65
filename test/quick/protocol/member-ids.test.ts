/** PD's member and cluster ids come from etcd, and use all 64 bits. */
import * as assert from "uvu/assert";
import { Cluster } from "../../../engine/protocol/gen/metapb.ts";
import { Member, RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";

const test = suite("protocol/member ids");
const ID = 3474484975246189105n;

test("member, sender and cluster ids above 2^53 decode exactly", () => {
  const member = Member.decode(Member.encode(Member.make({ memberId: ID })));
  assert.is(member.ok && member.value.memberId, ID);
  const header = RequestHeader.decode(RequestHeader.encode(RequestHeader.make({ senderId: ID })));
  assert.is(header.ok && header.value.senderId, ID);
  const cluster = Cluster.decode(Cluster.encode(Cluster.make({ id: ID })));
  assert.is(cluster.ok && cluster.value.id, ID);
});

test.run();
