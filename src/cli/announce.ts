import { listWebhookArns } from "../jobs/events/webhook_arns.ts";
import type { Print } from "./print.ts";
import { bannerLines, readyLine, warningLines } from "../server/log/banner.ts";
import type { Config } from "../server/config/config.ts";
import type { ListeningServer } from "../server/start_listening.ts";
import { noticeJson } from "../server/log/log.ts";

const SLOW_START_NOTICE_MS = 3_000; // the delay before a slow start is reported

/**
 * Prints the banner when the server is ready, unless `stop` resolves first. Until then it reports
 * what a cluster node is waiting for, so that the node does not appear to hang.
 */
export async function announce(
  server: ListeningServer,
  config: Config,
  stop: Promise<void>,
  print: Print,
  printError: Print = () => {},
  isNewDataDir = false,
): Promise<void> {
  let reported: string | undefined;
  const timer = setInterval(() => {
    const obstacle = server.findObstacle();
    if (obstacle !== undefined && obstacle !== reported) print(`zs3 ${obstacle}`);
    reported = obstacle;
  }, SLOW_START_NOTICE_MS);
  const isReady = await Promise.race([server.ready.then(() => true), stop.then(() => false)])
    .finally(() => clearInterval(timer));
  if (!isReady) return;
  const { minio } = config;
  const isJson = minio !== undefined && config.log === "json";
  const format = (line: string) => isJson ? noticeJson(line.trim()) : line;
  const lines = minio?.isQuiet
    ? warningLines(config)
    : bannerLines(config, server.url, server.consoleUrl, isNewDataDir);
  for (const line of lines) print(format(line));
  const arns = listWebhookArns(config.webhooks, config.region);
  if (arns.length > 0 && !minio?.isQuiet) print(format(`SQS ARNs: ${arns.join(" ")}`));
  if (minio?.isQuiet === false) {
    // Test libraries wait for this line. Older versions of MinIO print it on stdout and newer ones
    // on stderr, and each library watches only one of the two.
    const line = format(`API: ${server.url}`);
    print(line);
    if (!Deno.stderr.isTerminal()) printError(line);
  }
  // Testcontainers and many scripts wait for this line of LocalStack. An entry point that runs init
  // scripts prints it itself, when they have finished.
  if (config.localstack && config.localstack.initStatusFile === undefined) print("Ready.");
  print(readyLine(server.url));
}
