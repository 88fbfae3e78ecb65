/**
 * A store as a process: its host (`store-host.ts`) between its peers, its clients and the placement
 * driver.
 */
import type { Socket } from "node:net";
import { coprocessorOf } from "../../engine/coprocessor/job.ts";
import type { StoreId } from "../../engine/base/ids.ts";
import {
  CHANGE_DATA_SERVICE,
  HEALTH_SERVICE,
  TIKV_SERVICE,
} from "../../engine/protocol/services.ts";
import type { SendEffect } from "../../engine/region/types.ts";
import { countRead } from "../../engine/storage/io-counts.ts";
import * as engine from "../../engine/store/index.ts";
import type { StoreInput, StoreState } from "../../engine/store/index.ts";
import { formatAddress } from "../../runtime/network/address.ts";
import { BrService } from "../br/service.ts";
import { createBatchHandler } from "../service/batch-commands.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { TikvSettings } from "../config/tikv.ts";
import { watchCertificates } from "../../runtime/network/certificate-reload.ts";
import { rejectionLog } from "../../runtime/network/rejection-log.ts";
import { storeAddresses } from "../peers/store-addresses.ts";
import { listen, type Protocols } from "../../runtime/network/demux.ts";
import { nodeCrc32 } from "../../runtime/files/crc32.ts";
import type { FileDisk } from "../../runtime/files/disk.ts";
import type { Driver } from "../../runtime/driver.ts";
import { choosing } from "../../runtime/grpc/server-call.ts";
import { createGrpcServer, limitsFor, type GrpcServer } from "../../runtime/grpc/server.ts";
import { withoutOldClients } from "../service/old-clients.ts";
import { createHealth, type Health } from "../service/health.ts";
import { createHttpServer, type HttpServer } from "../../runtime/http/server.ts";
import { describeError, type Logger } from "../../runtime/log.ts";
import { LatencyTable } from "../../runtime/metrics/latency.ts";
import { createTransport, type Transport } from "../peers/network.ts";
import { DRAIN_MS, type Failed, type Started } from "./node.ts";
import { createPlacementClient, type PlacementClient } from "../peers/placement-client.ts";
import { createForwarder, type Forwarder } from "../service/forwarder.ts";
import { createServiceHandler, methodName } from "../service/handler.ts";
import type { AdmissionStatistics } from "../../engine/service/admission/admission.ts";
import { AdmissionReporter } from "../status/admission-status.ts";
import { KeySampler } from "../status/key-sampler.ts";
import { RequestTimer } from "../timing/request-timer.ts";
import { SlowLog } from "../timing/slow-log.ts";
import { slowLogThresholdMs } from "../config/log.ts";
import { statusRoutes } from "../status/store-status.ts";
import { StoreMessages } from "../peers/store-messages.ts";
import { createStoreDirectory } from "../peers/store-directory.ts";
import { createFinisher, type Finisher } from "./commit-finisher.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { healthFeedback } from "../../engine/store/load/health.ts";
import { platformPorts } from "../coprocessor/ports.ts";
import { pluginSettings } from "../config/plugins.ts";
import { findPlugins } from "../plugins/directory.ts";
import type { PluginFiles } from "../plugins/messages.ts";
import { PluginPool } from "../plugins/pool.ts";
import { checkingFeatures } from "../service/change-feed.ts";
import { auditLogProblem } from "../access/audit.ts";
import { createGuard, type Guard } from "../access/guard.ts";
import { openNodeDisk } from "../../runtime/files/node-keys.ts";
import { every } from "../../runtime/periodic.ts";
import { awaitUpgradedPd } from "./older-nodes.ts";
import { PieceSender, type SendPiece } from "./piece-sender.ts";
import { budgetOf } from "../service/request-memory.ts";
import { IdleCores } from "./idle-cores.ts";
import { ProcessorLoad } from "./processor-load.ts";
import { type OpenedStore, openStore, StoreHost } from "./store-host.ts";

const HANDOVER_MS = 20_000;
const HEALTH_EVERY_MS = 500;
const FORWARD_HEADER = "tikv-forwarded-host";

