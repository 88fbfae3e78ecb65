/** The metrics of what a store has read, written and sent, with the label `cause`. */
import { CAUSES, type IoCounts, type Measure, MEASURES } from "../../engine/storage/io-counts.ts";
import type { Family } from "../../runtime/metrics/registry.ts";

const IO_METRICS: Readonly<Record<Measure, readonly [name: string, help: string]>> = {
  readBytes: ["tikv_io_read_bytes_total", "Bytes read from the store's files"],
  reads: ["tikv_io_reads_total", "Reads of the store's files"],
  writtenBytes: ["tikv_io_written_bytes_total", "Bytes written to the store's files"],
  syncs: ["tikv_io_syncs_total", "Syncs of the store's files and of its directory"],
  sentBytes: ["tikv_io_sent_bytes_total", "Bytes sent to other stores, and of data in replies"],
  messages: ["tikv_io_messages_total", "Messages to other stores, replies and calls to PD"],
};

export const ioFamilies = (counts: IoCounts): readonly Family[] =>
  MEASURES.map((measure) => ({
    name: IO_METRICS[measure][0],
    help: `${IO_METRICS[measure][1]}, by cause`,
    type: "counter",
    read: () => CAUSES.map((cause) => ({ labels: { cause }, value: counts[cause][measure] })),
  }));
