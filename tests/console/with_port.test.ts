import { assertEquals } from "@std/assert";
import {
  CLIENT_COMMANDS,
  withPort,
  withPortInText,
} from "../../src/console/app/parts/with_port.ts";
import { COMMAND_TABLE } from "../../src/server/config/commands.ts";

Deno.test("a command gets the port unless it names a server or needs none", () => {
  const cases = {
    "zs3 status": "zs3 status PORT",
    "zs3 restore 'a/b && zs3 status' --yes": "zs3 restore 'a/b && zs3 status' --yes PORT",
    "zs3 repair 'a/it'\\''s' --keep=file": "zs3 repair 'a/it'\\''s' --keep=file PORT",
    "chown a b && zs3 scrub && zs3 status | less":
      "chown a b && zs3 scrub PORT && zs3 status PORT | less",
    "zs3 rekey -- -name": "zs3 rekey PORT -- -name",
    "zs3 nodes confirm --host=10.0.0.7": "zs3 nodes confirm --host=10.0.0.7",
    "zs3 status --port=1": "zs3 status --port=1",
    "zs3 check --repair": "zs3 check --repair",
    "rm 'a zs3 status'": "rm 'a zs3 status'",
  };
  for (const [line, expected] of Object.entries(cases)) {
    assertEquals(withPort(line, "9100"), expected.replaceAll("PORT", "--port=9100"));
    assertEquals(withPort(line, "9000"), line);
  }
});

Deno.test("a command in a message gets the port once", () => {
  const cases = [
    "Run `zs3 cache create a --size=1G --force PORT`, or `zs3 check`.",
    "The copy is behind. See zs3 status PORT.",
    "run zs3 restore PORT a/KEY, or zs3 replication accept PORT a",
    "Run zs3 policy put PORT NAME FILE && zs3 policy attach PORT NAME ann",
    "Run zs3 nodes confirm --host=10.0.0.7 there.",
    "See zs3 status PORT. Then start it with --host=0.0.0.0.",
    "zs3 does not support WebDAV.",
  ];
  for (const pattern of cases) {
    const [text, expected] = ["", " --port=9100"].map((it) => pattern.replaceAll(" PORT", it));
    assertEquals([text, expected].map((it) => withPortInText(it, "9100")), [expected, expected]);
    assertEquals(withPortInText(text, "9000"), text);
  }
});

Deno.test("the console knows every command that takes a server's port", () => {
  const names = Object.entries(COMMAND_TABLE)
    .filter(([name, { flags }]) => flags.includes("port") && !["serve", "config"].includes(name))
    .map(([name]) => name);
  assertEquals(CLIENT_COMMANDS.toSorted(), names.toSorted());
});
