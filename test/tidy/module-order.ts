/** The order of the folders and files inside a module. Imports of types count too. */
import { posix } from "node:path";

export interface ModuleOrder {
  /** From the root of the repository, ending with `/`. */
  readonly module: string;
  /** Its folders (ending with `/`) and files. Each imports only from itself and those before it. */
  readonly layers: readonly string[];
  /** If given, all that it may import from the folder around it. The rest may import the module. */
  readonly siblings?: readonly string[];
}

const MODULE_ORDERS: readonly ModuleOrder[] = [
  {
    module: "runtime/",
    layers: [
      "version.ts",
      "system.ts",
      "problem.ts",
      "text.ts",
      "printable.ts",
      "byte-queue.ts",
      "recent-map.ts",
      "microtask.ts",
      "clock.ts",
      "timers.ts",
      "periodic.ts",
      "log-file.ts",
      "log.ts",
      "driver.ts",
      "network/",
      "http/",
      "http2/",
      "grpc/",
      "metrics/",
      "service/",
      "peers/",
      "encryption/",
      "config/",
      "files/",
      "jobs/",
      "objects/",
      "access/",
      "client/",
      "coprocessor/",
      "plugins/",
      "pd-api/",
      "dashboard/",
      "status/",
      "backup/",
      "br/",
      "node/",
      "embedded/",
      "supervisor/",
      "cli/",
    ],
  },
  {
    module: "admin/",
    layers: [
      // What the commands share. The rest of `cli/` declares their command lines.
      "cli/failure.ts",
      "cli/time.ts",
      "cli/tuple.ts",
      "cli/bytes.ts",
      "cli/keys.ts",
      "cli/connection.ts",
      "cli/pd-http.ts",
      "cert/",
      "playground/",
      "backup/",
      "ctl/live/",
      "ctl/operate/",
      "ctl/",
      "export/",
      "cli/",
    ],
  },
  {
    module: "engine/placement/",
    layers: [
      "safe-point.ts",
      "safe-point-codec.ts",
      "limits.ts",
      "policy/",
      "etcd/",
      "keyspaces/",
      "catalog/",
      "admin-types.ts",
      "types.ts",
      "config.ts",
      "schedule/",
      "oracle/",
      "token-bucket.ts",
      "leadership.ts",
      "answer.ts",
      "snapshot-state.ts",
      "discovery-state.ts",
      "snapshot-file.ts",
      "watch-state.ts",
      "state.ts",
      "needed-keys.ts",
      "open.ts",
      "turn.ts",
      "quotas.ts",
      "etcd-service/",
      "recovery/",
      "resolved.ts",
      "collector-scopes.ts",
      "calls/",
      "admin/",
      "deliver.ts",
      "member-clocks.ts",
      "discovery.ts",
      "clock.ts",
      "leader.ts",
      "replica.ts",
      "snapshot/",
      "feature-level.ts",
      "grace.ts",
      "moved-members.ts",
      "joining.ts",
      "new-members.ts",
      "membership.ts",
      "messages.ts",
      "step.ts",
      "codec.ts",
      "describe.ts",
      "index.ts",
      "local-timestamp.ts",
      "methods.ts",
    ],
  },
  {
    module: "engine/placement/schedule/",
    layers: [
      "context.ts",
      "choice.ts",
      "timers.ts",
      "cluster/",
      "operators/",
      "filters/",
      "hot-cache.ts",
      "checkers/",
      "schedulers/",
      "jobs/",
      "state.ts",
      "coordinator.ts",
      "dispatch.ts",
    ],
    siblings: [
      "limits.ts",
      "catalog/",
      "policy/",
      "keyspaces/boundaries.ts",
      "config.ts",
      "types.ts",
    ],
  },
  {
    module: "engine/store/",
    layers: [
      "types.ts",
      "defaults.ts",
      "context.ts",
      "disk/",
      "pd/",
      "admission/",
      "flow/",
      "timestamps/",
      "resolved-ts/",
      "locks/",
      "backup/",
      "reads/",
      "scheduler/",
      "deadlock/",
      "import/",
      "split/",
      "load/",
      "space/",
      "gc/",
      "replicas/",
      "heartbeats/",
      "leases/",
      "feed/",
      "drain/",
      "recovery/",
      "state.ts",
      "turn.ts",
      "working-copy.ts",
      "query.ts",
      "io-meter.ts",
      "local-reader.ts",
      "group-commit.ts",
      "idle-ticks.ts",
      "inventory.ts",
      "disk-failure.ts",
      "storage-events.ts",
      "read-completions.ts",
      "region-events.ts",
      "pd-responses.ts",
      "in-transit.ts",
      "messages.ts",
      "requests.ts",
      "tick.ts",
      "step.ts",
      "open.ts",
      "salvage-source.ts",
      "index.ts",
    ],
  },
  {
    module: "sim/",
    layers: [
      "base/",
      "clock/",
      "network/",
      "disk/",
      "kernel/",
      "cluster/",
      "checkers/",
      "liveness/",
      "specification/",
      "workloads/",
      "faults/",
      "parts/",
      "runs/",
      "build.ts",
      "run.ts",
      "frontends/",
    ],
  },
  {
    module: "sim/frontends/",
    layers: [
      "batch/",
      "shrink/",
      "simulation/",
      "custom/",
      "live/",
      "debug/",
      "campaign/",
      "cli/",
      "cli.ts",
    ],
  },
];

/** Why `file` may not import `target`, if it may not. */
export function importProblem(file: string, target: string): string | undefined {
  for (const { module, layers, siblings } of ordersOf(file)) {
    const parent = `${posix.dirname(module)}/`;
    if (target.startsWith(module)) {
      const [from, to] = [indexIn(module, layers, file), indexIn(module, layers, target)];
      if (from >= 0 && to > from)
        return `${layers[from]} imports ${layers[to]}, which comes after it`;
    } else if (siblings && target.startsWith(parent) && indexIn(parent, siblings, target) < 0) {
      return `${module} imports ${target}`;
    }
  }
  return undefined;
}

/** The module whose order should list `file` and does not. */
export const unlistedIn = (file: string): string | undefined =>
  ordersOf(file).find(({ module, layers }) => indexIn(module, layers, file) < 0)?.module;

const ordersOf = (file: string): readonly ModuleOrder[] =>
  MODULE_ORDERS.filter(({ module }) => file.startsWith(module));

const indexIn = (folder: string, layers: readonly string[], path: string): number =>
  layers.findIndex((layer) => path.startsWith(folder + layer));