export async function startTikvServer(
  settings: TikvSettings,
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
  settings: TikvSettings,
  disk: FileDisk,
  logger: Logger,
  failed: Failed,
): Promise<Started> {
  const plugins = await findPlugins(pluginSettings(settings.file), logger);
  if (!plugins.ok) return plugins;
  await awaitUpgradedPd(disk, settings, logger);
  // Bind the ports first: the store registers its actual address with PD.
  let store: Store | undefined;
  const give = (socket: Socket, to: { accept(socket: Socket): void } | undefined): void => {
    if (to === undefined) socket.destroy();
    else to.accept(socket);
  };
  const rejected = rejectionLog(logger);
  const clientPort: Protocols = {
    http2: (socket) => give(socket, store?.grpc),
    peer(socket) {
      if (store?.guard.admitsPeer(socket) !== false) give(socket, store?.transport);
    },
    rejected,
  };
  const bound = await listen(settings.addr, clientPort, settings.tls);
  if (!bound.ok) return bound;
  const statusPort: Protocols = { http1: (socket) => give(socket, store?.http), rejected };
  const status = await listen(settings.statusAddr, statusPort, settings.tls);
  if (!status.ok) {
    bound.listener.stop();
    return status;
  }
  const refused = (detail: string): Started => {
    bound.listener.stop();
    status.listener.stop();
    return { ok: false, detail };
  };
  const config = settings.store(bound.listener.address, status.listener.address);
  const files = [...plugins.files.keys()];
  // Recovery blocks the thread, and callers that are refused try another store instead of waiting.
  // Nobody knows a port that the system has chosen, and another process could get it.
  const isPortKnown = settings.addr.port !== 0;
  if (isPortKnown) bound.listener.stop();
  const opened = openStore(disk, { ...config, plugins: files });
  if (typeof opened === "string") return refused(opened);
  const client = isPortKnown ? await listen(settings.addr, clientPort, settings.tls) : bound;
  if (!client.ok) return refused(client.detail);
  store = new Store(settings, opened, logger, failed, plugins.files);
  store.start();
  const endpoints = { addr: config.address, "status-addr": config.statusAddress };
  logger.log("info", "the store listens", {
    addr: formatAddress(client.listener.address),
    status_addr: formatAddress(status.listener.address),
    data_dir: settings.dataDir,
  });
  const running = store;
  const stopWatching = watchCertificates(settings.tls, logger);
  const stop = async (): Promise<void> => {
    await running.drain();
    stopWatching();
    client.listener.stop();
    status.listener.stop();
    await running.stop();
    await disk.close();
    if (running.lostFiles !== undefined) return failed(running.lostFiles);
    return logger.log("info", "the store has stopped");
  };
  return { ok: true, node: { endpoints, stop, page: (target) => running.http.get(target) } };
}

