/** CRC-32 by zlib, which is five times as fast as the engine's code for all but short inputs. */
import zlib from "node:zlib";
import { type Crc32, crc32 } from "../../engine/base/checksum.ts";

/** Below this, the call costs more than it saves. */
const LEAST_BYTES = 256;

export const nodeCrc32: Crc32 = (bytes, start, end, running) =>
  end - start < LEAST_BYTES
    ? crc32(bytes, start, end, running)
    : zlib.crc32(bytes.subarray(start, end), running >>> 0);
