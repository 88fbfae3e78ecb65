/** CRC-32 by zlib, which is five times as fast as the engine's code for all but short inputs. */
import { type Crc32, crc32 } from "../../engine/base/checksum.ts";
import { zlib } from "../builtins.ts";

/** Below this, the call costs more than it saves. */
const LEAST_BYTES = 256;
const zlibCrc32 = zlib().crc32;

export const nodeCrc32: Crc32 = (bytes, start, end, running) =>
  end - start < LEAST_BYTES
    ? crc32(bytes, start, end, running)
    : zlibCrc32(bytes.subarray(start, end), running >>> 0);
