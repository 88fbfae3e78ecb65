/** Planted bugs of the request path, and of jobs whose own requests are refused. */
import type { PlantedBug } from "./bug.ts";

const source = "docs/design/requests.md#the-request-path";

export const REQUEST_PATH_BUGS: readonly PlantedBug[] = [
  {
    id: "Y01",
    name: "a client sends a write again after its batch stream was reset",
    source,
    tier: 1,
    edits: [
      {
        file: "client/core/transport/command-stream.ts",
        find: 'if (next === "resend_alone")',
        replace: 'if (next === "resend_alone" || code === status.INTERNAL)',
      },
    ],
    scenarios: ["service"],
  },
  {
    id: "Y02",
    name: "a compare-and-swap runs again if its reply finds no room",
    source,
    tier: 1,
    edits: [
      {
        file: "engine/service/admission/reply-gate.ts",
        find: "fits || !isRepeatableRead(method)",
        replace: 'fits || method === "KvPessimisticLock"',
      },
    ],
    scenarios: ["service"],
  },
  {
    id: "Y03",
    name: "the rights of an open stream are checked again only once",
    source,
    tier: 1,
    edits: [
      {
        file: "engine/service/call-checks.ts",
        find: "if (this.#streams.size > 0) this.#recheckLater();",
        replace: "",
      },
    ],
    scenarios: ["service"],
  },
  {
    id: "Y04",
    name: "a restarted store is ready before its replicas know their leaders",
    source,
    tier: 1,
    edits: [
      {
        file: "engine/service/readiness.ts",
        find: "isInGrace || 2 * stuck.length",
        replace: "!isInGrace && 2 * stuck.length",
      },
    ],
    scenarios: ["revoked-streams", "request-path"],
  },
  {
    id: "Y05",
    name: "an ingestion skips a batch that a busy store has refused",
    source,
    tier: 1,
    edits: [
      {
        file: "engine/store/import/ingest.ts",
        find: "    return setJob(turn, { ...job, retryAt: now + RETRY_MS });",
        replace:
          "    if (given.tables !== undefined) return setJob(turn, { ...job, retryAt: now + RETRY_MS });",
      },
    ],
    scenarios: ["refused-jobs"],
  },
  {
    id: "Y06",
    name: "a request that is cancelled while it runs keeps its place in the admission count",
    source: "client-go #1219, #1222",
    tier: 1,
    edits: [
      {
        file: "engine/service/admission/entry.ts",
        find: "  cancelled(): void {\n    this.owner.finished(this);\n",
        replace: "  cancelled(): void {\n",
      },
    ],
    scenarios: ["service"],
  },
  {
    id: "Y07",
    name: "a leader accepts a raw write that its client has given up and sent again",
    source: "docs/design/regions.md",
    tier: 1,
    edits: [
      {
        file: "engine/store/scheduler/fences.ts",
        find: " && given.generation >= generation",
        replace: "",
      },
    ],
    scenarios: ["specification"],
  },
  {
    id: "Y08",
    name: "a leader accepts a raw write that was sent to it in an earlier term",
    source: "docs/design/regions.md",
    tier: 2,
    edits: [
      {
        file: "engine/store/scheduler/fences.ts",
        find: "given.term === term && ",
        replace: "given.term > 0 && ",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "Y30",
    name: "a region applies a raw write again after its answer was lost",
    source: "docs/design/regions.md",
    tier: 2,
    edits: [
      {
        file: "engine/region/apply.ts",
        find: "fateOf(appliedWrites, lost)",
        replace: "fateOf(undefined, lost)",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "Y31",
    name: "a merge forgets the raw writes that its source has applied",
    source: "docs/design/regions.md",
    tier: 2,
    edits: [
      {
        file: "engine/region/merge-apply.ts",
        find: "mergedWrites(target.appliedWrites, appliedWrites)",
        replace: "target.appliedWrites",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "Y09",
    name: "an asynchronous commit whose keys are all locked is reported as not committed",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "client/core/commit/outcome.ts",
        find: "      if (lockInfo === undefined) return Timestamp(commitVersion);",
        replace: "      if (lockInfo?.useAsyncCommit !== false) return Timestamp(commitVersion);",
      },
    ],
    scenarios: ["specification"],
  },
  {
    id: "Y10",
    name: "a commit whose record may have been collected is reported as not committed",
    source: "docs/design/transactions.md",
    tier: 3,
    edits: [
      {
        file: "client/core/commit/outcome.ts",
        find: "return this.#startTs < transaction;",
        replace: "return this.#startTs < transaction && false;",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "Y11",
    name: "a round of GC never gives up a region that keeps failing",
    source: "docs/build/client.md",
    tier: 1,
    edits: [
      {
        file: "client/core/gc/gc-scan.ts",
        find: 'if (result === "moved") continue;',
        replace: 'backoff = this.#newBackoff(); if (result === "moved") continue;',
      },
    ],
    scenarios: ["client-errors"],
  },
  {
    id: "Y12",
    name: "a closed client goes on with its operations",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "client/core/calls/budget.ts",
        find: "if (this.ports.closed?.aborted === true) {",
        replace: "if (this.ports.closed?.aborted === true && this.startMs < 0) {",
      },
    ],
    scenarios: ["client-errors"],
  },
  {
    id: "Y13",
    name: "a get ignores every key error but a lock",
    source: "docs/design/simulator.md#parts",
    tier: 1,
    edits: [
      {
        file: "client/core/reads/snapshot.ts",
        find: "if (response.error === undefined) {",
        replace: "if (response.error?.locked === undefined) {",
      },
    ],
    scenarios: ["client-errors"],
  },
];
