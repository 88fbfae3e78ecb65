/** Runs a DAG request: pushes each scanned batch through the executors into the output. */
import type { Key } from "../base/bytes.ts";
import type { Request } from "../protocol/gen/coprocessor.ts";
import {
  DAGRequest,
  EncodeType,
  ExecType,
  ExecTypeName,
  SelectResponse,
  type SqlError,
} from "../protocol/gen/tipb.ts";
import type { Batch, Executor } from "./executors/batch.ts";
import { indexLookup } from "./executors/index-lookup.ts";
import { IndexRows } from "./executors/index-scan.ts";
import { Output } from "./executors/output.ts";
import { executorOf, lacksBody, rowWorkOf } from "./executors/plan.ts";
import type { Scope } from "./executors/scope.ts";
import { readOptionsOf, TableRows } from "./executors/table-scan.ts";
import type { Steps } from "./evaluation/budget.ts";
import { type EvalContext, evalContext } from "./evaluation/context.ts";
import type { Warning } from "./expression/settings.ts";
import { reject } from "./failure.ts";
import { decodePlan, type Environment, type Handler } from "./handler.ts";
import type { Meter } from "./meter.ts";
import { Scanner } from "./scan/scanner.ts";
import { bytesOf } from "./text/utf8.ts";
import { requestZone } from "./evaluation/zone.ts";

const MAX_EXECUTORS = 256;

export const wireError = ({ code, message }: Warning): SqlError => ({
  code,
  msg: bytesOf(message) as Key,
});

export class Query implements Handler {
  readonly scanner: Scanner;
  readonly rowWork: number;
  readonly #dag: DAGRequest;
  readonly #context: EvalContext;
  readonly #source: TableRows | IndexRows;
  /** Executor `i` is number `i + 1` of the plan. Undefined for one that only passes rows on. */
  readonly #executors: (Executor | undefined)[] = [];
  readonly #produced: { rows: number; batches: number }[];
  readonly #output: Output;
  /** The index entries that a lookup leaves to TiDB. */
  #unresolved: Output | undefined;

