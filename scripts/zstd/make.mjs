// Makes the package zstd-sync from binding.ts and the WebAssembly module of @bokuweb/zstd-wasm.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { transform } from "esbuild";
import { writeChanged } from "../write-changed.mjs";

const here = (name) => fileURLToPath(new URL(name, import.meta.url));
const library = (name) => readFileSync(new URL(name, import.meta.resolve("@bokuweb/zstd-wasm")));

const bytes = library("zstd.wasm");
const module = new WebAssembly.Module(bytes);
// The module's names are minified. The library's script has the original ones.
const script = library("zstd.js").toString();
const shortName = (name) => new RegExp(`${name}(?:'])? = wasmExports\\['(\\w+)`).exec(script)[1];
const calls = ["createCCtx", "createDCtx", "compress_usingDict", "decompress_usingDict"];
const names = {
  ...Object.fromEntries(calls.map((call) => [call, shortName(`_ZSTD_${call}`)])),
  malloc: shortName("_malloc"),
  start: shortName("___wasm_call_ctors"),
  memory: shortName("wasmMemory"),
};

const { code } = await transform(readFileSync(here("binding.ts")), {
  loader: "ts",
  format: "esm",
  banner: `/*! This file includes zstd.\n\n${readFileSync(here("LICENSE"), "utf8")}*/`,
  define: {
    MODULE: JSON.stringify(bytes.toBase64()),
    IMPORTS: JSON.stringify(WebAssembly.Module.imports(module)),
    EXPORTS: JSON.stringify(names),
  },
});
writeChanged(here("index.js"), code);
