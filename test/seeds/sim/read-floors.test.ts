import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { RawGetRequest, RawGetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { checkReply } from "../../../sim/checkers/published/requests.ts";
import type { StoreStep } from "../../../sim/checkers/published-step.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import { running, violation } from "../../rig/sim/running.ts";

const test = suite("sim/read floors");

/** Judges a read that arrived at `peerOf(id)`, and is answered below its commit index. */
async function verdictOf(peerOf: (id: number) => number | undefined) {
  const world = await running();
  const machine = world.stores.find((store) => replicasOf(store).length > 0)!;
  const replica = replicasOf(machine)[0]!;
  const request = RawGetRequest.make({ context: contextOf(replica), key: Key("a") });
  const call = { method: "RawGet", request };
  const open = { call, peer: peerOf(replica.peer.id), commit: replica.applied + 1 };
  const record = { requests: new Map([[1, open]]) };
  const states = { before: machine.state, after: machine.state };
  const step = { world, machine, record, ...states, inputs: [], effects: [], nowMs: 0 };
  const response = RawGetResponse.make({ notFound: true });
  checkReply(step as unknown as StoreStep, Ticket(1), { method: "RawGet", response });
  return violation(world);
}

test("a read below its commit index fails, unless its peer has been replaced since", async () => {
  assert.match(await verdictOf((id) => id), "was committed when it arrived");
  assert.match(await verdictOf(() => undefined), "was committed when it arrived");
  assert.not.match(await verdictOf((id) => id - 1), "RawGet");
});

test.run();
