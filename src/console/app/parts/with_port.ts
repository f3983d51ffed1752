/** Completes the commands that the console shows, so that they reach this server. */

/** The commands that send requests to a running server. */
export const CLIENT_COMMANDS: readonly string[] = [
  ...["artifacts", "cache", "doctor", "key", "nodes", "policy", "rekey", "repair"],
  ...["replication", "restore", "scrub", "share", "status", "user"],
];

const DEFAULT_PORT = "9000";
/** Matches a quoted word, or a zs3 command up to an operator of the shell or to `--`. */
const COMMAND = /'[^']*'|(?<!\S)zs3 ([a-z-]+)(?: (?!-- )(?:'[^']*'|\\.|[^\s'\\&|;<>])+)*/g;

/** Adds `--port` to each zs3 command in a shell line that needs it and names no other server. */
export function withPort(line: string, port: string): string {
  if (port === DEFAULT_PORT) return line;
  return line.replace(COMMAND, (command, name) => {
    const needsPort = CLIENT_COMMANDS.includes(name) && !/ --(?:host|port)=/.test(command);
    return needsPort ? `${command} --port=${port}` : command;
  });
}

/** Matches a command in a sentence: all of it between backticks, and otherwise only its name. */
const MENTION =
  /(?<=`)zs3 [^`]*(?=`)|\bzs3 (?:(?:artifacts|cache|key|nodes|policy|replication|user) )?[a-z-]+/g;

/** Adds `--port` to the commands that a message of the server advises. */
export function withPortInText(text: string, port: string): string {
  return text.replace(MENTION, (command, at: number) => {
    const namesServer = /^(?: (?!zs3 )\S*[^\s.,;:])*? --(?:host|port)=/
      .test(text.slice(at + command.length));
    return namesServer ? command : withPort(command, port);
  });
}
