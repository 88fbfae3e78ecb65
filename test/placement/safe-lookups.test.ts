import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { Ticket } from "../../engine/base/ids.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { recognizeClient, type Traits } from "../../engine/protocol/clients.ts";
import { Context, type GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, Region, Store } from "../../engine/protocol/gen/metapb.ts";
import * as pd from "../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../engine/protocol/services.ts";
import * as status from "../../engine/protocol/status.ts";
import type { RpcCall } from "../../engine/service/rpc.ts";
import { SafeLookups } from "../../engine/service/safe-lookups/safe-lookups.ts";
import { STAND_IN_ID } from "../../engine/service/safe-lookups/stand-in.ts";
import { suite } from "../harness.ts";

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
  traits: Traits | undefined = PYTHON;
  #nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  readonly #connection = { outbox: { unsentBytes: 0 } };
  readonly lookups = new SafeLookups<Call>({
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
    denial: () => this.denial,
    probe: (_, __, done) => done(this.isStoreUp),
    protected: () => undefined,
  });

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

  callStandIn(method: "KvPrewrite" | "RawScan", peer: Peer | undefined): Call {
    const call = this.#open(PD_SERVICE.methods.Tso);
    this.lookups.answerAsStandIn(call, method, { context: Context.make({ peer }) });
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

test("the stand-in fails Python's raw scan with a status, as it ignores a region error", () => {
  assert.is(new Member().callStandIn("RawScan", LEADER).code, status.UNAVAILABLE);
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
