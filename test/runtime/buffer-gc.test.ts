import * as assert from "uvu/assert";
import { bufferCollector } from "../../runtime/jobs/buffer-gc.ts";
import { suite } from "../harness.ts";

const test = suite("runtime/buffer-gc");

/** The collections that these readings of buffer memory cause, with a slack of 10. */
function collections(readings: readonly number[], heapBytes = 0): string[] {
  const started: string[] = [];
  let bytes = 0;
  const check = bufferCollector(10, {
    usage: () => ({ external_memory: bytes, used_heap_size: heapBytes }),
    collect: (options) => void started.push(options?.type ?? "full"),
  });
  for (bytes of readings) check();
  return started;
}

test("steady memory causes no collection, and short-lived buffers only young ones", () => {
  assert.equal(collections([100, 109, 100, 109]), []);
  assert.equal(collections([100, 130, 100, 130]), ["minor", "minor"]);
});

test("surviving buffers cause a full collection, unless the heap is large", () => {
  const growing = [100, 110, 120, 130, 130];
  assert.equal(collections(growing), ["minor", "minor", "full"]);
  assert.equal(collections(growing, 1 << 30), ["minor", "minor", "minor"]);
});

test.run();
