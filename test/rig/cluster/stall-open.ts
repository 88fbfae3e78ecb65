/**
 * Preloaded into a command, so that it cannot finish before a test kills it. The file whose path
 * ends with `STALLED_FILE` can be opened `ALLOWED_OPENS` times. Later attempts never return.
 */
import { promises } from "node:fs";

const { STALLED_FILE, ALLOWED_OPENS } = process.env;
const { open } = promises;
let opens = 0;

promises.open = (path, ...rest) =>
  String(path).endsWith(STALLED_FILE!) && ++opens > Number(ALLOWED_OPENS)
    ? new Promise(() => setInterval(() => undefined, 1000))
    : open(path, ...rest);
