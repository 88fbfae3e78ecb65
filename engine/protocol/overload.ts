/** The refusal of an overloaded store. It promises that the request has had no effect. */

const OVERLOADED = "is overloaded: lower the load or add stores";

/** The `reason` of its `ServerIsBusy`. */
export const overloadReason = (store: number): string => `store ${store} ${OVERLOADED}`;

export const isOverloadReason = (text: string): boolean => text.endsWith(OVERLOADED);

/** For the error of a call of which only some requests were refused. */
export const withPartialRefusal = (message: string): string =>
  message.replaceAll(
    OVERLOADED,
    "has refused a request of this call, but others may have taken effect: lower the load or add stores",
  );
