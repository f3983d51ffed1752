/**
 * The limits that only the console enforces. The manual's page on limits is generated from them.
 */

/** The limit on the objects of one operation, whose keys are all held in memory. */
export const OBJECTS_MAX = 500_000;
