// Tags: soak

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { findTool } from "../../support/clients/tools.ts";
import { type BuildCache, testBuildTool, trustInJava, withReadToken } from "./build_cache.ts";

const POM = `<project><modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>app</artifactId><version>1</version>
</project>`;

/**
 * Keeps Maven 4 from asking every repository that a plugin's POM names for its list of prefixes.
 */
const MAVEN_4 =
  "mvn-4 -Daether.remoteRepositoryFilter.prefixes=false --ignore-transitive-repositories";

testBuildTool("Maven", findTool("mvn-3.9"), (world) => buildTwice(world, "mvn-3.9"));
// Maven 4 runs over plain HTTP, where its default transport would ask to upgrade to HTTP/2.
if (IS_EXHAUSTIVE) {
  testBuildTool("Maven", findTool("mvn-4"), (world) => buildTwice(world, MAVEN_4), false);
}

async function buildTwice(world: BuildCache, maven: string): Promise<void> {
  const { cache, settings, writeFiles, run } = world;
  const trust = await trustInJava(world);
  const printed = (name) => cache.settings.find(({ tool }) => tool === `Maven's ${name}`).text;
  await writeFiles({
    "project/pom.xml": POM,
    "project/src/main/java/App.java": "class App {}",
    "project/.mvn/extensions.xml": printed("extension"),
  });
  // Maven ignores HOME, so it retains the plugins that it downloads in the user's own repository.
  const build = async (environment, credentials) => {
    await writeFiles({ "settings.xml": credentials });
    return await run(`${environment}
      export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${trust}"
      rm -rf local project/target; cd project
      ${maven} -B -ntp -s ../settings.xml -Dmaven.build.cache.location=$HOME/local package`);
  };
  const hashOutput = () => run("sha256sum project/target/*.jar");

  assertMatch(await build(settings.write, printed("credentials")), /Compiling 1 source/);
  const built = await hashOutput();
  const reading = settings.read.replace("save.enabled=true", "save.enabled=false");
  const output = await build(reading, withReadToken(printed("credentials"), cache));
  assertMatch(output, /Found cached build/);
  assertNotMatch(output, /Compiling|ERROR/);
  assertEquals(await hashOutput(), built);
}
