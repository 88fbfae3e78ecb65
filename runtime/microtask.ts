const RESOLVED = Promise.resolve();

/**
 * As `queueMicrotask`, which makes an async resource for each call. An error of `task` is an
 * unhandled rejection.
 */
export const inMicrotask = (task: () => void): void => void RESOLVED.then(task);
