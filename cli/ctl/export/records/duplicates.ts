/** Finds the lines of a file that share a key or a unique value, and describes such a value. */
import type { Key } from "../../../../engine/base/bytes.ts";
import type { IndexLayout } from "../../../../client/core/collections/layout.ts";
import { isPlain } from "../../../../client/typed/fields.ts";
import { CommandError, EXIT } from "../../../common/failure.ts";
import type { LoadedCollection } from "../../../collections/load.ts";
import type { Input } from "../input.ts";
import type { NumberedPair } from "../reader.ts";
import { jsonText } from "../record.ts";
import { RepeatFinder } from "../repeats.ts";
import type { Spool } from "../spool.ts";
import type { Source } from "./source.ts";

export interface RecordFile {
  readonly loaded: LoadedCollection;
  readonly source: Source;
  readonly input: Input;
}

/** An entry of a unique index. */
export interface Claim {
  readonly index: IndexLayout;
  readonly entry: Key;
}

/** The first pass. It also refuses a record for which the function of an index fails. */
export async function checkFile(file: RecordFile, spool: Spool): Promise<void> {
  const {
    input,
    source: { bad },
  } = file;
  const repeats = new RepeatFinder(spool);
  try {
    for await (const batch of input.read())
      for (const pair of batch) addClaims(file, pair, repeats);
  } catch (error) {
    bad.print();
    throw error;
  }
  const pairs = new Map<number, NumberedPair | undefined>();
  for (const { line, earlierLine } of repeats.all())
    if (bad.add(line, () => repeatError(file, pairs.get(earlierLine)!, pairs.get(line)!)))
      pairs.set(line, undefined).set(earlierLine, undefined);
  if (pairs.size > 0) {
    for await (const batch of input.again("checking"))
      for (const pair of batch) if (pairs.has(pair.line)) pairs.set(pair.line, pair);
  }
  bad.refuse();
}

function addClaims(
  { loaded, source }: RecordFile,
  { key, value: bytes, line }: NumberedPair,
  repeats: RepeatFinder,
): void {
  const { codec, indexes } = loaded.declaration.layout;
  repeats.addOnce(key, line);
  try {
    const value = indexes.size === 0 ? undefined : codec.decode(key, bytes);
    for (const index of indexes.values()) {
      const entries = index.entriesOf(key, value);
      if (index.isUnique) for (const entry of entries) repeats.addOnce(entry, line);
    }
  } catch (error) {
    source.bad.add(
      line,
      () => new CommandError(EXIT.usage, `line ${line}: ${(error as Error).message}`),
    );
  }
}

function repeatError(file: RecordFile, earlier: NumberedPair, later: NumberedPair): CommandError {
  const { loaded, source } = file;
  if (earlier.key === later.key) {
    const text = `${source.place(later.line)}: line ${earlier.line} has the key ${keyTextOf(loaded, later.key)} too`;
    return new CommandError(EXIT.refused, text);
  }
  const taken = new Set(claimsOf(loaded, earlier).map(({ entry }) => entry));
  const claim = claimsOf(loaded, later).find(({ entry }) => taken.has(entry))!;
  return takenError(file, later, claim, `line ${earlier.line}`);
}

export function claimsOf(
  { declaration: { layout } }: LoadedCollection,
  pair: Omit<NumberedPair, "line">,
): Claim[] {
  if (layout.uniqueIndexes.length === 0) return [];
  const value = layout.codec.decode(pair.key, pair.value);
  return layout.uniqueIndexes.flatMap((index) =>
    Array.from(index.entriesOfStored(pair.key, value), (entry) => ({ index, entry })),
  );
}

export const keyTextOf = ({ json, declaration }: LoadedCollection, key: Key): string =>
  jsonText(json.keyToJson(declaration.keyOf(key)));

/** `owner` has the unique value that `pair` claims. */
export function takenError(
  { loaded, source }: RecordFile,
  pair: NumberedPair,
  { index, entry }: Claim,
  owner: string,
  advice: string = "",
): CommandError {
  const elements = loaded.declaration.entryFormats.get(index.name)!.unpackKey(entry) ?? [];
  const value = jsonText(loaded.json.keyToJson(elements));
  const place = source.place(pair.line, fieldsReadBy(index, pair));
  const text = `${place}: ${owner} has the value ${value} of the unique index ${index.name} too${advice}`;
  return new CommandError(EXIT.refused, text);
}

/** The top-level fields that the function of the index reads from a record. */
function fieldsReadBy(index: IndexLayout, { key, value: bytes }: NumberedPair): string[] {
  const value = index.collection.codec.decode(key, bytes);
  if (!isPlain(value)) return [];
  const names = new Set<string>();
  const get = (target: object, name: string | symbol): unknown => {
    if (typeof name === "string" && Object.hasOwn(target, name)) names.add(name);
    return Reflect.get(target, name);
  };
  index.entriesOfStored(key, new Proxy(value, { get }));
  return [...names];
}
