import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { findTool } from "../../support/tools.ts";
import { testBuildTool, withReadToken } from "./build_cache.ts";

const POM = `<project><modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>app</artifactId><version>1</version>
</project>`;

testBuildTool("Maven", findTool("mvn-3.9"), async ({ cache, settings, writeFiles, run }) => {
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
      export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
      rm -rf local project/target; cd project
      mvn-3.9 -B -ntp -s ../settings.xml -Dmaven.build.cache.location=$HOME/local package`);
  };
  const hashOutput = () => run("sha256sum project/target/*.jar");

  assertMatch(await build(settings.write, printed("credentials")), /Compiling 1 source/);
  const built = await hashOutput();
  const reading = settings.read.replace("save.enabled=true", "save.enabled=false");
  const output = await build(reading, withReadToken(printed("credentials"), cache));
  assertMatch(output, /Found cached build/);
  assertNotMatch(output, /Compiling|ERROR/);
  assertEquals(await hashOutput(), built);
});
