/** A process's `load()`: checks its arguments, and chooses the process whose modules it uses. */
import { type ConnectedProcess, CONNECTION } from "../../sim/frontends/proptest/process.ts";
import { lifeOf } from "../../sim/frontends/proptest/supervisor.ts";
import { fileOfCaller } from "../callers.ts";
import { type Inside, inside, unlessCrashed } from "../context.ts";
import { refuseNullOptions, refuseUnknownOptions } from "../option-checks.ts";
import { ModuleRegistry } from "./registry.ts";
import type { LoadOptions, SimulatedProcess } from "../../sim/frontends/proptest/first-process.ts";

/** By simulation, and then by connection, which a process gets anew at each start. */
const registries = new WeakMap<object, Map<object, ModuleRegistry>>();

/** For the current process. As with its clients, that of the first process serves any caller. */
export function createLoad(): SimulatedProcess["load"] {
  const owner = inside.getStore()!;
  return async function load<T>(specifier: unknown, options: LoadOptions = {}): Promise<T> {
    const importer = fileOfCaller(load);
    const name = (specifier as Partial<URL> | undefined)?.href ?? specifier;
    if (typeof name !== "string" || name === "")
      throw new TypeError('load() takes a specifier or a URL, as in load("./app.js")');
    const shared = sharedOf(options);
    const caller = inside.getStore();
    if (caller === undefined) throw new Error("load() works only inside a simulation");
    const isOwners = caller.simulation === owner.simulation && lifeOf(owner.process) !== undefined;
    const here = isOwners ? owner : caller;
    const ofRun = registries.getOrInsertComputed(
      here.simulation,
      () => new Map<object, ModuleRegistry>(),
    );
    const registry = ofRun.getOrInsertComputed(
      (here.process as ConnectedProcess)[CONNECTION],
      () => new ModuleRegistry(),
    );
    for (const [other, value] of shared) registry.share(other, importer, value);
    return inside.run(here, () =>
      unlessCrashed(() => registry.import(name, importer)),
    ) as Promise<T>;
  };
}

/** The object that the loaded modules of a process have as `process`, if it has loaded any. */
export const loadedProcessOf = ({ simulation, process }: Inside): NodeJS.Process | undefined =>
  registries.get(simulation)?.get((process as ConnectedProcess)[CONNECTION])?.process;

export function disposeModules(simulation: object): void {
  for (const registry of registries.get(simulation)?.values() ?? []) registry.dispose();
  registries.delete(simulation);
}

function sharedOf(options: LoadOptions): [string, object][] {
  refuseNullOptions("load()", options);
  refuseUnknownOptions("load()", options, ["shared"]);
  const { shared = {} } = options;
  const isExports = (value: unknown): boolean =>
    Object(value) === value && !(value instanceof Promise);
  if (!isExports(shared) || Array.isArray(shared) || !Object.values(shared).every(isExports))
    throw new TypeError('shared must map specifiers to exports, as in { "./mail.js": { send } }');
  return Object.entries(shared);
}
