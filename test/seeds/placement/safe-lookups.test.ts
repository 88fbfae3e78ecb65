import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { recognizeClient, type Traits } from "../../../engine/protocol/clients.ts";
import { Context, type GetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pd from "../../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../../engine/protocol/services.ts";
import * as status from "../../../engine/protocol/status.ts";
import type { RpcCall } from "../../../engine/service/rpc.ts";
import type { LookupPorts } from "../../../engine/service/safe-lookups/ports.ts";
import { SafeLookups } from "../../../engine/service/safe-lookups/safe-lookups.ts";
import { answerAsStandIn } from "../../../engine/service/safe-lookups/stand-in-calls.ts";
import { STAND_IN_ID } from "../../../engine/service/safe-lookups/stand-in.ts";
import { StoreProbes } from "../../../server/node/store-probes.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/safe-lookups");

const PYTHON = recognizeClient({ "user-agent": "tonic/0.10.2" }).traits;
const LEADER = Peer.make({ id: 3, storeId: 1 });
const routeTo = (endKey: string): pd.GetRegionResponse =>
  pd.GetRegionResponse.make({
    region: Region.make({ id: 2, endKey: Key(endKey) }),
    leader: LEADER,
  });
const ROUTE = routeTo(encodeMemcomparable(Key("m")));
const NOT_LEADER = { code: status.UNAVAILABLE, message: "not leader" };

type Call = RpcCall & { readonly timeoutMs: number; response?: unknown; code?: number };

