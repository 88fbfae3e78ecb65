/**
 * `ctl export --collection`: the records of one snapshot as plain JSON (docs/operate/export.md).
 */
import { keyFromBytes } from "../../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../../engine/base/range.ts";
import { FieldCounts } from "../../../../client/core/collections/field-counts.ts";
import type { ReadOptions, Snapshot } from "../../../../client/core/reads/snapshot.ts";
import { getPairs } from "../../../../client/core/txn/unconverted-reads.ts";
import { mayHaveOrigins } from "../../../../client/typed/origins.ts";
import { CommandError, EXIT } from "../../../common/failure.ts";
import { plural } from "../../../../runtime/text.ts";
import { loadCollection, type LoadedCollection, namingMigrate } from "../../../collections/load.ts";
import { orderOf, readBounds } from "../../collections/arguments.ts";
import type { Through } from "../../collections/session.ts";
import { usage } from "../../live/input.ts";
import { note, print } from "../../live/output.ts";
import { checkOutput, type ExportFlags, timestampOf } from "../commands.ts";
import { withDataSet } from "../data-set.ts";
import { writeLines } from "../output.ts";
import { STANDARD_STREAM } from "../reader.ts";
import { jsonText } from "../record.ts";
import { tagsOf } from "./versions.ts";

type Flags = ExportFlags & Through & { readonly dropFields?: true };

const PAGE_RECORDS = 1024;

export async function exportRecords(path: string, flags: Flags): Promise<void> {
  checkOutput(path, flags);
  const loaded = await loadCollection(flags.collection);
  const { json, declaration } = loaded;
  const { version } = declaration.layout.codec;
  const order = orderOf(loaded, flags.index);
  if (flags.index !== undefined && declaration.layout.indexes.get(flags.index)!.kind === "ofEach")
    usage(`index ${flags.index} may list a record several times, which an import would refuse`);
  const [bounds, records] = [readBounds(flags, order), order.index ?? loaded.collection];
  const result = await withDataSet({ ...flags, readOnly: true }, EVERYWHERE, async (data) => {
    const { client, options } = data.target!;
    const readTs = await timestampOf(data, flags);
    const snapshot = await client.snapshot(readTs, options);
    const range = { ...bounds, ...options };
    const pages = inPages(records.scan(snapshot, { ...range, pageSize: PAGE_RECORDS }));
    let count = 0;
    await data.keep(readTs, async () => {
      count = await writeLines(path, {
        noun: "record",
        pages: flags.dropFields ? pages : onlyWhole(pages, loaded, snapshot, options),
        lineOf({ key, value, expiresAtMs }) {
          const plain = json.valueToJson(value);
          const tags = tagsOf(value, plain);
          return jsonText({ key: json.keyToJson(key), value: plain, version, tags, expiresAtMs });
        },
        count: (signal) => records.count(snapshot, { ...range, signal }),
      });
    });
    return { records: count, readTs };
  }).catch(namingMigrate(flags.collection));
  const summary = `exported ${plural(result.records, "record")} at ${result.readTs}`;
  if (path === STANDARD_STREAM) note(flags, summary);
  else print(flags, result, () => [summary]);
}

/** From the first record with unknown fields on, it only counts those, and then throws. */
async function* onlyWhole<T extends { readonly key: any; readonly value: unknown }>(
  pages: AsyncIterable<readonly T[]>,
  { collection, declaration: { values }, name }: LoadedCollection,
  snapshot: Snapshot,
  options: ReadOptions,
): AsyncGenerator<readonly T[]> {
  const unknown = new FieldCounts();
  for await (const page of pages) {
    const keys = page
      .filter(({ value }) => (values.isWrapped && values.mayHaveSchema) || mayHaveOrigins(value))
      .map(({ key }) => keyFromBytes(collection.pack(key)));
    const stored = keys.length === 0 ? [] : (await getPairs(snapshot, keys, options)).values();
    for (const { key, value } of stored) unknown.add(values.unknownFields(key, value).names);
    yield unknown.records === 0 ? page : [];
  }
  if (unknown.records === 0) return;
  throw new CommandError(
    EXIT.refused,
    `the export would lack stored fields that the schema of ${name} does not know: ${unknown.toString()}. To keep them, use a declaration that knows them, or export without --collection. To leave them out, add --drop-fields`,
  );
}

/** Small pages, because a record may be large. */
async function* inPages<T>(items: AsyncIterable<T>): AsyncGenerator<T[]> {
  const page: T[] = [];
  for await (const item of items) if (page.push(item) === 16) yield page.splice(0);
  yield page;
}
