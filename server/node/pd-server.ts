/**
 * A member of the placement driver as a process: its host (`member-host.ts`) between the other
 * members and its clients, which speak gRPC and HTTP on one port.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { PeerId } from "../../engine/base/ids.ts";
import { createWire, MAX_PEER_ITEMS } from "../../engine/base/wire.ts";
import * as engine from "../../engine/placement/index.ts";
import type { PlacementInput, PlacementState } from "../../engine/placement/index.ts";
import { HEALTH_SERVICE, PD_SERVICE } from "../../engine/protocol/services.ts";
import { lastIndex } from "../../engine/raft/query.ts";
import { parseAddress } from "../../runtime/network/address.ts";
import type { PdSettings } from "../config/pd.ts";
import { watchCertificates } from "../../runtime/network/certificate-reload.ts";
import { rejectionLog } from "../../runtime/network/rejection-log.ts";
import { listenAll } from "../../runtime/network/demux.ts";
import type { Protocols } from "../../runtime/network/demux.ts";
import type { FileDisk } from "../../runtime/files/disk.ts";
import { GrpcTransport } from "../../client/node/transport.ts";
import { clientTls } from "../../runtime/network/tls.ts";
import { startCollector } from "./collector.ts";
import type { Collector } from "./collector.ts";
import { HeatRecorder } from "../dashboard/heat-recorder.ts";
import type { Driver } from "../../runtime/driver.ts";
import { createGrpcServer } from "../../runtime/grpc/server.ts";
import { withoutOldClients } from "../service/old-clients.ts";
import type { GrpcServer } from "../../runtime/grpc/server.ts";
import { createHealth } from "../service/health.ts";
import type { Health } from "../service/health.ts";
import { createHttpServer } from "../../runtime/http/server.ts";
import type { Answer, HttpServer } from "../../runtime/http/server.ts";
import type { Logger } from "../../runtime/log.ts";
import { createMemberDirectory, MEMBER_PATH, pageAt } from "../peers/member-directory.ts";
import type { MemberDirectory } from "../peers/member-directory.ts";
import { ADDRESSES_PATH, MemberLocator, SEARCH_MS } from "./member-locator.ts";
import { every } from "../../runtime/periodic.ts";
import { MemberChecks } from "../peers/member-problems.ts";
import { readClocks } from "../../runtime/clock.ts";
import { Histogram } from "../../runtime/metrics/histogram.ts";
import { WindowSaves } from "../status/member-alert-series.ts";
import { LatencyTable } from "../../runtime/metrics/latency.ts";
import { CatalogChunks } from "../peers/catalog-chunks.ts";
import { createTransport } from "../peers/network.ts";
import type { Transport } from "../peers/network.ts";
import { DRAIN_MS } from "./node.ts";
import type { Failed, Started } from "./node.ts";
import { placementRoutes } from "../status/placement-status.ts";
import { createForwarder } from "../service/forwarder.ts";
import type { Forwarder } from "../service/forwarder.ts";
import { methodName } from "../service/handler.ts";
import { startJoining } from "./join.ts";
import { awaitNoOlderNodes } from "./older-nodes.ts";
import { transferLeader } from "../pd-api/member-changes.ts";
import { withCurrentUrls } from "./member-urls.ts";
import { SELF } from "../../engine/service/leader-route.ts";
import { Lookups } from "./pd-lookups.ts";
import { placementServices } from "./pd-services.ts";
import type { Scattered } from "../../engine/placement/admin-types.ts";
import { auditLogProblem } from "../access/audit.ts";
import { createGuard, type Guard } from "../access/guard.ts";
import { openNodeDisk } from "../../runtime/files/node-keys.ts";
import { MemberHost, type OpenedMember, openMember } from "./member-host.ts";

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
  if (!started.ok) await opened.disk.close();
  return started;
}

async function startOnDisk(
  settings: PdSettings,
  disk: FileDisk,
  logger: Logger,
  failed: Failed,
): Promise<Started> {
  const opened = openMember(disk, settings.placement);
  if (typeof opened === "string") return { ok: false, detail: opened };
  await awaitNoOlderNodes(disk, opened.state, settings.tls, logger);
  const member = new Member(settings, opened, logger, failed);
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
    await sleep(member.stopping());
    for (const listener of listening.listeners) listener.stop();
    await member.stop();
    await disk.close();
    if (member.lostFiles !== undefined) return failed(member.lostFiles);
    return logger.log("info", "the placement member has stopped");
  };
  return { ok: true, node: { endpoints: { "client-url": url }, stop } };
}

class Member {
  readonly #settings: PdSettings;
  readonly #logger: Logger;
  readonly #chunks = new CatalogChunks();
  readonly #wire = createWire(MAX_PEER_ITEMS);
  readonly #driver: Driver<PlacementState, PlacementInput>;
  readonly #host: MemberHost;
  readonly #heat = new HeatRecorder(() => this.#driver.state);
  readonly #members: MemberDirectory;
  readonly #locator: MemberLocator;
  readonly #health: Health;
  readonly #forwarder: Forwarder;
  readonly #guard: Guard;
  readonly #lookups: Lookups;
  readonly #grpc: GrpcServer;
  readonly #http: HttpServer;
  readonly #peerHttp: HttpServer;
  readonly #transport: Transport;
  #collector: Collector | undefined;
  #stopSearching: (() => void) | undefined;
  #stopJoining: (() => void) | undefined;

  constructor(settings: PdSettings, opened: OpenedMember, logger: Logger, failed: Failed) {
    this.#settings = settings;
    this.#logger = logger;
    const [logWrites, saves] = [new Histogram(), new WindowSaves()];
    this.#host = new MemberHost(opened, {
      logWrites,
      stepped: (state) => saves.observe(state),
      logger,
      failed,
      send: ({ to, message }) => {
        const encoded = engine.encodeMessage(message, this.#wire);
        if (message.type === "catalog_chunk")
          this.#chunks.send(this.#transport, to, message, encoded);
        else this.#transport.send(to, encoded);
      },
      responseOf: (reply) => withCurrentUrls(reply, this.#members),
      called: (call) => this.#heat.observe(call),
    });
    this.#driver = this.#host.driver;
    const { name, clientUrls, tls } = settings;
    const checks = new MemberChecks();
    this.#locator = new MemberLocator({
      state: () => this.#driver.state,
      join: settings.join,
      answers: (member) => this.#members.problem(member) === undefined,
      fetch: (url, path) => pageAt(url, path, tls),
      onMoved: (member, url) => logger.log("info", "a member has a new peer URL", { member, url }),
    });
    this.#members = createMemberDirectory(
      name,
      { clientUrls, labels: settings.labels },
      () => engine.membersOf(this.#driver.state),
      () => checks.problems(this.#driver.state, readClocks().monotonicMs),
      (member) => this.#locator.peerUrls(member),
      tls,
    );
    this.#health = createHealth([PD_SERVICE.name]);
    this.#forwarder = createForwarder(FORWARD_HEADER, tls, {
      addresses: () =>
        engine
          .membersOf(this.#driver.state)
          .flatMap((member) => this.#members.clientUrls(member.name)),
      cluster: () => engine.catalogOf(this.#driver.state).clusterId,
    });
    this.#guard = createGuard(settings, () => engine.accessPolicyOf(this.#driver.state), logger);
    this.#lookups = new Lookups(settings, this.#host, this.#guard, logger);
    const calls = new LatencyTable();
    this.#grpc = this.#serve(calls);
    this.#transport = this.#connectMembers();
    const routes = placementRoutes({
      driver: this.#driver,
      grpc: this.#grpc,
      transport: this.#transport,
      members: this.#members,
      settings,
      tls,
      calls,
      logWrites,
      saves,
      heat: this.#heat,
      gcFindings: () => this.#collector?.findings(),
      logger: this.#logger,
      order: (order) => this.#host.orders.outcome(order.type, order),
      scatter: (order) =>
        new Promise((resolve) => {
          this.#host.orders.ask(order.type, order, {
            answered: (scattered) => resolve(scattered as Scattered),
            refused: (_, cause) => resolve(cause),
          });
        }),
      call: ({ method, request }) => this.#host.requests.outcome(method, request),
    });
    const ownNames = settings.clientUrls.map((url) => new URL(url).hostname);
    this.#http = createHttpServer(this.#guard.routes(routes), { ownNames });
    const own = new Map<string, Answer>([
      [MEMBER_PATH, () => this.#members.page()],
      [ADDRESSES_PATH, (_, query) => this.#locator.page(query.get("from"))],
    ]);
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
    if (lastIndex(this.#driver.state.raft) > 0) this.#lookups.safe.restarted();
    this.#host.start();
    this.#health.set(true);
    this.#heat.start(this.#logger);
    this.#stopJoining = startJoining(this.#settings, this.#driver, this.#logger);
    this.#stopSearching = every(SEARCH_MS, () => void this.#locator.search());
    const { collection, configuredCollection: plan, clientUrls, tls } = this.#settings;
    this.#collector = startCollector({
      leads: () => engine.runsCollector(this.#driver.state),
      scopes: () => engine.collectorScopes(this.#driver.state, collection, Date.now()),
      transport: new GrpcTransport(tls && clientTls(tls)),
      endpoints: clientUrls.map((url) => url.replace(/^https?:\/\//, "")),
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
      order: (order) => this.#host.orders.outcome(order.type, order),
    });
    await Promise.race([transfer, sleep(RESIGN_MS, undefined, { ref: false })]);
  }

  /** Returns how long the member should still serve. */
  stopping(): number {
    return this.#lookups.safe.stopping();
  }

  get lostFiles(): string | undefined {
    return this.#host.files.cause;
  }

  async stop(): Promise<void> {
    this.#health.set(false);
    this.#stopJoining?.();
    this.#stopSearching?.();
    await this.#collector?.stop();
    await this.#grpc.close(DRAIN_MS);
    this.#forwarder.close();
    this.#lookups.close();
    await this.#host.stop();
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
    const services = this.#guard.services([
      ...placementServices(this.#host.requests, this.#host.watches, this.#forwarder, findLeader),
      { service: HEALTH_SERVICE, handler: this.#health.handler },
    ]);
    return createGrpcServer({
      services: withoutOldClients(() => this.#catalog().level, this.#lookups.before(services)),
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
        const member = engine.findMember(this.#driver.state, peer as PeerId);
        const [url = ""] = member === undefined ? [] : this.#locator.peerUrls(member);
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
}
