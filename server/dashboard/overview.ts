/** Summarizes the cluster in one pass over its regions. The reply does not grow with them. */
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import type {
  Findings,
  MemberRow,
  OperatorRow,
  Overview,
  RegionProblem,
  StoreRow,
  Traffic,
} from "../../engine/placement/admin/dashboard-types.ts";
import { finishedOperators, runningOperators } from "../../engine/placement/admin/queries.ts";
import { labelWarnings } from "../../engine/placement/admin/redundancy/survival.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import type { RegionInfo } from "../../engine/placement/catalog/registry.ts";
import { describeStep, type Operator } from "../../engine/placement/schedule/operators/operator.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { healthOf, isUnheard, storeProblems } from "./health.ts";
import { loadWarnings } from "./load-warnings.ts";
import { problemsOf, regionBatches, regionRow } from "./regions.ts";
import { blockedRepairs } from "./repairs.ts";
import { reportedFindings } from "./reports.ts";
import { ServiceTally } from "./service.ts";
import { borderKind, clockWarnings, SILENT, storeRows } from "./stores.ts";
import { liveSurvival } from "./survival.ts";
import { borderText, shortText } from "./text.ts";

const MAX_STORES = 200;
const MAX_LABELS = 8;
const MAX_ROWS = 50;
const MAX_FINISHED = 5;
/** The worst first. */
const NO_PROBLEMS: Readonly<Record<RegionProblem, number>> = {
  "no-quorum": 0,
  "no-leader": 0,
  "down-peer": 0,
  "miss-peer": 0,
  "pending-peer": 0,
  "offline-peer": 0,
  "extra-peer": 0,
};

export async function overviewOf(
  context: CallContext,
  members: readonly MemberRow[],
  gc: Findings = { problems: [], warnings: [] },
): Promise<Overview> {
  const stores = storeRows(context).sort(
    (a, b) => storeProblems(b).length - storeProblems(a).length,
  );
  const service = new ServiceTally(context, stores);
  const tally = liveSurvival(context, stores, members);
  const { regions, unhealthyRegions, holes } = await checkRegions(context, [service, tally]);
  const survival = tally.verdict();
  const reported = reportedFindings(context, stores);
  const total = (field: keyof Traffic): number => stores.reduce((sum, row) => sum + row[field], 0);
  const running = runningOperators(context).toSorted((a, b) => a.createdMs - b.createdMs);
  const row = (operator: Operator): OperatorRow => operatorRow(operator, context.now.monotonicMs);
  const warnings = [
    ...gc.warnings,
    ...reported.warnings,
    ...(survival === undefined ? [] : labelWarnings(survival)),
    ...clockWarnings(context),
    ...loadWarnings(context),
  ];
  return {
    clusterId: String(context.catalog.clusterId ?? 0n),
    version: RUTILE_VERSION,
    health: healthOf(members, stores, regions, holes, [
      ...missingMember(context, members),
      ...gc.problems,
      ...(await blockedRepairs(context)),
      ...reported.problems,
    ]),
    service: service.describe(holes),
    survival,
    ...(warnings.length > 0 && { warnings }),
    members,
    stores: {
      count: stores.length,
      up: stores.filter(
        (store) => store.state === "Up" && !isUnheard(store) && !store.warnings.includes(SILENT),
      ).length,
      rows: stores.slice(0, MAX_STORES).map(shortened),
    },
    traffic: {
      reads: total("reads"),
      readBytes: total("readBytes"),
      writes: total("writes"),
      writeBytes: total("writeBytes"),
    },
    regions,
    unhealthyRegions,
    operators: { count: running.length, rows: running.slice(0, MAX_ROWS).map(row) },
    finishedOperators: finishedOperators(context).slice(-MAX_FINISHED).reverse().map(row),
  };
}

/** Two members tolerate no failure. That is a problem if the cluster has had more. */
const missingMember = ({ catalog }: CallContext, members: readonly MemberRow[]): string[] =>
  members.length === 2 && catalog.peers.length > 2
    ? ["only two placement members are left, and both are needed for a quorum: add a third"]
    : [];

async function checkRegions(
  context: CallContext,
  tallies: readonly Pick<ServiceTally, "add">[],
): Promise<Pick<Overview, "regions" | "unhealthyRegions"> & { readonly holes: number }> {
  const regions = { count: 0, sizeBytes: 0, unmeasured: 0, problems: { ...NO_PROBLEMS } };
  const byWorst = new Map<string, RegionInfo[]>(Object.keys(NO_PROBLEMS).map((name) => [name, []]));
  let unhealthy = 0;
  let holes = 0;
  let covered = EMPTY_KEY;
  for await (const batch of regionBatches(context.leadership.registry)) {
    for (const info of batch) {
      regions.count += 1;
      regions.sizeBytes += info.approximateBytes;
      if (info.approximateBytes === 0) regions.unmeasured += 1;
      for (const tally of tallies) tally.add(info);
      if (info.region.startKey !== covered) holes += 1;
      covered = info.region.endKey;
      const problems = problemsOf(context, info);
      const examples = byWorst.get(problems[0] ?? "");
      if (examples === undefined) continue;
      unhealthy += 1;
      for (const problem of problems) regions.problems[problem] += 1;
      if (examples.length < MAX_ROWS) examples.push(info);
    }
  }
  if (covered !== EMPTY_KEY) holes += 1;
  const worst = [...byWorst.values()].flat().slice(0, MAX_ROWS);
  const kind = borderKind(context);
  const rows = worst.map((info) =>
    regionRow(context, info, (key) => borderText(key, kind, context.catalog)),
  );
  return { regions, unhealthyRegions: { count: unhealthy, rows }, holes };
}

const shortened = (store: StoreRow): StoreRow => ({
  ...store,
  address: shortText(store.address),
  labels: store.labels
    .slice(0, MAX_LABELS)
    .map(({ key, value }) => ({ key: shortText(key), value: shortText(value) })),
});

function operatorRow(operator: Operator, nowMs: number): OperatorRow {
  const { region, plan, status, current } = operator;
  const step = plan.steps[current] ?? plan.steps.at(-1);
  return {
    region,
    description: plan.description,
    status,
    step: step === undefined ? "" : describeStep(step),
    stepsDone: current,
    stepCount: plan.steps.length,
    ageMs: Math.round(nowMs - (status === "running" ? operator.createdMs : operator.sinceMs)),
  };
}
