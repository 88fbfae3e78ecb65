/**
 * Names of search strategies. Only `random` exists. Releases up to 0.2.0 had others, which their
 * commands and campaign journals name; these are aliases of it.
 */
export const RANDOM = "random";

const ALIASES = /^(pct|hold|guided|turns:\d{1,15}\.\d{1,15}(,\d{1,15}\.\d{1,15})*)$/;

export const isStrategyName = (name: string): boolean => name === RANDOM || ALIASES.test(name);
