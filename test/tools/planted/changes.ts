/** Finds the changes between two versions of a text, and combines those of several versions. */

/** Replaces the original's characters from `start` up to `end`. */
export interface Change {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** Compares by lines, and then narrows each change to the words that differ. */
export function changesOf(original: string, edited: string): readonly Change[] {
  const [a, b] = [original.split(/^/m), edited.split(/^/m)];
  // The length of the longest common subsequence of the lines from `i` and from `j` on.
  const common = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
  const at = (i: number, j: number): number => common[i]?.[j] ?? -1;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--)
      common[i]![j] = a[i] === b[j] ? 1 + at(i + 1, j + 1) : Math.max(at(i + 1, j), at(i, j + 1));
  }
  const changes: Change[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length; i++, j++) {
    const start = a.slice(0, i).join("").length;
    let [removed, added] = ["", ""];
    while (a[i] !== b[j]) {
      if (at(i + 1, j) >= at(i, j + 1)) removed += a[i++];
      else added += b[j++];
    }
    if (removed !== added) changes.push(narrowed(start, removed, added));
  }
  return changes;
}

function narrowed(offset: number, removed: string, added: string): Change {
  const [a, b] = [removed.split(/\b/), added.split(/\b/)];
  let start = offset;
  for (; a.length > 0 && a[0] === b[0]; b.shift()) start += a.shift()!.length;
  for (; a.length > 0 && a.at(-1) === b.at(-1); b.pop()) a.pop();
  return { start, end: start + a.join("").length, text: b.join("") };
}

/** Returns undefined if two of the changes overlap. */
export function withChanges(original: string, changes: readonly Change[]): string | undefined {
  let [result, at] = ["", 0];
  for (const { start, end, text } of changes.toSorted(
    (x, y) => x.start - y.start || x.end - y.end,
  )) {
    if (start < at) return undefined;
    result += original.slice(at, start) + text;
    at = end;
  }
  return result + original.slice(at);
}
