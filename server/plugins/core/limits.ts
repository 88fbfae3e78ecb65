/** The limits of a plugin's call. The settings import them without the code that runs plugins. */

export const DEFAULT_TIME_LIMIT_MS = 10_000;
export const MAX_RESULT_BYTES: number = 4 << 20;
export const MAX_ERROR_LENGTH = 2000;
