/** Fails when Node.js gains a clock, a timer or a source of randomness that no trap knows. */
import { execFileSync } from "node:child_process";
import { builtinModules } from "node:module";
import * as assert from "uvu/assert";
import { isTrap, trapAmbience } from "../../../proptest/ambience.ts";
import { suite } from "../../harness.ts";

const test = suite("simulation/ambient-sources");

const SUSPECT = /rand|rng$|uuid|entropy|nonce|^generate|time(?!out)|now|clock|today/i;
/** Loading these prints a warning. */
const SKIPPED = /^_|^(?:sys|punycode|wasi|constants|trace_events)$|^node:(?:ffi|quic|vfs)/;

/** The suspect functions that have no trap of the usual kind. */
const REVIEWED: readonly RegExp[] = [
  // These have a trap of their own, or call a function that has one.
  /^(?:Date\.now|Intl\.DateTimeFormat|crypto\.getRandomValues)$/,
  // These read no clock, or only print its time.
  /^(?:Temporal\.\w+Time|Temporal\.Now\.timeZoneId|Intl\.RelativeTimeFormat)$/,
  /^WebAssembly\.RuntimeError$|^fs.*\.[fl]?utimes(?:Sync)?$|\bconsole\.time(?:End|Log|Stamp)?$/,
  // The manual lists these among what the simulator cannot detect.
  /^crypto\.(?:subtle\.)?generate(?:Prime|Key|KeyPair)(?:Sync)?$|^os\.uptime$|\.timerify$/,
];

/** The functions of `owner` and of the objects in it, with those that they inherit from a class. */
function* functionsOf(path: string, owner: any, depth: number): Generator<[string, unknown]> {
  const prototype = Object.getPrototypeOf(owner);
  const isBase = [null, Object.prototype, Function.prototype].includes(prototype);
  const names = [owner, ...(isBase ? [] : [prototype])].flatMap((one) =>
    Object.getOwnPropertyNames(one),
  );
  for (const name of new Set(names)) {
    if (/^(?:_|prototype$|constructor$|caller$|arguments$|global(?:This)?$|\w+Storage$)/.test(name))
      continue;
    const inner = path === "" ? name : `${path}.${name}`;
    let value: unknown;
    try {
      value = owner[name];
    } catch {
      continue;
    }
    if (typeof value === "function") yield [inner, value];
    const isOwner = typeof value === "object" || ["Date", "AbortSignal"].includes(name);
    if (isOwner && value !== null && depth > 0) yield* functionsOf(inner, value, depth - 1);
  }
}

/** The libraries of other tests add globals of their own. */
function globalsOfNode(): object {
  const program = "console.log(Object.getOwnPropertyNames(globalThis).join())";
  const input = { input: program, encoding: "utf8" } as const;
  const names = execFileSync(process.execPath, ["--input-type=module"], input).trim().split(",");
  const getters = names.map((name) => [name, { get: () => Reflect.get(globalThis, name) }]);
  return Object.defineProperties({}, Object.fromEntries(getters));
}

test("each function whose name suggests time or chance is trapped, or has been reviewed", () => {
  const modules = builtinModules.filter((name) => !SKIPPED.test(name));
  const owners = modules.map((name) => [name, process.getBuiltinModule(name)] as const);
  // Deprecated getters would warn.
  const { noDeprecation = false } = process;
  process.noDeprecation = true;
  const undo = trapAmbience(() => undefined);
  const untrapped = new Set<string>();
  try {
    for (const [path, owner] of [["", globalsOfNode()] as const, ...owners])
      for (const [name, value] of functionsOf(path, owner, path === "" ? 2 : 1)) {
        const isSuspect =
          SUSPECT.test(name.split(".").at(-1)!) || /^Temporal\.Now|^timers/.test(name);
        if (isSuspect && !isTrap(value)) untrapped.add(name);
      }
  } finally {
    undo();
    process.noDeprecation = noDeprecation;
  }
  assert.ok(untrapped.has("Date.now"), "the search reaches the globals");
  assert.equal(
    [...untrapped].filter((name) => !REVIEWED.some((known) => known.test(name))),
    [],
  );
});

test.run();
