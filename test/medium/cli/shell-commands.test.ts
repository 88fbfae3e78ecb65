/** A printed command can be pasted into the system's shell. */
import * as assert from "uvu/assert";
import { exportCommand } from "../../../runtime/system.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime: shell commands");

const VARIABLES = { A: "certs/ca.pem", B: "Ada's $5" };

test("a POSIX shell exports variables, with quotes only where they are needed", () => {
  assert.is(exportCommand(VARIABLES, false), "export A=certs/ca.pem B='Ada'\\''s $5'");
});

test("PowerShell assigns quoted strings, in which each kind of single quote is doubled", () => {
  assert.is(exportCommand(VARIABLES, true), "$env:A='certs/ca.pem'; $env:B='Ada''s $5'");
  assert.is(exportCommand({ A: "C:\\Ada’s" }, true), "$env:A='C:\\Ada’’s'");
});

test.run();
