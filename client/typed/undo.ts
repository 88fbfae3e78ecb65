/**
 * A transform may change its argument in place. This undoes such changes, so that a value can be
 * validated again, for example when a transaction is retried. The schema is not given a copy,
 * because it may depend on the identity of an object, or on properties that a copy would lack.
 */
import { copyOf, isPlain, tagOf } from "./fields.ts";

type Content = readonly unknown[];

/** Reads and restores the content of one kind of object, without descending into it. */
interface Kind {
  readonly read: (object: never) => Content;
  readonly restore: (object: never, content: never) => void;
}

const ARRAY: Kind = {
  read: (array: unknown[]) => [...array],
  restore(array: unknown[], items: Content) {
    array.length = 0;
    for (const item of items) array.push(item);
  },
};

/** The content is a list of alternating names and values. Getters are not called. */
const OBJECT: Kind = {
  read(object: object) {
    const content: unknown[] = [];
    for (const name of Object.keys(object)) {
      const property = Object.getOwnPropertyDescriptor(object, name)!;
      if ("value" in property) content.push(name, property.value);
    }
    return content;
  },
  restore(object: object, content: Content) {
    for (const [name] of pairsOf(OBJECT.read(object as never)))
      Reflect.deleteProperty(object, name as string);
    for (const [name, value] of pairsOf(content)) {
      const attributes = { configurable: true, enumerable: true, writable: true };
      const isSealed = Object.hasOwn(object, name as string);
      Reflect.defineProperty(
        object,
        name as string,
        isSealed ? { value } : { ...attributes, value },
      );
    }
  },
};

const BUILT_INS: Readonly<Record<string, Kind>> = {
  Date: {
    read: (date: Date) => [date.getTime()],
    restore: (date: Date, [time]: [number]) => void date.setTime(time),
  },
  URL: {
    read: (url: URL) => [url.href],
    restore: (url: URL, [href]: [string]) => void (url.href = href),
  },
  Uint8Array: {
    read: (bytes: Uint8Array) => [Buffer.from(bytes).toString("latin1")],
    restore: (bytes: Uint8Array, [text]: [string]) => bytes.set(Buffer.from(text, "latin1")),
  },
  Set: {
    read: (set: Set<unknown>) => [...set],
    restore(set: Set<unknown>, items: Content) {
      set.clear();
      for (const item of items) set.add(item);
    },
  },
  Map: {
    read: (map: Map<unknown, unknown>) => [...map].flat(),
    restore(map: Map<unknown, unknown>, content: Content) {
      map.clear();
      for (const [key, value] of pairsOf(content)) map.set(key, value);
    },
  },
};

/**
 * Returns the result of `run`, and undoes its changes to `value`. If there were any, the result is
 * a copy that still has them. Changes within an instance of an application's class are not undone.
 */
export function undoingChanges<Result>(value: unknown, run: () => Result): Result {
  const saved = [] as { readonly object: object; readonly kind: Kind; readonly content: Content }[];
  const seen = new Set<object>();
  function save(object: unknown): void {
    if (typeof object !== "object" || object === null || seen.has(object)) return;
    seen.add(object);
    const kind = Array.isArray(object)
      ? ARRAY
      : isPlain(object)
        ? OBJECT
        : BUILT_INS[tagOf(object)];
    if (kind !== undefined) saved.push({ object, kind, content: kind.read(object as never) });
  }
  save(value);
  // The loop also visits the entries that it adds.
  for (const { content } of saved) content.forEach(save);
  const findChanged = () =>
    saved.filter(
      ({ object, kind, content }) =>
        !(kind === OBJECT && hasContent(object, content)) &&
        !isEqual(kind.read(object as never), content),
    );
  let changed: ReturnType<typeof findChanged> | undefined;
  try {
    const result = run();
    changed = findChanged();
    return changed.length === 0 ? result : (copyOf(result) as Result);
  } finally {
    for (const { object, kind, content } of changed ?? findChanged())
      kind.restore(object as never, content as never);
  }
}

/** A quick test for an unchanged object. A getter has no name in `content`, so it is not called. */
function hasContent(object: object, content: Content): boolean {
  let at = 0;
  for (const name in object) {
    if (content[at] !== name || !Object.is(content[at + 1], object[name as never])) return false;
    at += 2;
  }
  return at === content.length;
}

const isEqual = (a: Content, b: Content): boolean =>
  a.length === b.length && a.every((item, i) => Object.is(item, b[i]));

const pairsOf = (content: Content): readonly Content[] =>
  Array.from({ length: content.length / 2 }, (_, i) => content.slice(2 * i, 2 * i + 2));
