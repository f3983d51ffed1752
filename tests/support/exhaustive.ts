/** Whether to run the slow variants of tests, as the soak tier does. */
export const IS_EXHAUSTIVE = Deno.env.has("ZS3_TEST_EXHAUSTIVE");
