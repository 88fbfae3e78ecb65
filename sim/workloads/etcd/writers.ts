/** Clients that write, read and compact etcd keys, and clients that hold leases. */
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import {
  deleteOp,
  prefixSpan,
  putOp,
  rangeOp,
  txnOf,
} from "../../../engine/placement/etcd-service/key-call.ts";
import type { PlacementCall, PlacementReply } from "../../../engine/placement/types.ts";
import { PutRequest } from "../../../engine/protocol/gen/etcdserverpb.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { ALL_KEYS, type Change, type EtcdChecker, LEASE_KEYS } from "../../checkers/etcd.ts";
import type { Operation } from "../operations.ts";
import type { Client } from "../../kernel/world.ts";
import { below, between, sample } from "../../base/random.ts";
import { ATTEMPT_US } from "../../kernel/transport.ts";
import { countOutcome } from "../../checkers/history.ts";
import type { ClientContext } from "../definition.ts";
import { ScriptClient } from "../script-client.ts";

interface Request {
  readonly call: PlacementCall;
  readonly replied?: (reply: PlacementReply) => void;
}

const KEYS = ["k/a1", "k/a2", "k/a3", "k/b1", "k/b2", "k/c"];
/** Two such values fill a watch response. */
const LARGE_VALUE_BYTES = 33_000;
const WRITER_THINK_US = 80_000;
const HOLDER_THINK_US = 300_000;

export function writerClient(context: ClientContext, checker: EtcdChecker): Client {
  const { name } = context;
  return etcdClient(context, WRITER_THINK_US, ({ random, number }) => {
    const known = checker.revision;
    const kind = below(random, 20);
    if (kind === 0) {
      const revision = Math.max(1, known - below(random, 12));
      checker.compacted = Math.max(checker.compacted, revision);
      return { call: { method: "Compact", request: { revision, physical: false } } };
    }
    const written = `${name}-${number}`.padEnd(kind === 1 ? LARGE_VALUE_BYTES : 0);
    const changes = sample(random, KEYS, below(random, 4)).map((key): Change => ({
      key,
      value: below(random, 4) === 0 ? undefined : written,
    }));
    const writes = changes.map(({ key, value }) =>
      value === undefined
        ? deleteOp({ key: Key(key) })
        : putOp({ key: Key(key), value: keyToBytes(Key(value)) }),
    );
    const count = rangeOp({ ...prefixSpan(Key(ALL_KEYS)), countOnly: true });
    return {
      call: { method: "Txn", request: txnOf([...writes, count]) },
      replied({ method, response }) {
        if (method !== "Txn") return;
        const revision = response.header?.revision ?? 0;
        const effective = changes.filter((_, i) => {
          const result = response.responses[i]?.response;
          return result?.case !== "responseDeleteRange" || result.value.deleted > 0;
        });
        checker.replied(name, revision, effective.length > 0 ? known + 1 : known);
        if (effective.length > 0) checker.claim(name, ALL_KEYS, revision, effective);
      },
    };
  });
}

/** Takes a lease, attaches a key, renews it for a while and then lets it expire. */
export function leaseClient(context: ClientContext, checker: EtcdChecker): Client {
  const { name } = context;
  let id = 0n;
  let hasKey = false;
  const key = (): Key => Key(`${LEASE_KEYS}${id}`);
  return etcdClient(context, HOLDER_THINK_US, ({ random }) => {
    const sent = checker.readClocks();
    const replied = ({ method, response }: PlacementReply): void => {
      if (method !== "LeaseGrant" && method !== "LeaseKeepAlive") return;
      hasKey &&= id === response.id;
      id = response.id;
      if (response.ttl > 0) return checker.leasePromised(name, key(), sent, response.ttl);
      checker.leaseEnded(name, key());
      id = 0n;
    };
    if (id === 0n || below(random, 12) === 0) {
      const request = { id: 0n, ttl: between(random, 2, 3) };
      return { call: { method: "LeaseGrant", request }, replied };
    }
    if (hasKey) return { call: { method: "LeaseKeepAlive", request: { id } }, replied };
    hasKey = true;
    return { call: { method: "EtcdPut", request: PutRequest.make({ key: key(), lease: id }) } };
  });
}

/** Sends each request once, and tries the next member after a failure. */
const etcdClient = (
  context: ClientContext,
  thinkUs: number,
  next: (operation: Operation) => Request,
): Client =>
  new ScriptClient(context, (client) =>
    client.operate(thinkUs, function* (operation) {
      const { world, name } = context;
      const { call, replied } = next(operation);
      const member = world.members[client.leader % world.members.length]!;
      const outcome = yield* client.call(member, call, ATTEMPT_US);
      const isUnknown =
        outcome.type === "lost" || (outcome.type === "refused" && outcome.code === UNAVAILABLE);
      const result = outcome.type === "reply" ? "ok" : "refused";
      countOutcome(world, name, "etcd", isUnknown ? "unknown" : result);
      if (isUnknown) client.leader += 1;
      if (outcome.type === "reply") replied?.(outcome.reply as PlacementReply);
    }),
  );
