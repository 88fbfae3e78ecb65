/**
 * The connection to PD of TiKV's client for Rust: ten attempts without a pause, and between them a
 * reconnection, at most once a second, which it tries five times.
 */
import type { Traits } from "../../engine/protocol/clients.ts";
import * as pd from "../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../engine/protocol/services.ts";
import { OK } from "../../engine/protocol/status.ts";
import type { RpcCall } from "../../engine/service/rpc.ts";
import { dial } from "../cluster/service/dial.ts";
import { acceptsConnections, lookupHandlers } from "../cluster/service/safe-lookups.ts";
import { serverOf } from "../cluster/service/server.ts";
import { memberAt } from "../kernel/endpoints.ts";
import type { PlacementMachine } from "../kernel/world.ts";
import type { Script, ScriptClient } from "./script-client.ts";

const ATTEMPTS = 10;
const RECONNECTIONS = 5;
const RECONNECTION_INTERVAL_US = 1_000_000;
/** A call without a deadline ends after this time, as if its connection had broken. */
const CONNECTION_MS = 25_000;

/** Why all attempts have failed. Only `refused` and `noLeader` are up to a running member. */
export type Failure = "refused" | "noLeader" | "allMembersDown" | "memberCrashed";

export class RustConnection {
  readonly #client: ScriptClient;
  readonly #traits: Traits | undefined;
  readonly #handlerOf: ReturnType<typeof lookupHandlers>;
  #members: pd.GetMembersResponse | undefined;
  #member: PlacementMachine | undefined;
  #incarnation = 0;
  #connectedUs = Number.NEGATIVE_INFINITY;
  /** All requests for timestamps share a stream, which only a reconnection opens again. */
  #hasTimestampStream = false;

  constructor(client: ScriptClient, traits: Traits | undefined) {
    this.#client = client;
    this.#traits = traits;
    this.#handlerOf = lookupHandlers(client.world);
  }

  /** False if no member names a leader. */
  *connect(): Script<boolean> {
    for (const member of this.#client.world.members)
      this.#members ??= yield* this.#membersFrom(member);
    return this.#members !== undefined && (yield* this.#reconnect());
  }

  /** Repeats a call until its response is `usable`. */
  *retry<Response extends { readonly header: pd.ResponseHeader | undefined }>(
    name: "GetRegion" | "GetStore" | "Tso",
    fields: object,
    timeoutMs: number,
    usable: (response: Response) => boolean = () => true,
  ): Script<Response | Failure> {
    const { world, clusterId } = this.#client;
    const method = PD_SERVICE.methods[name];
    const request = method.request.make({
      header: pd.RequestHeader.make({ clusterId }),
      ...fields,
    });
    let hasCrashed = false;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const member = this.#member!;
      const canSend = this.#isConnected() && (name !== "Tso" || this.#hasTimestampStream);
      const response = canSend
        ? yield* this.call<Response>(member, method, request, timeoutMs)
        : undefined;
      if (response !== undefined && response.header?.error === undefined && usable(response))
        return response;
      if (name === "Tso") this.#hasTimestampStream = false;
      hasCrashed = !this.#isConnected();
      if (world.timeUs <= this.#connectedUs + RECONNECTION_INTERVAL_US) continue;
      const failure = yield* this.#insistOnReconnection();
      if (failure !== undefined) return failure;
    }
    return hasCrashed ? "memberCrashed" : "refused";
  }

  /** Undefined if the call has failed. */
  *call<Response>(
    member: PlacementMachine,
    { path }: Pick<RpcCall["method"], "path">,
    request: unknown,
    timeoutMs: number,
  ): Script<Response | undefined> {
    if (!acceptsConnections(member)) return undefined;
    const { world, node } = this.#client;
    const name = path.slice(path.lastIndexOf("/") + 1);
    const method = { path, clientStreaming: false, serverStreaming: false };
    const header = { name, method, caller: node, timeoutMs, traits: this.#traits };
    let [response, isOk] = [undefined as Response | undefined, false];
    const stream = dial(
      world,
      node,
      member,
      name,
      (output) => serverOf(world, member).accept(node, header, output, this.#handlerOf(member)),
      {
        message: (message) => (response = message as Response),
        ended: ({ code }) => {
          isOk = code === OK;
          this.#client.interrupt();
        },
      },
    );
    stream.send(request);
    yield* this.#client.sleep(Math.min(timeoutMs, CONNECTION_MS) * 1000);
    if (!isOk) stream.cancel();
    return isOk ? response : undefined;
  }

  #isConnected(): boolean {
    return this.#member?.incarnation === this.#incarnation && acceptsConnections(this.#member);
  }

  *#insistOnReconnection(): Script<Failure | undefined> {
    const { members } = this.#client.world;
    for (let tries = 1; ; tries++) {
      const before = members.map((one) => acceptsConnections(one) && one.incarnation);
      if (yield* this.#reconnect()) return undefined;
      if (tries < RECONNECTIONS) yield* this.#client.sleep(RECONNECTION_INTERVAL_US);
      else if (before.every((one) => one === false)) return "allMembersDown";
      else {
        const ranOn = (one: PlacementMachine, i: number): boolean =>
          before[i] === (acceptsConnections(one) && one.incarnation);
        return members.every(ranOn) ? "noLeader" : "memberCrashed";
      }
    }
  }

  /** Asks the members for the leader, the previous one last, and then tries the leader's URLs. */
  *#reconnect(): Script<boolean> {
    const { members, leader } = this.#members!;
    const others = members.filter(({ name }) => name !== leader?.name);
    const urls = [...others, leader].flatMap((one) => one?.clientUrls ?? []);
    const named = yield* this.#firstAnswer(urls);
    const found = named && (yield* this.#firstAnswer(named.members.leader!.clientUrls));
    if (found === undefined) return false;
    [this.#member, this.#members] = [found.member, found.members];
    [this.#incarnation, this.#connectedUs] = [found.member.incarnation, this.#client.world.timeUs];
    this.#hasTimestampStream = true;
    return true;
  }

  *#firstAnswer(
    urls: readonly string[],
  ): Script<{ member: PlacementMachine; members: pd.GetMembersResponse } | undefined> {
    for (const url of urls) {
      const member = memberAt(this.#client.world, url.replace("http://", "")) as
        PlacementMachine | undefined;
      const members = member && (yield* this.#membersFrom(member));
      if (member !== undefined && members !== undefined) return { member, members };
    }
    return undefined;
  }

  *#membersFrom(member: PlacementMachine): Script<pd.GetMembersResponse | undefined> {
    const [method, request] = [PD_SERVICE.methods.GetMembers, pd.GetMembersRequest.make()];
    const response = yield* this.call<pd.GetMembersResponse>(member, method, request, Infinity);
    if (response?.header === undefined || response.header.error !== undefined) return undefined;
    this.#client.clusterId = response.header.clusterId;
    return response;
  }
}
