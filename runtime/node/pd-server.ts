/**
 * A member of the placement driver as a process: the engine's placement machine between its disk,
 * the other members, and its clients, which speak gRPC and HTTP on one port.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { unreachable } from "../../engine/base/assert.ts";
import type { PeerId } from "../../engine/base/ids.ts";
import { createWire, MAX_PEER_ITEMS } from "../../engine/base/wire.ts";
import * as engine from "../../engine/placement/index.ts";
import type {
  PlacementCall,
  PlacementEffect,
  PlacementInput,
  PlacementState,
} from "../../engine/placement/index.ts";
import { HEALTH_SERVICE, PD_SERVICE } from "../../engine/protocol/services.ts";
import { parseAddress } from "../network/address.ts";
import { readClocks } from "../clock.ts";
import type { PdSettings } from "../config/pd.ts";
import { watchCertificates } from "../network/certificate-reload.ts";
import { rejectionLog } from "../network/rejection-log.ts";
import { listenAll } from "../network/demux.ts";
import type { Protocols } from "../network/demux.ts";
import type { FileDisk } from "../files/disk.ts";
import { startCollector } from "./collector.ts";
import type { Collector } from "./collector.ts";
import { HeatRecorder } from "../dashboard/heat-recorder.ts";
import { createDriver } from "../driver.ts";
import type { Driver } from "../driver.ts";
import { createGrpcServer } from "../grpc/server.ts";
import type { GrpcServer } from "../grpc/server.ts";
import * as status from "../grpc/status.ts";
import { createHealth } from "../service/health.ts";
import type { Health } from "../service/health.ts";
import { createHttpServer } from "../http/server.ts";
import type { HttpServer } from "../http/server.ts";
import { describeError } from "../log.ts";
import type { Logger } from "../log.ts";
import { createMemberDirectory, MEMBER_PATH, memberAnswer } from "../network/member-directory.ts";
import type { MemberDirectory } from "../network/member-directory.ts";
import { LatencyTable } from "../metrics/latency.ts";
import { createTransport } from "../network/network.ts";
import type { Transport } from "../network/network.ts";
import { DRAIN_MS, logEffect } from "./node.ts";
import type { Failed, Started } from "./node.ts";
import { placementRoutes } from "../status/placement-status.ts";
import { Requests } from "../service/requests.ts";
import { createForwarder } from "../service/forwarder.ts";
import type { Forwarder } from "../service/forwarder.ts";
import { methodName } from "../service/handler.ts";
import { MEMBER_RESERVE_BYTES } from "./reserved-space.ts";
import { startJoining } from "../network/join.ts";
import { transferLeader } from "../pd-api/member-changes.ts";
import { withClientUrls } from "./member-urls.ts";
import { methodOfPath } from "../../engine/placement/methods.ts";
import { SELF } from "../service/leader-route.ts";
import { Streams } from "../service/streams.ts";
import { placementServices } from "./pd-services.ts";
import type { Scattered } from "../../engine/placement/admin/types.ts";
import { auditLogProblem } from "../access/audit.ts";
import { createGuard, type Guard } from "../access/guard.ts";
import { openNodeDisk } from "../encryption/node-keys.ts";

const MAX_MESSAGE_BYTES = 16 << 20;
const RESIGN_MS = 2000;
const FORWARD_HEADER = "pd-forwarded-host";

export async function startPdServer(
  settings: PdSettings,
  logger: Logger,
  failed: Failed,
): Promise<Started> {
  const problem = auditLogProblem(settings.permissions?.auditLog);
  if (problem !== undefined) return { ok: false, detail: problem };
  const opened = await openNodeDisk(settings.dataDir, settings.encryption, logger);
  if (!opened.ok) return opened;
  const started = await startOnDisk(settings, opened.disk, logger, failed);
  if (started.ok) opened.disk.reserveSpace(MEMBER_RESERVE_BYTES, () => MEMBER_RESERVE_BYTES);
  else await opened.disk.close();
  return started;
}

async function startOnDisk(
  settings: PdSettings,
  disk: FileDisk,
  logger: Logger,
  failed: Failed,
): Promise<Started> {
  const machine = engine.open(disk, settings.placement, readClocks());
  if (!machine.ok) {
    const { reason, file, offset, detail } = machine;
    const where = reason === "foreign" ? "" : `/${file} at byte ${offset}`;
    return { ok: false, detail: `${settings.dataDir}${where}: ${detail}` };
  }
  const member = new Member(settings, disk, logger, failed, machine.state, machine.effects);
  const ports = [
    ...settings.clientListen.map((address) => ({ address, protocols: member.clientPort() })),
    ...settings.peerListen.map((address) => ({ address, protocols: member.peerPort() })),
  ];
  const listening = await listenAll(ports, settings.tls);
  if (!listening.ok) {
    await member.stop();
    return listening;
  }
  member.start();
  const [url = ""] = settings.clientUrls;
  logger.log("info", "the placement member listens", {
    name: settings.name,
    client_urls: settings.clientUrls.join(","),
    data_dir: settings.dataDir,
  });
  const stopWatching = watchCertificates(settings.tls, logger);
  const stop = async (): Promise<void> => {
    stopWatching();
    await member.resign();
    for (const listener of listening.listeners) listener.stop();
    await member.stop();
    await disk.close();
    logger.log("info", "the placement member has stopped");
  };
  return { ok: true, node: { endpoints: { "client-url": url }, stop } };
}

class Member {
  readonly #settings: PdSettings;
  readonly #disk: FileDisk;
  readonly #logger: Logger;
  readonly #failed: Failed;
  readonly #wire = createWire(MAX_PEER_ITEMS);
  readonly #driver: Driver<PlacementState, PlacementInput>;
  readonly #requests: Requests;
  readonly #orders: Requests;
  readonly #watches = new Streams<engine.WatchCall>(
    (input) => this.#driver.push(input),
    methodOfPath,
  );
  readonly #heat = new HeatRecorder(() => this.#driver.state);
  readonly #members: MemberDirectory;
  readonly #health: Health;
  readonly #forwarder: Forwarder;
  readonly #guard: Guard;
  readonly #grpc: GrpcServer;
  readonly #http: HttpServer;
  readonly #peerHttp: HttpServer;
  readonly #transport: Transport;
  #collector: Collector | undefined;
  #stopJoining: (() => void) | undefined;

  constructor(
    settings: PdSettings,
    disk: FileDisk,
    logger: Logger,
    failed: Failed,
    state: PlacementState,
    effects: readonly PlacementEffect[],
  ) {
    this.#settings = settings;
    this.#disk = disk;
    this.#logger = logger;
    this.#failed = failed;
    this.#driver = createDriver<PlacementState, PlacementInput, PlacementEffect>({
      machine: engine,
      state,
      effects,
      perform: (effect) => this.#perform(effect),
      tick: { type: "tick" },
      tickMs: engine.TICK_MS,
      failed: (error) => this.#failed(describeError(error)),
    });
    this.#requests = new Requests({
      request: (ticket, method, request) => {
        // The service tables pair each method with its request.
        const call = { method, request } as PlacementCall;
        this.#heat.observe(call);
        this.#driver.push({ type: "request", ticket, call });
      },
      cancelled: (ticket) => this.#driver.push({ type: "cancelled", ticket }),
    });
    this.#orders = new Requests({
      request: (ticket, _, order) =>
        this.#driver.push({ type: "admin", ticket, order: order as engine.AdminOrder }),
      // An order that was given stands, whoever still waits.
      cancelled: () => undefined,
    });
    const { name, clientUrls, tls } = settings;
    this.#members = createMemberDirectory(
      name,
      clientUrls,
      () => engine.membersOf(this.#driver.state),
      tls,
    );
    this.#health = createHealth([PD_SERVICE.name]);
    this.#forwarder = createForwarder(FORWARD_HEADER, tls, {
      addresses: () =>
        engine
          .membersOf(this.#driver.state)
          .flatMap((member) => this.#members.clientUrls(member.name)),
    });
    this.#guard = createGuard(settings, () => engine.accessPolicyOf(this.#driver.state), logger);
    const calls = new LatencyTable();
    this.#grpc = this.#serve(calls);
    this.#transport = this.#connectMembers();
    const routes = placementRoutes({
      driver: this.#driver,
      grpc: this.#grpc,
      transport: this.#transport,
      members: this.#members,
      tls,
      calls,
      heat: this.#heat,
      logger: this.#logger,
      order: (order) => this.#orders.outcome(order.type, order),
      scatter: (order) =>
        new Promise((resolve) => {
          this.#orders.ask(order.type, order, {
            answered: (scattered) => resolve(scattered as Scattered),
            refused: (_, cause) => resolve(cause),
          });
        }),
      call: ({ method, request }) => this.#requests.outcome(method, request),
    });
    this.#http = createHttpServer(this.#guard.routes(routes));
    const own = new Map([[MEMBER_PATH, memberAnswer(name, clientUrls)]]);
    this.#peerHttp = createHttpServer(this.#guard.routes(own, "node"));
  }

  clientPort(): Protocols {
    return {
      http2: (socket) => this.#grpc.accept(socket),
      http1: (socket) => this.#http.accept(socket),
      rejected: rejectionLog(this.#logger),
    };
  }

  peerPort(): Protocols {
    return {
      peer: (socket) => this.#guard.admitsPeer(socket) && this.#transport.accept(socket),
      http1: (socket) => this.#peerHttp.accept(socket),
      rejected: rejectionLog(this.#logger),
    };
  }

  start(): void {
    this.#driver.start();
    this.#health.set(true);
    this.#heat.start(this.#logger);
    this.#stopJoining = startJoining(this.#settings, this.#driver, this.#logger);
    const { collection: plan, clientUrls } = this.#settings;
    if (plan === undefined) return;
    this.#collector = startCollector({
      leads: () => engine.runsCollector(this.#driver.state),
      scopes: () => engine.collectorScopes(this.#driver.state, plan),
      endpoints: clientUrls.map((url) => url.replace(/^https?:\/\//, "")),
      tls: this.#settings.tls,
      plan,
      logger: this.#logger,
    });
  }

  #catalog(): engine.Catalog {
    return engine.catalogOf(this.#driver.state);
  }

  /** Spares the cluster an election timeout. The driver may have failed and never answer. */
  async resign(): Promise<void> {
    if (!engine.isLeader(this.#driver.state)) return;
    const transfer = transferLeader({
      driver: this.#driver,
      order: (order) => this.#orders.outcome(order.type, order),
    });
    await Promise.race([transfer, sleep(RESIGN_MS, undefined, { ref: false })]);
  }

  async stop(): Promise<void> {
    this.#health.set(false);
    this.#stopJoining?.();
    await this.#collector?.stop();
    await this.#grpc.close(DRAIN_MS);
    this.#forwarder.close();
    this.#driver.stop();
    this.#members.stop();
    this.#heat.stop();
    this.#transport.close();
    this.#http.close();
    this.#peerHttp.close();
    this.#guard.close();
  }

  #serve(calls: LatencyTable): GrpcServer {
    const findLeader = (): string | undefined => {
      if (engine.isLeader(this.#driver.state)) return SELF;
      const leader = engine.leaderOf(this.#driver.state);
      return leader && this.#members.clientUrls(leader.name)[0];
    };
    return createGrpcServer({
      services: this.#guard.services([
        ...placementServices(this.#requests, this.#watches, this.#forwarder, findLeader),
        { service: HEALTH_SERVICE, handler: this.#health.handler },
      ]),
      maxMessageBytes: MAX_MESSAGE_BYTES,
      rejected: rejectionLog(this.#logger),
      observe: ({ path, clientStreaming }, code, milliseconds) => {
        if (!clientStreaming) calls.observe(methodName(path), milliseconds, code !== 0);
      },
    });
  }

  #connectMembers(): Transport {
    const { id } = this.#settings.placement;
    return createTransport({
      self: () => ({
        kind: "placement",
        levels: engine.levelsOf(this.#driver.state),
        cluster: this.#catalog().recovery.groupId ?? this.#catalog().clusterId ?? 0n,
        id,
      }),
      resolve: (peer) => {
        const url = engine.findMember(this.#driver.state, peer as PeerId)?.peerUrls[0] ?? "";
        return Promise.resolve(parseAddress(url));
      },
      received: (from, bytes, levels) => {
        const decoded = engine.decodeMessage(bytes, this.#wire);
        if (!decoded.ok) return false;
        this.#driver.push({
          type: "received",
          from: from as PeerId,
          message: decoded.value,
          levels,
        });
        return true;
      },
      unreachable: (peer) => this.#driver.push({ type: "unreachable", member: peer as PeerId }),
      tls: this.#settings.tls,
      logger: this.#logger,
    });
  }

  #perform(effect: PlacementEffect): void {
    switch (effect.type) {
      case "send":
        this.#transport.send(effect.to, engine.encodeMessage(effect.message, this.#wire));
        return;
      case "write":
        this.#disk.perform(effect, this.#driver.push);
        return;
      case "reply":
        this.#requests.answer(effect.ticket, withClientUrls(effect.reply, this.#members));
        return;
      case "refuse":
        this.#requests.refuse(effect.ticket, effect.code, effect.message);
        return;
      case "stream":
        this.#watches.perform(effect);
        return;
      case "admin_done":
        if (effect.ok) this.#orders.answer(effect.ticket, effect.scattered);
        else this.#orders.refuse(effect.ticket, status.UNKNOWN, effect.message);
        return;
      case "log":
        logEffect(this.#logger, effect);
        return;
      case "stop":
        this.#driver.stop();
        this.#failed(effect.reason);
        return;
      default:
        unreachable(effect);
    }
  }
}
