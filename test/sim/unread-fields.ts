export const UNREAD_FIELDS: readonly string[] = [];
