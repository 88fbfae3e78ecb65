/** ADMIN CHECKSUM TABLE: the XOR of the CRC-64 of each key with its value. */
import { keyToBytes } from "../base/bytes.ts";
import { crc64 } from "../base/checksum.ts";
import type { Request } from "../protocol/gen/coprocessor.ts";
import { ChecksumRequest, ChecksumResponse } from "../protocol/gen/tipb.ts";
import { LOOKUP_WORK } from "../storage/read-budget.ts";
import { reject } from "./failure.ts";
import { decodePlan, type Environment, type Handler } from "./handler.ts";
import { Scanner } from "./scan/scanner.ts";

export function checksum({ data, ranges }: Request, environment: Environment): Handler {
  const { algorithm, rule } = decodePlan(ChecksumRequest, data);
  if (algorithm !== 0) reject(`checksum algorithm ${algorithm} is not supported`);
  const scanner = new Scanner(environment, ranges, {
    keyOnly: false,
    needCommitTs: false,
    descending: false,
  });
  const ofPrefix = rule === undefined ? 0n : crc64(keyToBytes(rule.oldPrefix));
  const sum = { checksum: 0n, totalKvs: 0, totalBytes: 0 };
  return {
    scanner,
    rowWork: LOOKUP_WORK,
    consume(): undefined {
      const { pairs } = scanner;
      const { keys, keyOffsets, buffers, starts, ends } = pairs;
      for (let row = 0; row < pairs.count; row++) {
        if (rule !== undefined && !pairs.key(row).startsWith(rule.newPrefix))
          reject("a key does not start with the new prefix of the checksum's rule");
        const start = keyOffsets[row]! + (rule?.newPrefix.length ?? 0);
        const end = keyOffsets[row + 1]!;
        sum.checksum ^= crc64(
          buffers[row]!,
          starts[row],
          ends[row],
          crc64(keys.bytes, start, end, ofPrefix),
        );
        sum.totalBytes += (rule?.oldPrefix.length ?? 0) + end - start;
      }
      sum.totalKvs += pairs.count;
      sum.totalBytes += pairs.valueBytes;
    },
    finish: () => ChecksumResponse.encode(sum),
  };
}
