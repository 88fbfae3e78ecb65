/**
 * Synchronous calls of zstd, as `@bokuweb/zstd-wasm` compiles it to WebAssembly. That package's own
 * interface loads a file asynchronously, and allocates whatever size a frame claims.
 *
 * The first call instantiates the module. Its memory never grows, and no result depends on an
 * earlier call.
 */

type Call = (...values: number[]) => number;
type Name = "createCCtx" | "createDCtx" | "compress_usingDict" | "decompress_usingDict";

/** `make.mjs` supplies the module in Base64, and the short names of its imports and exports. */
declare const MODULE: string;
declare const IMPORTS: readonly { readonly module: string; readonly name: string }[];
declare const EXPORTS: Readonly<Record<Name | "malloc" | "start" | "memory", string>>;
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (
    module: object,
    imports: object,
  ) => { readonly exports: Readonly<Record<string, unknown>> };
};

/** The size of the largest input or output. */
export const ZSTD_MOST_BYTES: number = 4 << 20;

class Library {
  readonly memory: Uint8Array;
  readonly compress: Call;
  readonly decompress: Call;
  /** Addresses in `memory`. */
  readonly compressor: number;
  readonly decompressor: number;
  readonly input: number;
  readonly output: number;

  constructor() {
    // The module calls its imports only to exit or to grow its memory.
    const imports: Record<string, Record<string, Call>> = {};
    for (const { module, name } of IMPORTS) (imports[module] ??= {})[name] = () => 0;
    const module = new WebAssembly.Module(Uint8Array.fromBase64(MODULE));
    const { exports } = new WebAssembly.Instance(module, imports);
    const call = (name: keyof typeof EXPORTS): Call => exports[EXPORTS[name]] as Call;
    call("start")();
    this.memory = new Uint8Array((exports[EXPORTS.memory] as { buffer: ArrayBuffer }).buffer);
    this.compress = call("compress_usingDict");
    this.decompress = call("decompress_usingDict");
    this.compressor = call("createCCtx")();
    this.decompressor = call("createDCtx")();
    this.input = call("malloc")(ZSTD_MOST_BYTES);
    this.output = call("malloc")(ZSTD_MOST_BYTES);
  }

  /** Runs `call` without a dictionary. An error's code is negative. */
  run(call: Call, context: number, source: Uint8Array, target: Uint8Array, level: number): number {
    const { memory, input, output } = this;
    if (Math.max(source.length, target.length) > ZSTD_MOST_BYTES)
      throw new RangeError(`zstd takes at most ${ZSTD_MOST_BYTES} bytes`);
    memory.set(source, input);
    const size = call(context, output, target.length, input, source.length, 0, 0, level);
    if (size > 0) target.set(memory.subarray(output, output + size));
    return size;
  }
}

let library: Library | undefined;

/** Writes `source` to `target` as one frame. Returns its size, or undefined if it does not fit. */
export function zstdCompress(
  source: Uint8Array,
  target: Uint8Array,
  level: number,
): number | undefined {
  library ??= new Library();
  const size = library.run(library.compress, library.compressor, source, target, level);
  return size < 0 ? undefined : size;
}

/** Fills `target`. False unless `source` is valid, and decompresses to exactly that size. */
export function zstdDecompress(source: Uint8Array, target: Uint8Array): boolean {
  library ??= new Library();
  return library.run(library.decompress, library.decompressor, source, target, 0) === target.length;
}
