/**
 * The modules of one process, from its start until its crash. Only Node's modules, native add-ons
 * and Rutile itself are the same for all processes.
 */
import Module, { createRequire } from "node:module";
import { dirname, isAbsolute } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import * as client from "../../client/index.ts";
import * as embedded from "../../embedded/index.ts";
import { isLibrary, isOurs } from "../callers.ts";
import { inside } from "../context.ts";
import { compile, type CompiledCommonJs, type CompiledEsModule } from "./compile.ts";
import { createGlobals } from "./globals.ts";
import {
  CommonJsInstance,
  EsInstance,
  existing,
  type Instance,
  type Namespace,
} from "./instances.ts";
import { findModule, type ImportKind, resolveModule } from "./resolve.ts";

const requireShared = (id: string): unknown =>
  inside.exit((): unknown => createRequire(import.meta.url)(id));

export class ModuleRegistry {
  readonly #instances = new Map<string, Instance>();
  /** The values of the option `shared`, by the ids of their modules. */
  readonly #shared = new Map<string, object>();
  readonly #globals = createGlobals();

  async import(specifier: string, importer: string): Promise<Namespace> {
    const instance = this.#instanceOf(specifier, importer, "import");
    if (instance instanceof EsInstance) instance.link();
    // As with `import()`, the importer runs to its end first.
    await Promise.resolve();
    await instance.evaluate();
    return instance.namespace();
  }

  /** Uses `value`, a namespace or the exports of CommonJS, in place of a module. */
  share(specifier: string, importer: string, value: object): void {
    const namespace = "default" in value ? (value as Namespace) : undefined;
    for (const id of sharedIds(specifier, importer)) {
      if (hasSameExports(this.#shared.get(id), value)) continue;
      if (this.#instances.has(id))
        throw new Error(
          `this process has already loaded ${specifier}; share it only in the first load()`,
        );
      this.#shared.set(id, value);
      this.#instances.set(id, existing(namespace ? requiredOf(namespace) : value, namespace));
    }
  }

  /** A package that has patched one of Node's modules must not keep the other instances alive. */
  dispose(): void {
    this.#instances.clear();
    this.#shared.clear();
    for (const key of Reflect.ownKeys(this.#globals)) Reflect.deleteProperty(this.#globals, key);
  }

  get process(): NodeJS.Process | undefined {
    return this.#globals["process"] as NodeJS.Process | undefined;
  }

  #instanceOf(specifier: string, importer: string, kind: ImportKind): Instance {
    const id = this.#shared.has(specifier) ? specifier : resolveModule(specifier, importer, kind);
    return this.#instances.getOrInsertComputed(id, () => {
      if (!isAbsolute(id) || id.endsWith(".node") || isOurs(id))
        return existing(this.#external(id));
      const compiled = compile(id);
      return compiled.type === "module"
        ? this.#esModule(id, compiled)
        : this.#commonJs(id, compiled, importer);
    });
  }

  #external(id: string): unknown {
    switch (id) {
      case "rutile/client":
        return client;
      case "rutile/embedded":
        return embedded;
      case "node:process":
        return this.process ?? process;
      case "node:module": {
        const own = (base: string | URL): object =>
          this.#requireFor(String(base).startsWith("file:") ? fileURLToPath(base) : String(base));
        return new Proxy(Module, {
          get: (target, key): unknown => (key === "createRequire" ? own : Reflect.get(target, key)),
        });
      }
      default:
        return requireShared(id);
    }
  }

  #commonJs(file: string, { create }: CompiledCommonJs, importer: string): Instance {
    const run = create(this.#globals, {
      import: (specifier) => this.import(String(specifier), file),
    });
    return new CommonJsInstance((module) => {
      const require = this.#requireFor(file);
      const path = dirname(file);
      const parent = { id: importer, filename: importer };
      Object.assign(module, {
        id: file,
        filename: file,
        path,
        parent,
        children: [],
        paths: [],
        require,
      });
      run.call(module.exports, module.exports, require, module, file, path);
    });
  }

  #esModule(file: string, compiled: CompiledEsModule): Instance {
    const resolve = (specifier: string): string => {
      const id = resolveModule(specifier, file, "import");
      return isAbsolute(id) ? pathToFileURL(id).href : id;
    };
    const meta = {
      url: pathToFileURL(file).href,
      filename: file,
      dirname: dirname(file),
      main: false,
      resolve,
    };
    const imported = new Map<string, Instance>();
    return new EsInstance(file, compiled, {
      globals: this.#globals,
      host: { import: (specifier) => this.import(String(specifier), file), meta },
      // A project's files have these under Vitest, and when TypeScript compiles them to CommonJS.
      variables: isLibrary(file)
        ? {}
        : {
            require: this.#requireFor(file),
            __filename: file,
            __dirname: meta.dirname,
            ...(!compiled.isDeclared && { module: Object.freeze({ filename: file, parent: {} }) }),
          },
      instanceOf: (specifier) =>
        imported.getOrInsertComputed(specifier, () => this.#instanceOf(specifier, file, "import")),
    });
  }

  #requireFor(file: string): object {
    const require = (specifier: string): unknown => {
      const instance = this.#instanceOf(specifier, file, "require");
      if (instance.evaluate() === undefined) return instance.required();
      const error = new Error(`${file} cannot require ${specifier}, which has a top-level await`);
      throw Object.assign(error, { code: "ERR_REQUIRE_ASYNC_MODULE" });
    };
    return Object.assign(require, createRequire(file), { cache: {} });
  }
}

/**
 * A package may have one file for `import` and another for `require`. A bundler's may have none.
 */
function sharedIds(specifier: string, importer: string): string[] {
  if (/^(?:\.|file:)/.test(specifier) || isAbsolute(specifier))
    return [resolveModule(specifier, importer, "import")];
  return (["import", "require"] as const).map(
    (kind) => findModule(specifier, importer, kind) ?? specifier,
  );
}

const hasSameExports = (known: object | undefined, given: object): boolean =>
  known === given ||
  (known !== undefined &&
    Object.getPrototypeOf(given) === Object.prototype &&
    Object.entries(given).every(([name, value]) => Reflect.get(known, name) === value));

/** The namespace of a CommonJS module has `module.exports` as its default export. */
function requiredOf(namespace: Namespace): unknown {
  const exports = Object(namespace["default"]) as object;
  const isCommonJs = Object.keys(namespace).every(
    (name) => name in exports || ["default", "module.exports"].includes(name),
  );
  return isCommonJs ? namespace["default"] : namespace;
}
