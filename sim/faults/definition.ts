/** What a fault module provides. */

/** How an injected fault is undone. */
export interface InjectedFault {
  /** Undefined where it ends by itself. */
  readonly end: (() => void) | undefined;
}
