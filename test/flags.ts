/**
 * Node 20 has no tier between baseline code and the optimising compiler. Without its dearest passes
 * that compiler can start earlier. Later versions refuse `--interrupt-budget`.
 */
const NODE_20_FLAGS: readonly string[] = [
  "--interrupt-budget=200000",
  "--max-inlined-bytecode-size=120",
  "--max-inlined-bytecode-size-cumulative=200",
  "--no-turbo-escape",
  "--no-turbo-load-elimination",
  "--no-turbo-loop-peeling",
  "--no-turbo-splitting",
];

/**
 * V8 flags of the processes that run tests, which save a quarter of the CPU time: every core has a
 * process already, and most code of a test runs too briefly to repay the optimising compiler.
 */
export const testFlags = (version: string = process.version): readonly string[] => [
  "--max-semi-space-size=32",
  "--single-threaded-gc",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--retain-maps-for-n-gc=1000000",
  ...(version.startsWith("v20.") ? NODE_20_FLAGS : ["--invocation-count-for-turbofan=20000"]),
];
