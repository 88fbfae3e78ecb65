import * as assert from "uvu/assert";
import { Cluster } from "../../engine/client/cluster.ts";
import type { Ports } from "../../engine/client/ports.ts";
import { TxnClient } from "../../engine/client/txn-client.ts";
import { suite } from "../harness.ts";
import { ScriptedCluster } from "./scripted.ts";

const test = suite("client: another cluster at PD's address");

test("a client takes timestamps from it only once it has stores", async () => {
  const script = new ScriptedCluster();
  const state = { clusterId: 1n, bootstrapped: false };
  const pd = async (...args: Parameters<Ports["transport"]["pd"]>): Promise<unknown> => {
    const [, { method, request }] = args;
    const header = { clusterId: state.clusterId };
    if (method === "IsBootstrapped")
      return { ok: true, reply: { method, response: { header, ...state } } };
    if (method === "Tso" && request.header?.clusterId !== state.clusterId)
      return { ok: false, reason: "status", code: 9, message: "mismatch cluster id" };
    const answer = await script.ports.transport.pd(...args);
    assert.ok(answer.ok);
    return { ok: true, reply: { method, response: { ...answer.reply.response, header } } };
  };
  const ports = { ...script.ports, transport: { ...script.ports.transport, pd } } as Ports;
  const client = new TxnClient(new Cluster(ports, ["pd1:1"], "transactional"));
  const first = await client.timestamp();
  state.clusterId = 2n;
  assert.match(String(await client.timestamp().catch(String)), "is empty");
  state.bootstrapped = true;
  assert.ok((await client.timestamp()) > first);
});

test.run();