  constructor({ data, ranges }: Request, environment: Environment, meter: Meter) {
    const dag = (this.#dag = decodePlan(DAGRequest, data, meter));
    const { executors } = dag;
    if (executors.length === 0 || executors.length > MAX_EXECUTORS)
      reject(`a query must have 1 to ${MAX_EXECUTORS} executors`);
    const context = (this.#context = contextOf(dag, environment, meter));
    const scan = executors[0]!;
    const lookupAt = executors.findIndex(({ tp }) => tp === ExecType.TypeIndexLookUp);
    if (scan.tp === ExecType.TypeTableScan) {
      const { columns, desc, primaryColumnIds } = scan.tblScan ?? lacksBody(scan);
      const { keyOnly, needCommitTs } = readOptionsOf(columns);
      this.scanner = new Scanner(environment, ranges, { keyOnly, needCommitTs, descending: desc });
      this.#source = new TableRows(this.scanner.pairs, columns, primaryColumnIds, context);
    } else if (scan.tp === ExecType.TypeIndexScan) {
      const index = scan.idxScan ?? lacksBody(scan);
      this.scanner = new Scanner(environment, ranges, {
        keyOnly: false,
        needCommitTs: false,
        descending: index.desc,
      });
      this.#source = new IndexRows(this.scanner.pairs, index, context, lookupAt > 0);
    } else reject(`a query must start with a scan, not ${ExecTypeName(scan.tp)}`);
    let scope: Scope = { types: this.#source.types, context, meter };
    for (let i = 1; i < executors.length; i++) {
      // A lookup is two executors of the plan: a table scan, and the lookup that passes its rows
      // on.
      if (i === lookupAt - 1)
        this.#executors.push(this.#lookup(scope, i++, environment), undefined);
      else this.#executors.push(executorOf(scope, executors[i]!));
      scope = { types: this.#executors.at(i === lookupAt ? -2 : -1)!.types, context, meter };
    }
    this.#output = new Output(scope, dag.outputOffsets, encodingOf(dag));
    this.#produced = executors.map(() => ({ rows: 0, batches: 0 }));
    this.rowWork = executors.reduce((sum, plan) => sum + rowWorkOf(plan), 0);
  }

  get isSatisfied(): boolean {
    return this.#executors.some((executor) => executor?.isSatisfied === true);
  }

  get resultRows(): number {
    const written = this.#output.rowCount + (this.#unresolved?.rowCount ?? 0);
    return this.#executors.reduce((sum, executor) => sum + (executor?.pendingRows ?? 0), written);
  }

  consume(): Steps {
    return this.#pass(this.#source.batch(), 0);
  }

  *flush(): Steps {
    for (const [i, executor] of this.#executors.entries()) {
      if (executor?.flush === undefined) continue;
      for (let batch; (batch = yield* executor.flush()) !== undefined;)
        yield* this.#pass(batch, i + 1);
    }
  }

  finish(elapsedNs: number): Uint8Array {
    const { collectRangeCounts, collectExecutionSummaries } = this.#dag;
    return SelectResponse.encode({
      error: undefined,
      chunks: this.#output.chunks,
      warnings: this.#context.warnings.map(wireError),
      outputCounts: collectRangeCounts ? this.scanner.rangeCounts : [],
      warningCount: this.#context.warningCount,
      executionSummaries: (collectExecutionSummaries ? this.#produced : []).map(
        ({ rows, batches }) => ({
          timeProcessedNs: elapsedNs,
          numProducedRows: rows,
          numIterations: Math.max(batches, 1),
        }),
      ),
      encodeType: this.#output.encodeType,
      intermediateOutputs: this.#unresolved === undefined ? [] : [this.#unresolved],
    });
  }

  /** Passes on the rows that executor `producer` of the plan has produced. */
  *#pass(batch: Batch | undefined, producer: number): Steps {
    if (batch === undefined || batch.count === 0) return;
    const produced = this.#produced[producer]!;
    produced.rows += batch.count;
    produced.batches += 1;
    const next = this.#executors[producer];
    if (producer === this.#executors.length) yield* this.#output.add(batch);
    else yield* this.#pass(next === undefined ? batch : yield* next.push(batch), producer + 1);
  }

  #lookup(scope: Scope, tableAt: number, environment: Environment): Executor {
    const { executors, intermediateOutputChannels: channels } = this.#dag;
    const table = executors[tableAt]!.tblScan ?? reject("an index lookup must follow a table scan");
    if (channels.length !== 1) reject("an index lookup must have one intermediate output channel");
    if (executors[tableAt + 1]!.indexLookup?.keepOrder === true)
      reject("an index lookup that keeps order is not supported");
    this.#unresolved = new Output(scope, channels[0]!.outputOffsets, encodingOf(this.#dag));
    return indexLookup(scope, table, environment, this.#unresolved);
  }
}

function contextOf(
  dag: DAGRequest,
  { ports, wallMs }: Environment,
  { budget }: Meter,
): EvalContext {
  return evalContext(
    ports,
    {
      flags: dag.flags,
      sqlMode: dag.sqlMode,
      zone:
        requestZone(dag.timeZoneName, dag.timeZoneOffset, ports.zones) ??
        reject(`unknown time zone ${dag.timeZoneName.slice(0, 64)}`),
      zoneOfRequest: [dag.timeZoneName, dag.timeZoneOffset],
      nowMs: wallMs,
      divPrecisionIncrement: dag.divPrecisionIncrement ?? 4,
      maxWarnings: dag.maxWarningCount ?? 64,
    },
    budget,
  );
}

/** A client decodes by the encoding that the reply names, so big-endian ones get datums. */
const encodingOf = ({ encodeType, chunkMemoryLayout }: DAGRequest): EncodeType =>
  encodeType === EncodeType.TypeChunk && (chunkMemoryLayout?.endian ?? 0) === 0
    ? EncodeType.TypeChunk
    : EncodeType.TypeDefault;
