/** ADMIN CHECKSUM TABLE: the XOR of the CRC-64 of each key with its value. */
import { EMPTY_KEY, hasPrefixAt, keyToBytes } from "../base/bytes.ts";
import { Crc64Sum } from "../base/crc64-sum.ts";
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
  const crcs = new Crc64Sum(rule && keyToBytes(rule.oldPrefix));
  const newPrefix = keyToBytes(rule?.newPrefix ?? EMPTY_KEY);
  const sum = { totalKvs: 0, totalBytes: 0 };
  return {
    scanner,
    rowWork: LOOKUP_WORK,
    consume(): undefined {
      const { pairs } = scanner;
      const { keys, keyOffsets, buffers, starts, ends } = pairs;
      for (let row = 0; row < pairs.count; row++) {
        const end = keyOffsets[row + 1]!;
        if (!hasPrefixAt(keys.bytes, keyOffsets[row]!, end, newPrefix))
          reject("a key does not start with the new prefix of the checksum's rule");
        const start = keyOffsets[row]! + newPrefix.length;
        crcs.add(keys.bytes, start, end, buffers[row]!, starts[row]!, ends[row]!);
        sum.totalBytes += (rule?.oldPrefix.length ?? 0) + end - start;
      }
      sum.totalKvs += pairs.count;
      sum.totalBytes += pairs.valueBytes;
    },
    finish: () => ChecksumResponse.encode({ ...sum, checksum: crcs.value }),
  };
}
