/** Suggestions for misspelt names. */

/** The candidate that is fewest edits away from `name`, if it is near enough to be meant. */
export function nearestName(name: string, candidates: Iterable<string>): string | undefined {
  const wanted = normalized(name);
  let nearest: string | undefined;
  let bound = wanted.length > 5 ? 3 : 2;
  for (const candidate of candidates) {
    const other = normalized(candidate);
    if (Math.abs(other.length - wanted.length) >= bound) continue;
    const distance = editDistance(wanted, other);
    if (distance < bound) [nearest, bound] = [candidate, distance];
  }
  return nearest;
}

const normalized = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, "");

/** Levenshtein distance. */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) {
      const replaced = (row[j] ?? 0) + (a[i] === b[j] ? 0 : 1);
      next.push(Math.min(replaced, (row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
