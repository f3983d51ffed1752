/** The seeds of the quick tier: three nodes under every kind of fault. */

import { testSeeds } from "./seeds.ts";

testSeeds("usual", 1, 5);
