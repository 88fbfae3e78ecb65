export { withNodes } from "../../bench/cluster/nodes.ts";
