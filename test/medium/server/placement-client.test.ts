import * as assert from "uvu/assert";
import { GetMembersRequest, TsoRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { sharingTimestamps } from "../../../server/peers/placement-client.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime: a store's calls to PD");

test("timestamp calls share a request only while it has not been sent", async () => {
  const sent: string[] = [];
  const ask = sharingTimestamps(({ method }) => {
    sent.push(method);
    return new Promise(() => {});
  });
  const tso = { method: "Tso", request: TsoRequest.make({ count: 1 }) } as const;
  const first = ask(tso);
  void ask({ method: "GetMembers", request: GetMembersRequest.make() });
  assert.is(ask(tso), first);
  await Promise.resolve();
  assert.equal(sent, ["GetMembers", "Tso"]);
  assert.is.not(ask(tso), first);
  await Promise.resolve();
  assert.equal(sent, ["GetMembers", "Tso", "Tso"]);
});

test.run();
