/** Connects the protection of lookups (`engine/service/safe-lookups/`) to a member's services. */
import { byKey } from "../../engine/placement/catalog/registry.ts";
import { storeById } from "../../engine/placement/catalog/stores.ts";
import * as engine from "../../engine/placement/index.ts";
import type { StoreHeartbeatRequest } from "../../engine/protocol/gen/pdpb.ts";
import { protectionLog } from "../../engine/protocol/protections.ts";
import { PD_SERVICE, TIKV_SERVICE, type TikvCall } from "../../engine/protocol/services.ts";
import type { LookupPorts } from "../../engine/service/safe-lookups/ports.ts";
import { SafeLookups } from "../../engine/service/safe-lookups/safe-lookups.ts";
import { answerAsStandIn } from "../../engine/service/safe-lookups/stand-in-calls.ts";
import type { Guard } from "../access/guard.ts";
import type { PdSettings } from "../config/pd.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import type { ServedService } from "../../runtime/grpc/server.ts";
import type { Logger } from "../../runtime/log.ts";
import { createProbe } from "../../runtime/network/probes.ts";
import { createForwarder, type Forwarder } from "../service/forwarder.ts";
import { methodName } from "../service/handler.ts";
import { BACKGROUND_TIMERS } from "../../runtime/timers.ts";
import type { MemberHost } from "./member-host.ts";
import { logEffect } from "./node.ts";
import { StoreProbes } from "./store-probes.ts";

const HEARTBEAT_PATH = PD_SERVICE.methods.StoreHeartbeat.path;

export class Lookups {
  readonly safe: SafeLookups<ServerCall>;
  readonly #ports: LookupPorts<ServerCall>;
  readonly #probes: StoreProbes;
  readonly #forwarder: Forwarder;
  readonly #forwarded = new WeakMap<ServerCall, Handler>();

  constructor(settings: PdSettings, { requests, driver }: MemberHost, guard: Guard, log: Logger) {
    const { name, tls, clientUrls, reachesStores } = settings;
    const catalog = (): engine.Catalog => engine.catalogOf(driver.state);
    this.#probes = new StoreProbes(reachesStores ? createProbe(tls) : undefined);
    this.#forwarder = createForwarder("the store's address", tls, {
      addresses: () => catalog().stores.map(({ address }) => address),
    });
    this.#ports = {
      timers: BACKGROUND_TIMERS,
      member: requests,
      ownName: name,
      ownAddress: ({ headers }) => headers[":authority"] ?? new URL(clientUrls[0]!).host,
      leads: () => engine.isLeader(driver.state),
      level: () => catalog().level,
      storeOf: (id) => storeById(catalog().stores, id),
      peersAt: (key) => byKey(catalog().regions, key)?.region.peers ?? [],
      denial: (call, request) => guard.denial(call, request),
      probe: (store, maxAgeMs, done) => this.#probes.probe(store, maxAgeMs, done),
      mayForward: () => tls === undefined,
      forward: (call, { address }, request) => {
        const handler = this.#forwarder.to(address);
        this.#forwarded.set(call, handler);
        handler.message(call, request);
      },
      protected: (trait) => logEffect(log, protectionLog(trait)),
    };
    this.safe = new SafeLookups(this.#ports);
  }

  /** `services` check permissions. The stand-in forwards only without TLS, so it needs none. */
  before(services: readonly ServedService[]): readonly ServedService[] {
    const unary = Object.entries(TIKV_SERVICE.methods).filter(
      ([, { clientStreaming, serverStreaming }]) => !clientStreaming && !serverStreaming,
    );
    const standIn: ServedService = {
      service: { ...TIKV_SERVICE, methods: Object.fromEntries(unary) },
      handler: {
        message: (call, request) => {
          const method = methodName(call.method.path) as TikvCall["method"];
          answerAsStandIn(this.#ports, call, method, request as object);
        },
        cancelled: (call) => this.#forwarded.get(call)?.cancelled?.(call),
      },
    };
    const protect = ({ service, handler }: ServedService): ServedService => ({
      service,
      handler: service === PD_SERVICE ? this.#hearing(this.safe.before(handler)) : handler,
    });
    return [...services.map(protect), standIn];
  }

  close(): void {
    this.#forwarder.close();
  }

  #hearing(handler: Handler): Handler {
    const message: Handler["message"] = (call, request) => {
      const isHeartbeat = call.method.path === HEARTBEAT_PATH;
      const id = isHeartbeat ? (request as StoreHeartbeatRequest).stats?.storeId : undefined;
      if (id !== undefined && this.#ports.storeOf(id) && !this.#ports.denial(call, request))
        this.#probes.heard(id, call.connection);
      handler.message(call, request);
    };
    return { ...handler, message };
  }
}
