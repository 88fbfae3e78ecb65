/** The types of `import "rutile"`: none, so that the compiler refuses a named import. */
export type NoMainEntryPoint = "import rutile/client, rutile/embedded or rutile/sim";
