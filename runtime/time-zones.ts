/**
 * Time zones from the database that Node ships with `Intl`. `Temporal` would be simpler, but a Node
 * that is built with the system's ICU or without Rust lacks it.
 */

/** The seconds by which a zone's clocks are ahead of UTC at a time. */
export type OffsetAt = (unixSeconds: number) => number;

/** ICU also takes abbreviations that IANA lacks, and by them `BST` is in Bangladesh. */
const ABBREVIATION = /^(?!CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)[a-z]{3}$/i;

/** `timeZone` is a name of IANA's or an offset. Undefined if it is neither. */
export function timeZoneOffsets(timeZone: string): OffsetAt | undefined {
  if (ABBREVIATION.test(timeZone)) return undefined;
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
  return (unixSeconds) => offsetSeconds(format.format(unixSeconds * 1000).split("GMT")[1]!) ?? 0;
}

/**
 * Of an offset of ISO 8601, such as `+02`, `-0330` or `+00:53:28`. Undefined for any other text.
 */
export function offsetSeconds(text: string): number | undefined {
  const match = /^([+-])([01]\d|2[0-3])(?:(:?)([0-5]\d)(?:\3([0-5]\d))?)?$/.exec(text);
  if (match === null) return undefined;
  const [, sign, hours, , minutes = 0, seconds = 0] = match;
  const total = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
  return sign === "+" ? total : 0 - total;
}
