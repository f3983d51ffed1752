/**
 * The limits that users can reach, and the defaults of those that they can set. Tuning values and
 * the constants of stored and wire formats are defined next to the code that uses them. Sizes are
 * in bytes and times in milliseconds, unless the name says otherwise.
 */

export const KiB = 1024;
export const MiB = 1024 * KiB;
export const GiB = 1024 * MiB;

export const LIMITS = {
  // Requests. The S3 limits come from the S3 user guide's quotas and the API reference.
  headerSectionBytesMax: 8 * KiB,
  queryParametersMax: 500,
  /**
   * Occurrences of ", " in signed headers for which every way of having repeated the headers is
   * tried. Each occurrence doubles the cost of a wrong signature.
   */
  signedHeaderSeparatorsMax: 4,
  keyBytesMax: 1024,
  bucketNameMin: 3,
  bucketNameMax: 63,
  bucketsMax: 10_000,
  putBytesMax: 5 * GiB,
  objectBytesMax: 5 * 1024 * GiB,
  partBytesMin: 5 * MiB,
  partBytesMax: 5 * GiB,
  partNumberMax: 10_000,
  // A ZIP download holds its manifest and central directory in memory. client-zip writes a 16-bit
  // entry count for files under 4 GiB.
  zipEntriesMax: 65_000,
  restoreOrderBytesMax: 2 * MiB, // the entries of one restore in the console
  moveOrderBytesMax: 16 * MiB, // the selected names of one move or copy
  zipManifestBytesMax: 16 * MiB,
  pastPreviewBytesMax: 32 * MiB, // of a state in a copy, verified before any byte is sent
  consoleObjectsMax: 500_000, // per operation of the console, which holds their keys in memory
  xmlBytesMax: 2 * MiB,
  xmlDepthMax: 16,
  xmlMarkupMax: 200_000, // a list of 10,000 parts with checksums needs 100,000
  jsonValuesMax: 400_000, // the manifest of the largest ZIP download has 195,000
  userMetadataBytesMax: 2 * KiB,
  objectTagsMax: 10,
  bucketTagsMax: 50,
  tagKeyCharsMax: 128,
  tagValueCharsMax: 256,
  deleteKeysMax: 1000,
  listKeysMax: 1000,
  listPartsMax: 1000,
  postFieldsBytesMax: 20 * KiB, // the form fields that precede the file in a browser POST
  postFieldsMsMax: 30_000, // the time allowed for those fields to arrive
  archiveEntriesMax: 100_000,
  bazelMessageBytesMax: 16 * MiB, // the result of one action, with the trees of its directories
  grantsMax: 100,
  policyBytesMax: 20 * KiB,
  // Users, temporary credentials, and tokens of identity providers.
  identitiesBytesMax: 4 * MiB, // the stored document that holds all IAM entities
  actionBytesMax: 64 * KiB, // the body of an IAM or STS request
  userKeysMax: 10, // access keys per user
  userServiceAccountsBytesMax: 256 * KiB, // per user, so that one user cannot fill the document
  sessionTokenCharsMax: 6000, // the token and the other headers must fit headerSectionBytesMax
  tokenSkewSecondsMax: 60,
  identityFetchMsMax: 5000,
  objectAclsCheckedMax: 20_000, // the versions whose ACLs one report on public access reads
  foldersListedMax: 1000, // the permitted folders that the console offers on one screen
  policyStepsMax: 5_000_000, // the work budget for evaluating policies
  excludedPrefixesMax: 10, // prefixes that are excluded from versioning, as in MinIO
  lifecycleRulesMax: 1000,
  corsRulesMax: 100,
  corsConfigurationBytesMax: 64 * KiB,
  preflightHeadersMax: 200, // more than a real request has
  websiteConfigurationBytesMax: 128 * KiB,
  routingRulesMax: 50,

  // Signatures.
  clockSkewMsMax: 15 * 60_000,
  presignedExpiresSecondsMax: 604_800,
  sharedLinkSecondsMax: 365 * 86_400, // a link that the server signs cannot be revoked on its own
  // A shared folder's page is sorted in memory. It ends with the list page that reaches a limit.
  sharedPageEntriesMax: 10_000,
  sharedPageCharsMax: 512 * KiB,
  sharedExpiryChecksMax: 65_000, // the keys whose expiry is compared with that of a new link
  signedChunkBytesMin: 8 * KiB, // applies to every chunk except the last
  chunkHeaderBytesMax: 1 * KiB,
  trailerBytesMax: 16 * KiB,

  // Request bodies.
  bodyIdleMsMax: 60_000,
  // A body up to this size is read in one call, which reports no progress to the idle timeout. The
  // size is that of a TLS record, which must also arrive completely before any of it can be read.
  shortBodyBytesMax: 16 * KiB,
  bodyMemoryBytesMax: 128 * MiB, // all request bodies together

  // Connections.
  connectionsMax: 4096, // twice requestsMax, so that idle connections do not displace busy ones
  headMsMax: 30_000, // enough for a TLS handshake and the headers over a slow link
  idleMsMax: 180_000, // longer than the idle time of client pools, so that the client closes first
  replyMsMax: 300_000, // after this time a response counts as stalled
  replyBytesPerSecondMin: 16 * KiB, // a slower client holds a file and a request slot for too long
  pipelinedRequestsMax: 128, // per connection; they are parsed and held in memory while they wait

  // Storage.
  listMsMax: 30_000, // the time budget of one listing
  pathComponentBytesMax: 255,
  bucketsMeasuredMax: 100, // buckets that have metrics of their own
  accessKeysMeasuredMax: 200, // access keys that have statistics and metrics of their own

  // Multipart uploads.
  uploadAgeMsMax: 7 * 24 * 3_600_000,
  completedUploadsRememberedMs: 24 * 3_600_000, // how long a completion can be retried

  // Clusters.
  nodeUnreachableMs: 15_000, // a node without a heartbeat for this long is unreachable
  certificateAlertMs: 14 * 86_400_000, // the status reports a certificate that expires this soon
  clockAheadMsMax: 15 * 60_000, // how far a record's version may be ahead of the local clock
  membersMax: 1000,
  membersEverMax: 20_000, // includes former members
  blockBytes: 1 * MiB,
  blockBytesMax: 4 * MiB,
  smallBlocksBytesMax: 64 * GiB, // the parts of an object beyond this offset get the largest blocks
  objectBlocksMax: 262_144,

  // Scrub and check.
  damagedObjectsMax: 100_000, // tracked objects, each with a marker file and an entry per thread
  damagedObjectsShownMax: 100, // entries in the status document
  checkProblemsMax: 10_000, // problems retained in the state file and the report
  unverifiedPrintedMax: 20, // items that a command prints as not verified

  // Events.
  notificationsMax: 100, // notification rules per bucket
  eventsWaitingMax: 100_000, // per queue; the oldest events are dropped beyond this
  eventsOfKeyMax: 100, // undelivered events retained in one key's record
  listenersMax: 200,
  listenMsMax: 3_600_000,

  // The SQS calls that `zs3 localstack` passes on.
  sqsRequestBytesMax: 8 * MiB, // 1 MiB of messages, which JSON's escapes can make six times as long
  sqsParametersMax: 10_000, // ten messages with ten attributes each need about 400
  sqsResponseBytesMax: 64 * MiB, // ten such messages
  sqsCallMsMax: 30_000, // a long poll takes up to 20 seconds
  sqsStartMsMax: 30_000, // how long after the server's start a call waits for the service to start

  // Replication.
  replicationTargetsMax: 8, // per bucket; each target adds a queue entry to every write
  replicationServerTargetsMax: 32, // targets of `zs3 replication add --all`
  replicationRulesMax: 100, // per bucket
  replicationBytesPerSecondMin: 1 * KiB,
  /** The entries in a queue, beyond which only deletions are added. Peers index them in memory. */
  replicationQueueMax: 100_000,
  replicationFailuresMax: 100, // failed objects that are named and retried individually
  replicationEscapedKeysMax: 100_000, // per bucket and target; each client holds them in memory
  replicationLagMsMax: 300_000, // the lag beyond which `zs3 status` reports a problem

  // Process.
  requestsMax: 2048, // requests in flight
  drainMsMax: 10_000, // how long shutdown waits for requests in flight
  // A configuration, policy, secret or PEM file. A bundle of all public CAs has about 250 KiB.
  textFileBytesMax: 4 * MiB,
  // Each thread costs memory at rest, and all writes pass through the main thread, so more
  // threads are started only when --threads asks for them.
  defaultThreadsMax: 8,
  // The memory budget per default thread, which leaves most of it to request bodies and caches.
  memoryBytesPerThread: 128 * MiB,

  // The testing API of `--testing`.
  testingInputBytesMax: 16 * 1024, // the JSON body of a call
  testingRulesMax: 1000, // active fault rules, which every request is compared with
  testingRequestsMax: 100_000, // recorded requests; the oldest are dropped
  testingDelayMsMax: 3_600_000, // an injected delay
  testingClockOffsetMsMax: 1000 * 365 * 86_400_000, // keeps years at four digits
} as const;
