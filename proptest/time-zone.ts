/** Gives a run one time zone on every machine. Node has a single zone for the whole process. */

export const DEFAULT_TIME_ZONE = "UTC";

/** Set while runs hold the zone. */
let held: { readonly zone: string; readonly restore: () => void; runs: number } | undefined;

const zoneInForce = (): string => new Intl.DateTimeFormat().resolvedOptions().timeZone;

const canonical = (timeZone: string): string =>
  new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone;

export function problemOfTimeZone(zone: unknown): string | undefined {
  if (held !== undefined && held.zone !== zone)
    return `timeZone must be ${held.zone}, as in the simulation that runs at the same time`;
  if (zone === DEFAULT_TIME_ZONE) return undefined;
  try {
    // Node's variable takes no offset such as +02:00.
    if (typeof zone === "string" && /^[a-z]/i.test(canonical(zone))) return undefined;
  } catch {
    // The message below says what is expected.
  }
  return `timeZone must be a name such as "Europe/Berlin", not ${String(zone)}`;
}

/** Returns the function that releases the zone. */
export function holdTimeZone(zone: string): () => void {
  if (held === undefined) {
    const [variable, machines] = [process.env["TZ"], zoneInForce()];
    const wanted = zone === DEFAULT_TIME_ZONE ? zone : canonical(zone);
    const restore = (): void => {
      if (machines === wanted) return;
      // On Windows, deleting the variable does not bring the machine's zone back.
      process.env["TZ"] = variable ?? machines;
      if (variable === undefined) delete process.env["TZ"];
    };
    if (machines !== wanted) process.env["TZ"] = wanted;
    held = { zone, restore, runs: 0 };
  }
  const own = held;
  own.runs += 1;
  return () => {
    if ((own.runs -= 1) > 0) return;
    held = undefined;
    own.restore();
  };
}

/** A line for a report. A worker thread and Jest have only a copy of the environment. */
export function unchangedTimeZone(zone: string): readonly string[] {
  if (held !== undefined && held.zone !== zone) return [];
  const release = holdTimeZone(zone);
  const actual = zoneInForce();
  release();
  if (actual === canonical(zone)) return [];
  return [
    `This test runner cannot change the time zone to ${zone}. To reproduce the run elsewhere, set TZ=${actual}.`,
  ];
}
