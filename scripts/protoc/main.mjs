// Writes engine/protocol/gen/ from engine/protocol/proto/. The first step of the build.
import { GEN_FOLDER, generate } from "./generate.mjs";

generate(GEN_FOLDER);
