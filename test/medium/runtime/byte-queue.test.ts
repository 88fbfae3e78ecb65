import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { ByteQueue } from "../../../runtime/byte-queue.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/byte queue");

test("what is taken keeps its order, and stays as it is while the queue is used again", async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(fc.nat(40))), (turns) => {
      const queue = new ByteQueue(16);
      let count = 0;
      const taken = turns.map((sizes) => {
        const messages = sizes.map((size) => Buffer.alloc(size, ++count));
        for (const message of messages) {
          const at = queue.reserve(message.length);
          queue.slab.set(message, at);
        }
        assert.ok(sizes.length > 0 || queue.slab.length <= 16, "a large slab is not kept");
        return { messages, chunks: queue.take() };
      });
      for (const { messages, chunks } of taken)
        assert.ok(Buffer.concat(chunks).equals(Buffer.concat(messages)));
    }),
  );
});

test.run();
