/** The instances of ES and CommonJS modules: their exports, and the order of their evaluation. */
import type { CompiledEsModule, ModuleHost } from "./compile.ts";
import type { Binding } from "./rewrite.ts";

export type Namespace = Record<string, unknown>;

export interface Instance {
  /** Runs the module and its imports once. Returns a promise while a top-level await is pending. */
  evaluate(): Promise<void> | undefined;
  /** The result of `import()`. */
  namespace(): Namespace;
  /** The result of `require()`. */
  required(): unknown;
}

const createNamespace = (): Namespace =>
  Object.create(null, { [Symbol.toStringTag]: { value: "Module" } }) as Namespace;

function defineGetter(target: object, name: string, get: () => unknown): void {
  Object.defineProperty(target, name, { get, enumerable: true, configurable: true });
}

/** The namespace of a CommonJS module with these exports. */
function namespaceOf(exports: unknown): Namespace {
  const namespace = createNamespace();
  for (const name of Object(exports) === exports ? Object.keys(exports as object) : [])
    defineGetter(namespace, name, () => (exports as Namespace)[name]);
  defineGetter(namespace, "default", () => exports);
  return namespace;
}

/** A module that was evaluated elsewhere. */
export function existing(exports: unknown, given?: Namespace): Instance {
  let namespace = given;
  return {
    evaluate: () => undefined,
    namespace: () => (namespace ??= namespaceOf(exports)),
    required: () => exports,
  };
}

/** Mutable: the variable `module` of CommonJS. */
export interface CommonJsModule {
  exports: unknown;
  loaded: boolean;
}

export class CommonJsInstance implements Instance {
  readonly #run: (module: CommonJsModule) => void;
  #module: CommonJsModule | undefined;
  #namespace: Namespace | undefined;

  constructor(run: (module: CommonJsModule) => void) {
    this.#run = run;
  }

  evaluate(): undefined {
    if (this.#module !== undefined) return;
    this.#module = { exports: {}, loaded: false };
    try {
      this.#run(this.#module);
      this.#module.loaded = true;
    } catch (error) {
      // As in Node, the next `require()` tries again.
      this.#module = undefined;
      throw error;
    }
  }

  namespace(): Namespace {
    if (this.#module?.loaded !== true) return namespaceOf(this.required());
    return (this.#namespace ??= namespaceOf(this.required()));
  }

  required(): unknown {
    return this.#module?.exports;
  }
}

/** What an ES module gets from its process. */
export interface Environment {
  readonly globals: object;
  readonly host: ModuleHost;
  /** Variables that are in scope unless an import has their name. */
  readonly variables: object;
  readonly instanceOf: (specifier: string) => Instance;
}

export class EsInstance implements Instance {
  readonly #file: string;
  readonly #compiled: CompiledEsModule;
  readonly #instanceOf: Environment["instanceOf"];
  readonly #namespace = createNamespace();
  readonly #steps: Generator | AsyncGenerator;
  #isLinked = false;
  #hasStarted = false;
  #hasAllExports = false;
  #pending: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;
  #required: Namespace | undefined;

  constructor(file: string, compiled: CompiledEsModule, environment: Environment) {
    const { globals, host, variables, instanceOf } = environment;
    this.#file = file;
    this.#compiled = compiled;
    this.#instanceOf = instanceOf;
    const imports = Object.assign(Object.create(null) as object, variables);
    const declare = (name: string, get: () => unknown): void =>
      defineGetter(this.#namespace, name, get);
    for (const one of compiled.links.imports)
      defineGetter(imports, one.name, () => this.#read(one));
    for (const one of compiled.links.reexports) declare(one.name, () => this.#read(one));
    this.#steps = compiled.create(globals, { ...host, export: declare }, imports)();
    void this.#steps.next();
  }

  /**
   * Creates the instances of all imports. One with a top-level await is ready a microtask later.
   */
  link(): void {
    if (this.#isLinked) return;
    this.#isLinked = true;
    for (const source of [...this.#compiled.links.specifiers].map(this.#instanceOf))
      if (source instanceof EsInstance) source.link();
  }

  evaluate(): Promise<void> | undefined {
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#hasStarted) return this.#pending;
    this.#hasStarted = true;
    const { specifiers, hasTopLevelAwait } = this.#compiled.links;
    try {
      const waits = [...specifiers].map(this.#instanceOf).flatMap((one) => one.evaluate() ?? []);
      if (waits.length === 0 && !hasTopLevelAwait) this.#run();
      else this.#pending = this.#runAfter(waits);
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
    return this.#pending;
  }

  namespace(): Namespace {
    if (!this.#hasAllExports) this.#addStarExports(this, new Set([this]));
    return this.#namespace;
  }

  required(): unknown {
    const namespace = this.namespace();
    if ("module.exports" in namespace) return namespace["module.exports"];
    if (!("default" in namespace)) return namespace;
    return (this.#required ??= Object.create(null, {
      __esModule: { value: true },
      ...Object.getOwnPropertyDescriptors(namespace),
    }) as Namespace);
  }

  async #runAfter(waits: readonly Promise<void>[]): Promise<void> {
    if (waits.length > 0) await Promise.all(waits);
    await this.#run();
    this.#pending = undefined;
  }

  #run(): unknown {
    this.namespace();
    this.#hasAllExports = true;
    for (const { specifier, imported } of this.#compiled.links.imports) {
      const source = this.#instanceOf(specifier);
      if (imported === undefined || !(source instanceof EsInstance)) continue;
      if (source.#hasAllExports && !(imported in source.#namespace))
        throw new SyntaxError(`${this.#file}: '${specifier}' has no export named '${imported}'`);
    }
    return this.#steps.next();
  }

  /** The names of a CommonJS module are known only after it has run. */
  #addStarExports(from: EsInstance, seen: Set<Instance>): void {
    for (const source of from.#compiled.links.stars.map(from.#instanceOf)) {
      if (seen.has(source)) continue;
      seen.add(source);
      const theirs = source instanceof EsInstance ? source.#namespace : source.namespace();
      for (const name of Object.keys(theirs))
        if (name !== "default" && !(name in this.#namespace))
          defineGetter(this.#namespace, name, () => theirs[name]);
      if (source instanceof EsInstance && !source.#hasAllExports)
        this.#addStarExports(source, seen);
    }
  }

  #read({ specifier, imported }: Binding): unknown {
    const source = this.#instanceOf(specifier);
    const namespace = source.namespace();
    if (imported === undefined) return namespace;
    if (source instanceof EsInstance) return namespace[imported];
    const exports = source.required() as Namespace | undefined;
    // Code that is compiled to CommonJS follows this marker, and Node's ES modules do not.
    const isDirect = !this.#compiled.isDeclared && exports?.["__esModule"] === true;
    return isDirect || !(imported in namespace) ? exports?.[imported] : namespace[imported];
  }
}
