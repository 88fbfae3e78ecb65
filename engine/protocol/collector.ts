/** The `caller_component` by which PD tells its own collector from that of a client. */
export const BUILT_IN_COLLECTOR = "rutile-gc";