class Store {
  readonly grpc: GrpcServer;
  readonly transport: Transport;
  readonly http: HttpServer;
  readonly guard: Guard;
  readonly #logger: Logger;
  readonly #messages = new StoreMessages((to, bytes, piece) =>
    this.transport.send(to, bytes, piece),
  );
  readonly #pieces: PieceSender;
  readonly #inTransit = new Set<engine.PieceMessage>();
  readonly #host: StoreHost;
  readonly #driver: Driver<StoreState, StoreInput>;
  readonly #plugins: PluginPool;
  readonly #br: BrService;
  readonly #placement: PlacementClient;
  readonly #finisher: Finisher;
  readonly #health: Health;
  readonly #forwarder: Forwarder;
  #stopHealthChecks: (() => void) | undefined;

  constructor(
    settings: TikvSettings,
    opened: OpenedStore,
    logger: Logger,
    failed: Failed,
    plugins: PluginFiles,
  ) {
    this.#logger = logger;
    this.#pieces = new PieceSender(opened.disk, logger, (error) => failed(describeError(error)));
    const processor = new ProcessorLoad();
    const cores = new IdleCores(settings.mayAddStores === true);
    const admission = (): AdmissionStatistics => this.#host.admission.statistics();
    const reporter = new AdmissionReporter(admission, performance.now());
    const sampler = new KeySampler(() => this.#driver.state);
    const timer = new RequestTimer(new SlowLog(logger, slowLogThresholdMs(settings.file)));
    this.#host = new StoreHost(opened, {
      timer,
      logger,
      failed,
      worker: new URL("../../runtime/jobs/store-worker.js", import.meta.url),
      coprocessor: coprocessorOf(platformPorts),
      askPlacement: (call) =>
        this.#placement.ask(sampler.withSamples(reporter.withReport(call, performance.now()))),
      requested: (call) => sampler.observe(call),
      isBusy: () => processor.isBusy(),
      busyMs: () => processor.busyMs(),
      cores: () => cores.state(),
      inTransit: () => [...this.#inTransit],
      send: (effect) => this.#send(effect),
      runPlugin: ({ ticket, request }) => this.#plugins.submit(ticket, request),
      finishCommit: (lock) => this.#finisher.finish(lock),
      cancelled: (ticket) => this.#plugins.dequeue(ticket),
      streamed: (effect) => this.#br.perform(effect),
    });
    const { driver, requests, streams, jobs } = this.#host;
    this.#driver = driver;
    this.#plugins = new PluginPool(plugins, pluginSettings(settings.file), requests, logger);
    this.#br = new BrService(settings.file, driver, requests, streams, logger);
    this.#health = createHealth([TIKV_SERVICE.name]);
    this.#placement = createPlacementClient(settings.pdEndpoints, logger, settings.tls);
    this.#finisher = createFinisher(settings.pdEndpoints, settings.tls, logger);
    const cluster = (): bigint => engine.identity(this.#driver.state)?.cluster ?? 0n;
    const stores = storeAddresses(this.#placement, cluster);
    this.#forwarder = createForwarder(FORWARD_HEADER, settings.tls, stores);
    const policy = () => engine.currentPolicy(this.#driver.state, readClocks().monotonicMs);
    this.guard = createGuard(settings, policy, logger);
    const calls = new LatencyTable();
    this.grpc = this.#serve(calls);
    this.transport = this.#connectPeers(settings.tls);
    this.http = createHttpServer(
      this.guard.routes(
        statusRoutes({
          settings,
          driver: this.#driver,
          grpc: this.grpc,
          transport: this.transport,
          calls,
          tables: opened.tables,
          jobs,
          admission,
          requests,
          timer,
          corruptions: () => this.#host.corruptions,
        }),
      ),
    );
  }

  start(): void {
    this.#host.start();
    this.#stopHealthChecks = every(HEALTH_EVERY_MS, () => {
      const { state } = this.#driver;
      this.#health.set(engine.isJoined(state) && engine.diskFailure(state) === undefined);
    });
  }

  /** Keeps serving until the leaders and their in-memory locks are handed over. */
  async drain(): Promise<void> {
    const deadline = performance.now() + HANDOVER_MS;
    this.#driver.push({ type: "drain" });
    while (!engine.isDrained(this.#driver.state)) {
      if (performance.now() >= deadline) {
        this.#logger.log(
          "warn",
          "leader transfer timed out: the remaining regions will elect leaders",
        );
        return;
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  get lostFiles(): string | undefined {
    return this.#host.files.cause;
  }

  async stop(): Promise<void> {
    this.#stopHealthChecks?.();
    this.#health.set(false);
    await this.grpc.close(DRAIN_MS);
    this.#forwarder.close();
    this.#finisher.close();
    this.#pieces.close();
    await this.#host.stop();
    this.#plugins.close();
    this.#placement.close();
    this.transport.close();
    this.http.close();
    this.guard.close();
  }

  #send({ to, message, range }: SendEffect): void {
    const io = this.#host.meter.countOf(message);
    if (!engine.isPiece(message)) return this.#messages.send(to, message, io);
    this.#inTransit.add(message);
    const settled = (): void => void this.#inTransit.delete(message);
    const send: SendPiece = (bytes, release) => {
      if (range !== undefined) countRead(io, bytes.length);
      this.#messages.sendPiece(to, message, { bytes, release, settled }, io);
    };
    if (range === undefined) send(message.bytes, () => undefined);
    else if (!this.#pieces.add(range, send)) settled();
  }

  #serve(calls: LatencyTable): GrpcServer {
    const single = createServiceHandler(this.#host.requests);
    const batch = createBatchHandler(
      this.#host.requests,
      (method, milliseconds) => calls.observe(method, milliseconds, false),
      () => healthFeedback(this.#driver.state),
    );
    const batchPath = TIKV_SERVICE.methods.BatchCommands.path;
    const handler = choosing(({ method }) => (method.path === batchPath ? batch : single));
    const services = this.guard.services([
      { service: TIKV_SERVICE, handler: this.#forwarder.before(handler) },
      { service: CHANGE_DATA_SERVICE, handler: checkingFeatures(this.#host.streams) },
      ...this.#br.services,
      { service: HEALTH_SERVICE, handler: this.#health.handler },
    ]);
    const { memoryBytes } = this.#driver.state.config.throttle;
    return createGrpcServer({
      services: withoutOldClients(() => engine.levelsOf(this.#driver.state).active, services),
      ...limitsFor(memoryBytes),
      ...budgetOf(this.#host.admission, memoryBytes, () => engine.storeId(this.#driver.state) ?? 0),
      rejected: rejectionLog(this.#logger),
      observe: ({ path, clientStreaming }, code, milliseconds) => {
        if (!clientStreaming) calls.observe(methodName(path), milliseconds, code !== 0);
      },
    });
  }

  #connectPeers(tls: NodeTls | undefined): Transport {
    const self = (): { cluster: bigint; store: number } =>
      engine.identity(this.#driver.state) ?? { cluster: 0n, store: 0 };
    const directory = createStoreDirectory(this.#placement, () => self().cluster);
    return createTransport({
      self: () => ({
        kind: "store",
        levels: engine.levelsOf(this.#driver.state),
        cluster: self().cluster,
        id: self().store,
      }),
      resolve: (id) => directory.find(id),
      received: (from, bytes, levels) => {
        const decoded = this.#messages.decode(bytes);
        if (!decoded.ok) return false;
        for (const one of decoded.value) {
          const message = engine.receivedMessage(one, nodeCrc32);
          this.#driver.push({ type: "received", from: from as StoreId, message, levels });
        }
        return true;
      },
      unreachable: (id) => {
        directory.forget(id);
        this.#driver.push({ type: "unreachable", store: id as StoreId });
      },
      tls,
      logger: this.#logger,
    });
  }
}
