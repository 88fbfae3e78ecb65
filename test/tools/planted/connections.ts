/** Planted bugs in the handling of connections. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({
  source: "Rutile 0.9.0; client-go #455",
  tier: 1,
  scenarios: ["connections"],
});

export const CONNECTION_BUGS: readonly PlantedBug[] = [
  bug("CN1", "a client keeps its connection to the wrong store", {
    file: "client/core/calls/wrong-node.ts",
    find: "if (isWrong) transport",
    replace: "if (isWrong && !answer.ok) transport",
  }),
  bug("CN2", "stores and clients keep their connections to the wrong member of PD", {
    source: "Rutile 0.9.0; PD #9894",
    file: "client/core/calls/wrong-node.ts",
    find: "isNotPdLeader(problem) ||",
    replace: '(isNotPdLeader(problem) && problem === "") ||',
  }),
  bug("CN3", "a request that was never sent ends as undetermined", {
    source: "Rutile 0.9.0; TiKV #17221",
    file: "client/core/routing/cluster.ts",
    find: "answer.isUnsent === true",
    replace: "answer.code < 0",
  }),
  bug("CN4", "a watch keeps its stream to the wrong store", {
    file: "client/core/calls/wrong-node.ts",
    find: "storeId === 0 ||",
    replace: "storeId >= 0 ||",
  }),
];
