/**
 * V8 flags of the processes that run tests, which save a sixth of the CPU time: every core has a
 * process already, and most code of a test runs too briefly to repay the optimising compiler.
 */
export const testFlags = (version: string = process.version): readonly string[] => [
  "--max-semi-space-size=32",
  "--single-threaded-gc",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--retain-maps-for-n-gc=1000000",
  // Later versions count calls instead, and refuse the older flag.
  version.startsWith("v20.")
    ? "--interrupt-budget=1000000"
    : "--invocation-count-for-turbofan=20000",
];
