/** Keeps the tables about a program's requests small, however long the program runs. */

export const MAX_ENTRIES = 4096;

/** Sets an entry, and drops the oldest one beyond `limit`. */
export function remember<K, V>(map: Map<K, V>, key: K, value: V, limit: number = MAX_ENTRIES): V {
  map.set(key, value);
  if (map.size > limit) map.delete(map.keys().next().value as K);
  return value;
}
