/** The refusal of an overloaded store. It promises that the request has had no effect. */

const OVERLOADED = "is overloaded: lower the load or add stores";

/** The `reason` of its `ServerIsBusy`. */
export const overloadReason = (store: number): string => `store ${store} ${OVERLOADED}`;

export const isOverloadReason = (text: string): boolean => text.endsWith(OVERLOADED);
