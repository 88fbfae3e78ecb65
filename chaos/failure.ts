/** A run could not be made, for a reason outside the program. The message is for people. */
export class RunFailure extends Error {}
