/**
 * Generated transactions get the same answers and events from Rutile as from the etcd named by
 * ETCD.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { deleteOp, putOp, rangeOp } from "../../engine/placement/etcd-service/key-call.ts";
import type { KeySpan } from "../../engine/placement/etcd/store.ts";
import {
  KV_SERVICE,
  LEASE_SERVICE,
  WATCH_SERVICE,
  WatchCreateRequest,
} from "../../engine/protocol/gen/etcdserverpb.ts";
import type { Compare, RequestOp, TxnRequest } from "../../engine/protocol/gen/etcdserverpb.ts";
import type { Event } from "../../engine/protocol/gen/mvccpb.ts";
import { createGrpcClient, type GrpcClient } from "../../runtime/grpc/client.ts";
import { below, pick, type Random, randomOf } from "../../sim/base/random.ts";
import { skip, suite } from "../harness.ts";
import { freePort } from "../../bench/cluster/ports.ts";
import { withNodes } from "../../bench/cluster/nodes.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/etcd differential");
const binary = process.env["ETCD"];
const KEYS = ["a", "b", "c", "d", "e"].map(Key);
const ROUNDS = 1000;
const { LeaseGrant, LeaseRevoke } = LEASE_SERVICE.methods;

const spanOf = (random: Random): KeySpan => ({
  key: pick(random, KEYS),
  rangeEnd: Key(pick(random, ["", "", "\0", "c", "e"])),
});

function compareOf(random: Random, revision: number): Compare {
  const targets: Compare["targetUnion"][] = [
    { case: "version", value: below(random, 3) },
    { case: "createRevision", value: pick(random, [0, revision - 3]) },
    { case: "modRevision", value: revision - below(random, 4) },
    { case: "value", value: Uint8Array.of(below(random, 3)) },
    { case: "lease", value: BigInt(below(random, 2)) },
  ];
  const target = below(random, targets.length);
  return { ...spanOf(random), result: below(random, 4), target, targetUnion: targets[target] };
}

function txnAt(random: Random, revision: number): TxnRequest {
  const rarely = (): boolean => below(random, 6) === 0;
  const recent = (): number => (rarely() ? Math.max(0, revision - below(random, 8)) : 0);
  const read = (): RequestOp =>
    rangeOp({
      ...spanOf(random),
      revision: recent(),
      limit: below(random, 3),
      sortOrder: 1 + below(random, 2),
      sortTarget: below(random, 5),
      countOnly: rarely(),
      maxCreateRevision: recent(),
      minModRevision: recent(),
    });
  const write = (): RequestOp => {
    if (rarely()) return deleteOp({ ...spanOf(random), prevKv: rarely() });
    const value = Uint8Array.of(below(random, 3));
    const fields = pick(random, [
      { value },
      { value },
      { value, lease: 1n },
      { value, ignoreLease: true },
      { ignoreValue: true },
    ]);
    return putOp({ key: pick(random, KEYS), prevKv: rarely(), ...fields });
  };
  const compare = [compareOf(random, revision)];
  const nested = { compare: [compareOf(random, revision)], success: [read()], failure: [] };
  const success: RequestOp[] = [write(), { request: { case: "requestTxn", value: nested } }];
  return { compare, success, failure: [read(), write(), read()] };
}

const textOf = (value: unknown): string =>
  JSON.stringify(value, (name, field: unknown) => {
    if (name === "header") return undefined;
    return typeof field === "bigint" ? `${field}` : field;
  });

async function transcriptOf(client: GrpcClient): Promise<string[]> {
  await eventually(
    "the server serves",
    async () => (await client.unary(LeaseGrant, { id: 1n, ttl: 600 })).ok,
  );
  const events: Event[] = [];
  const value = WatchCreateRequest.make({
    key: Key("a"),
    rangeEnd: Key("\0"),
    startRevision: 1,
    prevKv: true,
  });
  client
    .stream(WATCH_SERVICE.methods.Watch, {
      message: (response) => void events.push(...response.events),
      ended: () => undefined,
    })
    .send({ requestUnion: { case: "createRequest", value } });
  const random = randomOf("etcd");
  const lines: string[] = [];
  let revision = 1;
  for (let round = 0; round < ROUNDS; round++) {
    if (round % 40 === 20) lines.push(textOf(await client.unary(LeaseRevoke, { id: 1n })));
    if (round % 20 === 5) lines.push(textOf(await client.unary(LeaseGrant, { id: 1n, ttl: 600 })));
    const request = txnAt(random, revision);
    const result = await client.unary(KV_SERVICE.methods.Txn, request);
    if (result.ok) revision = result.response.header?.revision ?? 0;
    lines.push(textOf([request, revision, result]));
  }
  assert.ok(revision > ROUNDS / 2);
  await eventually("the watch is complete", () => events.at(-1)?.kv?.modRevision === revision);
  return [...lines, ...events.map(textOf)];
}

test("transactions, errors and watch events equal etcd's", () =>
  withNodes(async (nodes) => {
    if (binary === undefined) skip("ETCD is not set");
    const member = await nodes.member("pd");
    await member.launch();
    const [address, peer] = [
      `127.0.0.1:${await freePort()}`,
      `http://127.0.0.1:${await freePort()}`,
    ];
    const flags = [
      `--data-dir=${join(nodes.directory, "etcd")}`,
      `--listen-client-urls=http://${address}`,
      `--advertise-client-urls=http://${address}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
    ];
    const etcd = spawn(binary, flags, { stdio: "ignore" });
    const clients = [member.address, address].map((each) => createGrpcClient(each));
    try {
      const [ours = [], theirs = []] = await Promise.all(clients.map(transcriptOf));
      for (const [i, line] of theirs.entries()) assert.ok(ours[i] === line, `${ours[i]}\n${line}`);
      assert.is(ours.length, theirs.length);
    } finally {
      for (const client of clients) client.close();
      if (etcd.kill("SIGKILL")) await once(etcd, "close");
    }
  }));

test.run();
