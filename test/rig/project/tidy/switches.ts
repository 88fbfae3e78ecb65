/**
 * Finds the engine's switches that no server and no `open` can select. Tests and simulations that
 * set one would exercise an engine that nobody runs.
 */
import type { SourceFile } from "./rules.ts";
import { isSimulated } from "../../../../cli/sim/coverage/simulated.ts";

/** What a driver gives the engine. */
const DECLARATION = /^export interface (\w*Config|\w*Ports|DiskReader)\b/;
/** A field with a few values: a boolean, or a union of strings. */
const SWITCH = /^ +readonly (\w+)\??: (?:boolean|"\w+" \|)/;

function* switchesOf({ path, lines }: SourceFile): Iterable<readonly [name: string, at: string]> {
  let isInside = false;
  for (const [i, line] of lines.entries()) {
    isInside = DECLARATION.test(line) || (isInside && !line.startsWith("}"));
    const name = isInside ? SWITCH.exec(line)?.[1] : undefined;
    if (name !== undefined) yield [name, `${path}:${i + 1}`];
  }
}

export function unselectableSwitches(sources: readonly SourceFile[]): readonly string[] {
  const runtime = sources
    .filter(
      ({ path }) =>
        /^(runtime|client|backup|server|embedded|cli\/server)\//.test(path) && !isSimulated(path),
    )
    .flatMap(({ lines }) => lines.filter((line) => !/^\s*(\/\/|\/?\*)/.test(line)))
    .join("\n");
  const isSet = (name: string): boolean =>
    new RegExp(`\\bfield: "(?:\\w+\\.)*${name}"`).test(runtime) ||
    new RegExp(`(?:^|[{,]) *${name}(?:[:,]| })|get ${name}\\(|readonly ${name}\\b.* =`, "m").test(
      runtime,
    );
  return sources
    .filter(({ path }) => isSimulated(path))
    .flatMap((file) => [...switchesOf(file)])
    .flatMap(([name, at]) => (isSet(name) ? [] : [`${at}: ${name}`]));
}
