/** Planted bugs of collections. Those without a kept schedule are listed in `unit-tests.ts`. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "docs/design/collections.md", tier: 1, scenarios: [] });

export const COLLECTION_BUGS: readonly PlantedBug[] = [
  bug("IX1", "a put leaves the old entry of its record", {
    scenarios: ["collections"],
    file: "client/core/collections/changes.ts",
    find: "to?.has(entry) !== true",
    replace: "to === undefined",
  }),
  bug("IX2", "a put takes a unique value from its owner", {
    scenarios: ["collections"],
    file: "client/core/collections/writer.ts",
    find: "if (await this.#hasEntry(change, owner, options))",
    replace: "if ((await this.#hasEntry(change, owner, options)) && !owner)",
  }),
  bug("IX3", "an index serves reads while it is built", {
    scenarios: ["collections"],
    file: "client/core/collections/view.ts",
    find: 'stored?.state === "ready"',
    replace: "stored !== undefined",
  }),
  bug("IX4", "a one-phase commit is not bound by its lease", {
    file: "client/core/commit/primary-commit.ts",
    find: "bounds.length === 0 ?",
    replace: "bounds.length >= 0 ?",
  }),
  bug("IX5", "a build or a drop does not wait for the leases", {
    scenarios: ["collections"],
    file: "client/core/collections/leases.ts",
    find: "passedMs <= LEASE_MS;",
    replace: "passedMs < 0;",
  }),
  bug("IX6", "a unique index becomes ready with duplicates", {
    scenarios: ["collections"],
    file: "client/core/collections/maintenance.ts",
    find: "found.count += batch.duplicates.length;",
    replace: "found.count += 0;",
  }),
  bug("IX7", "a put that changes only the expiry leaves that of the entries", {
    scenarios: ["collections"],
    file: "client/core/collections/changes.ts",
    find: "old.expiresAtMs === next?.expiresAtMs",
    replace: "next !== undefined",
  }),
  bug("IX8", "a build writes entries that never expire", {
    file: "client/core/collections/maintenance.ts",
    find: "putEntry(index, entry, record)",
    replace: "putEntry(index, entry, { ...record, expiresAtMs: 0 })",
  }),
  bug("IX9", "a writer that lacks an index skips it", {
    scenarios: ["collections"],
    file: "client/core/collections/record-write.ts",
    find: "problem ??= mismatchOf(layout, stored);",
    replace: "if (layout.indexes.has(stored.name)) problem ??= mismatchOf(layout, stored);",
    also: [
      {
        file: "client/core/collections/record-write.ts",
        find: "stored.map(({ name }) => layout.indexes.get(name)!)",
        replace: "stored.flatMap(({ name }) => layout.indexes.get(name) ?? [])",
      },
      {
        file: "client/core/collections/writer.ts",
        find: "if (isComplete(stored) && !hasPassed(",
        replace: "if (index && isComplete(stored) && !hasPassed(",
      },
    ],
  }),
  bug("IX10", "an index on adopted records is ready at once", {
    scenarios: ["collections"],
    file: "client/core/collections/definition.ts",
    find: "(await firstKey(reader, layout.records, options)) === undefined",
    replace: '(await firstKey(reader, layout.records, options)) !== ""',
  }),
  bug("IX11", "the put of a migrated record leaves its old entries", {
    scenarios: ["collections"],
    file: "client/core/collections/changes.ts",
    find: "const from = old &&",
    replace: "const from = old && codec.versionOf(old.value) < codec.version ? undefined : old &&",
  }),
  bug("IX40", "a pessimistic transaction does not see the unchanged entries of its write", {
    file: "client/core/collections/view.ts",
    find: "buffer.copyWithAssumed()",
    replace: "buffer.copy()",
  }),
  bug("IX41", "a write uses the changes that were planned for another old record", {
    file: "client/core/collections/read-ahead.ts",
    find: "plan.old === old) return",
    replace: "plan.old !== null) return",
  }),
  bug("IX12", "a build that continues after a crash skips records", {
    file: "client/core/collections/maintenance.ts",
    find: "next: end.slice(start.length)",
    replace: 'next: "\\xfd"',
  }),
  bug("IX30", "the transactions of a sorted run begin after it has read its records", {
    file: "client/core/collections/sorted-run.ts",
    find: "await prepare(transactions[i]!,",
    replace: "await prepare((transactions[i] = await begin()),",
  }),
  bug("IX31", "a survey takes a group with a surplus of entries for exact", {
    file: "client/core/collections/survey.ts",
    find: "if (sum === 0) surplus.delete(group);",
    replace: "if (sum >= 0) surplus.delete(group);",
  }),
  bug("IX13", "with writeAs, the entries are those of the value before its conversion", {
    scenarios: ["collections"],
    file: "client/core/collections/changes.ts",
    find: "{ bytes: older,",
    replace: "{ bytes: Object.assign(older, { given: bytes }),",
    also: [
      {
        file: "client/core/collections/changes.ts",
        find: "codec.decode(next.key, next.value)",
        replace: 'codec.decode(next.key, Reflect.get(next.value, "given") ?? next.value)',
      },
    ],
  }),
  bug("IX14", "a put deletes only one of the old entries of an index with ofEach", {
    scenarios: ["collections"],
    file: "client/core/collections/changes.ts",
    find: "of from ?? [])",
    replace: "of [...(from ?? [])].slice(0, 1))",
  }),
  bug("IX16", "a write relies on its lease after the collection has been deleted", {
    scenarios: ["collections"],
    file: "client/core/collections/definition.ts",
    find: "ports.isOnlyClient !== true &&",
    replace: "ports.isOnlyClient === true &&",
  }),
  bug("IX17", "a read of a record passes an earlier write of its transaction", {
    scenarios: ["collections"],
    file: "client/core/collections/records.ts",
    find: "writer.inTurn(layout, read, start)",
    replace: "writer.inTurn(layout, { ...read, keys: [] }, start)",
  }),
  bug("IX18", "a put is accepted under a unique index that is not built", {
    file: "client/core/collections/stored-index.ts",
    find: "if (isStaged) return false;",
    replace: "if (isStaged || name) return false;",
  }),
  bug("IX19", "the sample of an index confirms no suspect", {
    file: "client/core/collections/samples.ts",
    find: "suspects.slice(0, MAX_SUSPECTS)",
    replace: "suspects.slice(MAX_SUSPECTS)",
  }),
  bug("IX20", "a put claims a value in a marked index", {
    file: "client/core/collections/writer.ts",
    find: "if (stored.spoiled !== undefined) throw",
    replace: "if (stored.spoiled === null) throw",
  }),
  bug("IX21", "a put claims a value that has a note of duplicates", {
    file: "client/core/collections/writer.ts",
    find: "stored.hasDuplicates && (await",
    replace: "!stored.hasDuplicates && (await",
  }),
  bug("IX22", "a clear deletes the records of an inner collection", {
    file: "client/core/collections/nesting.ts",
    find: "inner.has(prefix)",
    replace: "inner.has(prefix) && i < 0",
  }),
  bug("IX50", "a new text of a function counts as compared", {
    file: "client/core/collections/function-check.ts",
    find: "&& !knowsFunction(stored, index)",
    replace: "&& !knowsFunction(stored, index) && uses < 0",
  }),
  bug("IX51", "a plain write is not bound by its lease of the definition", {
    file: "client/core/collections/plain-writes.ts",
    find: "conditions.push(condition);",
    replace: "conditions.slice().push(condition);",
  }),
  bug("IX52", "a build takes the lead from one that is running", {
    file: "client/core/collections/build-lead.ts",
    find: "stillMs > LEAD_MS",
    replace: "stillMs >= 0",
  }),
  bug("IX53", "a failed migration keeps its new indexes", {
    file: "client/core/collections/take-back.ts",
    find: "if (stored?.provisional !== undefined) found",
    replace: "if (stored?.provisional === null) found",
  }),
  bug("IX54", "a commit does not validate the reads on the client", {
    file: "client/core/commit/commit-plan.ts",
    find: "onClient?.validation(startTs)",
    replace: "undefined",
  }),
];