/** A member in virtual time, whose state machine gives `answer`, or none. */
class Member {
  answer: object | undefined = ROUTE;
  denial: status.Status | undefined;
  isStoreUp = true;
  leads = true;
  level = 12;
  hasTls = false;
  traits: Traits | undefined = PYTHON;
  #nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  readonly #connection = { outbox: { unsentBytes: 0 } };
  readonly #ports: LookupPorts<Call> = {
    timers: {
      nowMs: () => this.#nowMs,
      set: (ms, run) => [...this.#timers.add({ atMs: this.#nowMs + ms, run })].at(-1),
      clear: (timer) => void this.#timers.delete(timer as never),
    },
    member: {
      ask: (_, __, waiter) => {
        const refusal: Partial<status.Status> | undefined = this.answer;
        if (refusal?.code !== undefined) waiter.refused(refusal.code, refusal.message!);
        else if (this.answer !== undefined) waiter.answered(this.answer);
        return Ticket(1);
      },
    },
    ownName: "pd",
    ownAddress: () => "pd:1",
    leads: () => this.leads,
    storeOf: (id) => (id === 1 ? Store.make({ id, address: "store:1" }) : undefined),
    level: () => this.level,
    peersAt: () => [Peer.make({ id: 4, storeId: 2 }), LEADER],
    mayForward: () => !this.hasTls,
    forward: (call, { address }, request) =>
      call.reply(`${address}, peer ${(request as { context: Context }).context.peer?.id}`),
    denial: () => this.denial,
    probe: (_, __, done) => done(this.isStoreUp),
    protected: () => undefined,
  };
  readonly lookups = new SafeLookups(this.#ports);

  pass(ms: number): void {
    this.#nowMs += ms;
    for (const timer of this.#timers)
      if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.run();
  }

  send(
    method: "GetRegion" | "GetRegionByID" | "GetStore" | "GetMembers" | "Tso",
    request: object = {},
  ): Call {
    const call = this.#open(PD_SERVICE.methods[method]);
    this.lookups.before({ message: () => call.reply("passed on") }).message(call, request);
    return call;
  }

  callStandIn(method: "KvPrewrite" | "RawScan", peer: Peer | undefined, regionId = 2): Call {
    const call = this.#open(PD_SERVICE.methods.Tso);
    answerAsStandIn(this.#ports, call, method, { context: Context.make({ peer, regionId }) });
    return call;
  }

  /** The error that a program gets in the end, if its lookup has got `route`. */
  errorAfter({ response }: Call): string | undefined {
    const { leader } = response as pd.GetRegionResponse;
    assert.is(leader?.storeId, STAND_IN_ID);
    const call = this.callStandIn("KvPrewrite", leader);
    this.pass(1000);
    return (call.response as GetResponse).regionError?.message;
  }

  #open(method: RpcCall["method"]): Call {
    const end = (code: number): void => void Object.assign(call, { ended: true, code });
    const reply = (response: unknown): void => void Object.assign(call, { ended: true, response });
    const fields = { method, connection: this.#connection, traits: this.traits, timeoutMs: 2000 };
    const call = { ...fields, ended: false, end, abort: end, reply } as unknown as Call;
    return call;
  }
}

const error = { type: pd.ErrorType.NOT_BOOTSTRAPPED, message: "" };
const CAUSES: readonly { change: Partial<Member>; error: RegExp }[] = [
  { change: { answer: { header: { error } } }, error: /not bootstrapped/ },
  { change: { answer: pd.GetRegionResponse.make() }, error: /no store has reported/ },
  { change: { answer: NOT_LEADER }, error: /no leader/ },
  { change: { answer: undefined }, error: /no leader/ },
  { change: { answer: { code: status.FAILED_PRECONDITION } }, error: /another cluster/ },
  { change: { denial: { code: status.PERMISSION_DENIED, message: "" } }, error: /user add/ },
  { change: { isStoreUp: false }, error: /cannot connect to the store/ },
];

test("a lookup that cannot succeed gets a route in time, whose calls fail with the cause", () => {
  for (const method of ["GetRegion", "GetRegionByID"] as const)
    for (const { change, error: expected } of CAUSES) {
      const member = Object.assign(new Member(), change);
      const call = member.send(method);
      member.pass(1200);
      assert.match(member.errorAfter(call)!, expected);
    }
  assert.is(new Member().send("GetRegion").response, ROUTE);
});

test("a caller without a user learns no boundary of a region, and no address of a store", () => {
  const member = Object.assign(new Member(), { denial: { code: 7, message: "" } });
  const { region } = member.send("GetRegion").response as pd.GetRegionResponse;
  assert.equal([region?.startKey, region?.endKey], ["", ""]);
  const { store } = member.send("GetStore", { storeId: 1 }).response as pd.GetStoreResponse;
  assert.is(store?.address, "pd:1");
});

test("a follower refuses a lookup or a timestamp only once the client is able to reconnect", () => {
  const member = Object.assign(new Member(), { answer: NOT_LEADER, leads: false });
  assert.ok(member.send("GetRegion").response);
  const timestamp = member.send("Tso");
  member.pass(1400);
  assert.not.ok(timestamp.ended);
  member.pass(100);
  assert.is(timestamp.code, status.UNAVAILABLE);
  assert.is(member.send("GetRegion").code, status.UNAVAILABLE);
});

test("only a transactional client is kept from a region with a raw boundary", () => {
  const member = Object.assign(new Member(), { answer: routeTo("session/a") });
  assert.is(member.send("GetRegion").response, member.answer);
  assert.is(member.send("Tso").response, "passed on");
  assert.match(member.errorAfter(member.send("GetRegion"))!, /raw key/);
});

/** Python's raw scan on the route that a lookup gets with `answer`, and what it gets `later`. */
function scanAfter(answer: object, later: Partial<Member>): unknown {
  const member = Object.assign(new Member(), { answer, isStoreUp: false });
  const { leader, region } = member.send("GetRegion").response as pd.GetRegionResponse;
  const call = Object.assign(member, later).callStandIn("RawScan", leader, region?.id);
  return call.response ?? call.code;
}

test("Python's raw scan, which keeps its route, fails only until a store runs", () => {
  for (const answer of [ROUTE, NOT_LEADER]) {
    assert.is(scanAfter(answer, {}), status.UNAVAILABLE);
    assert.is(scanAfter(answer, { isStoreUp: true }), "store:1, peer 3");
  }
});

test("a raw scan goes to no store of another cluster, or that would not know its route", () => {
  const otherCluster = { code: status.FAILED_PRECONDITION };
  assert.is(scanAfter(otherCluster, { isStoreUp: true }), status.UNAVAILABLE);
  assert.is(scanAfter(NOT_LEADER, { isStoreUp: true, level: 11 }), status.UNAVAILABLE);
});

test("a client that has kept the stand-in's address for a store still reaches that store", () => {
  assert.is(new Member().callStandIn("KvPrewrite", LEADER).response, "store:1, peer 3");
});

test("with TLS no call reaches a store through a member", () => {
  const member = Object.assign(new Member(), { hasTls: true });
  assert.is(member.callStandIn("KvPrewrite", LEADER).code, status.UNAVAILABLE);
  assert.is(scanAfter(ROUTE, { isStoreUp: true, hasTls: true }), status.UNAVAILABLE);
});

test("a member that stops takes no new client, and stays until the others can reconnect", () => {
  const member = new Member();
  member.answer = pd.GetMembersResponse.make();
  assert.ok(member.send("GetMembers").response);
  member.pass(400);
  assert.is(member.lookups.stopping(), 1100);
  assert.is(member.send("GetMembers").code, status.UNAVAILABLE);
});

test("a store's own connection counts only where the member cannot connect to it", () => {
  const runs = (reaches: boolean, address: string, remoteHost: string, isOpen = true): boolean => {
    const probes = new StoreProbes(reaches ? (_, __, done) => done(false) : undefined);
    let result = false;
    probes.heard(1, { remoteHost, isOpen });
    probes.probe(Store.make({ id: 1, address }), 0, (accepts) => (result = accepts));
    return result;
  };
  assert.not.ok(runs(true, "node1:20160", "172.17.0.3"));
  assert.not.ok(runs(true, "127.0.0.1:20160", "::ffff:127.0.0.1"));
  assert.ok(runs(true, "127.0.0.1:20160", "172.17.0.3"));
  assert.ok(runs(false, "node1:20160", "172.17.0.3"));
  assert.not.ok(runs(false, "node1:20160", "172.17.0.3", false));
});

test("the lookup of a client without the trait is passed on", () => {
  const member = Object.assign(new Member(), { traits: undefined, isStoreUp: false });
  assert.is(member.send("GetRegion").response, "passed on");
});

test("the address of a store that is down is replaced by the stand-in's", () => {
  const addresses = [true, false].map((isStoreUp) => {
    const call = Object.assign(new Member(), { isStoreUp }).send("GetStore", { storeId: 1 });
    return (call.response as pd.GetStoreResponse).store?.address;
  });
  assert.equal(addresses, ["store:1", "pd:1"]);
});

test("a reconnection ends at the answering member if it finds no leader", () => {
  const members = ["other", "pd"].map((name) => pd.Member.make({ name, clientUrls: [name] }));
  const urls = [members[0], pd.Member.make()].map((leader) => {
    const answer = pd.GetMembersResponse.make({
      header: pd.ResponseHeader.make(),
      members,
      leader,
    });
    const call = Object.assign(new Member(), { answer }).send("GetMembers");
    return (call.response as pd.GetMembersResponse).leader?.clientUrls;
  });
  assert.equal(urls, [["other", "pd"], ["pd"]]);
});

test("a member that has just restarted refuses timestamps at once", () => {
  const member = new Member();
  member.lookups.restarted();
  member.send("GetRegion");
  assert.is(member.send("Tso").code, status.UNAVAILABLE);
  member.pass(1500);
  assert.is(member.send("Tso").response, "passed on");
});

test.run();
