/**
 * V8 flags of the processes that run tests, which save a quarter of the CPU time: every core has a
 * process already, and most code of a test runs too briefly to repay the optimising compiler.
 */
export const TEST_FLAGS: readonly string[] = [
  "--max-semi-space-size=32",
  "--single-threaded-gc",
  "--no-incremental-marking",
  "--heap-growing-percent=300",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--retain-maps-for-n-gc=1000000",
  "--invocation-count-for-turbofan=20000",
];
