/** A listener for events that need no action. */

/** For `error` events. A `close` event always follows. */
export function ignore(): void {}
