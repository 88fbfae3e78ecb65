/** Makes the list of planted bugs from their definitions. */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { PAGE, pageOf, writePage } from "../planted/pages.ts";
import { read, ROOT, UPDATING } from "./pages.ts";

const test = suite("list of planted bugs");

test("the page lists the bugs", () => {
  if (UPDATING) writePage(ROOT);
  assert.fixture(read(PAGE), pageOf(ROOT), `${PAGE} is stale: run npm run docs`);
});

test.run();
