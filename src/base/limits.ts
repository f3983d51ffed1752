/**
 * The tunable limits of the program. Constants of stored and wire formats, and a few local bounds,
 * are defined next to the code that uses them. Sizes are in bytes and times in milliseconds, unless
 * the name says otherwise.
 */

const KiB = 1024;
const MiB = 1024 * KiB;
const GiB = 1024 * MiB;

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
  // entry count for files under 4 GiB. The console repeats both in api/server_constants.ts.
  zipEntriesMax: 65_000,
  zipManifestBytesMax: 16 * MiB,
  xmlBytesMax: 2 * MiB,
  xmlDepthMax: 16,
  xmlMarkupMax: 200_000, // a list of 10,000 parts with checksums needs 100,000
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
  archiveBytesPerTurn: 1 * MiB, // bytes extracted before yielding to the event loop
  archiveBatchMax: 64, // archive entries stored per batch
  archiveBatchBytes: 1 * MiB,
  grantsMax: 100,
  policyBytesMax: 20 * KiB,
  // Users, temporary credentials, and tokens of identity providers.
  identitiesBytesMax: 4 * MiB, // the stored document that holds all IAM entities
  actionBytesMax: 64 * KiB, // the body of an IAM or STS request
  userKeysMax: 10, // access keys per user
  userServiceAccountsBytesMax: 256 * KiB, // per user, so that one user cannot fill the document
  sessionsCachedMax: 1000, // cached session tokens
  sessionTokenCharsMax: 6000, // the token and the other headers must fit headerSectionBytesMax
  tokenSkewSecondsMax: 60,
  identityFetchMsMax: 5000,
  identityKeysBytesMax: 256 * KiB, // a document fetched from an identity provider
  discoveryMsMax: 3_600_000, // the cache lifetime of OpenID discovery results
  signOnFormCharsMax: 32 * KiB, // holds the query of a redirect, whose code may be a long token
  foldersListedMax: 1000, // the permitted folders that the console offers on one screen
  policiesCachedMax: 1000, // cached parsed policies
  policyStepsMax: 5_000_000, // the work budget for evaluating policies
  listedMetadataConcurrency: 32, // objects authorized at a time, which may each look up the bucket
  excludedPrefixesMax: 10, // prefixes that are excluded from versioning, as in MinIO
  lifecycleRulesMax: 1000,
  lifecycleIntervalMsMax: 3_600_000,
  lifecycleBatch: 32, // expired versions that are deleted in one batch
  lifecycleConcurrency: 4,
  corsRulesMax: 100,
  corsConfigurationBytesMax: 64 * KiB,
  preflightHeadersMax: 200, // more than a real request has
  accessLogIntervalMs: 60_000,
  accessLogStopMs: 5_000, // the time allowed for flushing access logs at shutdown
  accessLogObjectChars: 1 * MiB, // the size at which a log object is written early
  accessLogCharsMax: 16 * MiB, // all buffered access log lines
  websiteConfigurationBytesMax: 128 * KiB,
  routingRulesMax: 50,

  // Signatures.
  clockSkewMsMax: 15 * 60_000,
  presignedExpiresSecondsMax: 604_800,
  signingKeysCachedMax: 1000,
  signedChunkBytesMin: 8 * KiB, // applies to every chunk except the last
  chunkHeaderBytesMax: 1 * KiB,
  trailerBytesMax: 16 * KiB,

  // Responses.
  replyChunkBytes: 256 * KiB, // a longer text response is streamed in chunks of this size
  parallelDeletesMax: 128, // per request; more make the young generation grow within a second
  replyGraceMs: 4_000, // the wait before a slow operation starts to send keep-alive bytes
  replyKeepAliveMs: 4_000, // the interval between those keep-alive bytes
  responseChunksBytes: 4 * MiB, // per thread: one chunk of each file that is being streamed
  responseChunkBytesMin: 64 * KiB,
  responseChunkBytesMax: 256 * KiB, // small enough to stay in the CPU's cache until it is sent
  cachedReadBytesPerMsMin: 1 * MiB, // a slower read has probably waited for the disk
  // After a slow read, reads are asynchronous for this multiple of the slow read's duration.
  slowReadBackoffFactor: 10,

  // Request bodies.
  bodyIdleMsMax: 60_000,
  // A body up to this size is read in one call, which reports no progress to the idle timeout. The
  // size is that of a TLS record, which must also arrive completely before any of it can be read.
  shortBodyBytesMax: 16 * KiB,
  expectedBodyMs: 1_000, // the wait for the first body bytes of a rejected request
  bodyBytesInMemory: 384 * KiB, // per streamed body, whose buffers take 320 KiB if memory is tight
  bodyMemoryBytesMax: 128 * MiB, // all request bodies together
  bodyMemoryWaitMs: 5_000,
  sharedPollMs: 10, // the polling interval of a semaphore that threads share
  bodyReadBufferBytes: 256 * KiB, // large, because each read has a fixed cost
  tightReadBufferBytes: 64 * KiB, // the read buffer size if memory is tight

  // Connections.
  connectionsMax: 4096, // twice requestsMax, so that idle connections do not displace busy ones
  headMsMax: 30_000, // enough for a TLS handshake and the headers over a slow link
  idleMsMax: 180_000, // longer than the idle time of client pools, so that the client closes first
  replyMsMax: 300_000, // after this time a response counts as stalled
  replyBytesPerSecondMin: 16 * KiB, // a slower client holds a file and a request slot for too long
  connectionSweepMs: 250, // the precision of the three connection timeouts
  evictableIdleMsMin: 250, // gives a connection that was just admitted time to send its request
  waitingConnectionsMax: 512, // per thread; each holds a file descriptor while it waits for a slot
  pipelinedRequestsMax: 128, // per connection; they are parsed and held in memory while they wait
  parsedHeadersMax: 2000, // more than fit into headerSectionBytesMax; `Headers` takes quadratic time
  parsedHeadBytesMax: 64 * KiB, // above headerSectionBytesMax, so that S3's error is sent instead
  lingerMs: 2_000, // the grace period for open connections when a listener closes
  oldServerMsMin: 1_000, // the bounds on how long a replaced listener keeps running
  oldServerMsMax: 3_600_000,
  leavePortMs: 50, // the time for pending responses before a listener is replaced
  restartBackoffMsMax: 1_000, // the maximum backoff before a restart
  workerFiles: 32, // free descriptors needed to start a worker; an idle one holds 9

  // Storage.
  inlineBodyBytesMax: 64 * KiB, // a body up to this size is read whole into memory
  blobAttemptsMax: 20, // attempts to use a blob that keeps being replaced
  diskReserveBytesMin: 1 * MiB, // the reserve is 1/32 of the disk, within these bounds
  diskReserveBytesMax: 64 * MiB,
  diskReserveFilesMax: 1000, // reserved inodes
  diskReserveRecheckMs: 100,
  writeBufferBytes: 512 * KiB, // the buffer size for copying files
  syncAheadBytes: 8 * MiB, // a large write starts an fsync after this many new bytes
  spoolBufferBytes: 256 * KiB, // the write buffer of a body that has no ring in the MD5 worker
  md5InlineBytesMax: 128 * KiB, // a body up to this size is hashed without the MD5 worker
  md5SlotBytes: 256 * KiB,
  md5Slots: 256, // the MD5 worker's memory; a body that finds no free slot is hashed inline
  // A body gets the first of these rings that is free and shorter than the body, or else one
  // slot. A wide ring needs fewer writes, but its memory stays resident, so their number is small.
  md5WideRings: [{ slots: 16, countMax: 5 }, { slots: 4, countMax: 36 }],
  readBufferBytes: 256 * KiB,
  readWholeBytesMax: 64 * KiB, // a response body up to this size is not streamed
  pageCacheBytesMax: 4 * MiB, // per SQLite connection; the kernel caches the file too
  hotBytesMax: 8 * MiB, // per thread: the cache of recently used objects
  hotRowBytes: 2 * KiB, // the approximate memory of a cached row and its metadata
  commitGatherMsMax: 10, // the longest delay for collecting a group commit
  journalEntriesMax: 16_384,
  journalBytesMax: 128 * MiB,
  journalAdmitRoundsMax: 200, // waits for journal space before a write gets SlowDown
  eagerMaterializeBurst: 64, // the burst of writes that are materialized immediately
  eagerMaterializePerSecond: 64, // the sustained rate of such writes
  materializeIdleMs: 50, // the idle time after which deferred writes are materialized
  materializeBusySliceMs: 2, // the time slice for materializing under load
  materializeBusyDelayMs: 1_000, // the age at which a write is materialized under load
  materializeSliceMs: 5, // the time slice for materializing when idle
  materializeRetryMs: 1_000, // the initial backoff after materializing fails
  materializeRetryMsMax: 60_000,
  stuckKeysPerBucketMax: 100, // keys that cannot be materialized
  fsyncConcurrency: 16,
  discardConcurrency: 16,
  settleBatchMax: 512, // materialized files flushed per batch
  settleIntervalMs: 1_000,
  adoptedHashBytesMax: 64 * MiB, // a larger file that was added by hand is not hashed
  pageHashBytesMax: 256 * MiB, // bytes of such files hashed for one list page
  fileRecheckMs: 5_000, // how long a list page is trusted without checking its files
  recheckedPagesMax: 4096,
  folderRecheckMs: 100, // how long a verified directory path is trusted
  recheckedFoldersMax: 4096,
  recheckedDepthMax: 32,
  folderNamesMax: 1_000_000, // cached directory entries
  coarsestDiskClockMs: 2_000, // the coarsest mtime resolution of any file system (FAT)
  rescanConcurrency: 8,
  missingMsMax: 3_600_000, // how long the metadata of a missing file is retained
  refreshConcurrency: 64,
  rescanBatch: 1000,
  sampleConcurrency: 64, // common prefixes for which a listing seeks a file concurrently
  listWindow: 2048, // entries of a large directory that a listing indexes at a time
  indexWindow: 50_000, // the same in the background, where each window rereads the directory
  scannedRangesMax: 1000, // windows remembered per directory
  indexingConcurrency: 8,
  indexingIntervalMs: 5_000,
  listMsMax: 30_000, // the time budget of one listing
  pathComponentBytesMax: 255,

  // Metrics.
  surveyPage: 10_000, // records scanned per batch when measuring a bucket
  surveyEveryMsMin: 10_000,
  surveyShare: 100, // the interval between measurements, as a multiple of their duration
  bucketsMeasuredMax: 100,

  // Multipart uploads.
  uploadAgeMsMax: 7 * 24 * 3_600_000,
  uploadSweepIntervalMs: 3_600_000,
  completedUploadsRememberedMs: 24 * 3_600_000, // how long a completion can be retried

  // Cluster: the PostgreSQL index.
  databaseWaitMs: 3_000,
  /** Health reports an outage after a commit has waited this long. Exceeds `databaseWaitMs`. */
  databaseProbeMs: 5_000,
  /**
   * The lifetime of a connection to a pooler. In session mode each one occupies a server
   * connection that other nodes may be waiting for. Shorter than `databaseWaitMs`.
   */
  poolerSessionMs: 2_000,
  databaseRetryMs: 100,
  databaseTriesMax: 100, // attempts of a transaction that conflicts
  databaseSharedConnections: 4,
  databaseBatchMax: 64,
  databaseBatchConcurrency: 2,
  receiptMs: 600_000, // how long the receipt of a committed write is retained
  receiptPurgeBatch: 5_000, // expired receipts deleted per statement
  bucketsPollMs: 3_000,
  bodyPurgeBatch: 100, // rows of unreferenced bodies deleted per statement
  heartbeatMs: 5_000,
  nodeUnreachableMs: 15_000, // a node without a heartbeat for this long is unreachable
  nodeFullShare: 0.05, // a node is full when only this fraction of its disk is free
  upkeepShare: 4, // a block scan pauses for at least this multiple of its working time

  // Cluster: records.
  clockAheadMsMax: 15 * 60_000, // how far a record's version may be ahead of the local clock
  clockCeilingStepMs: 60_000, // how far ahead the persisted clock ceiling is set
  clockCeilingStepMsMin: 1_000,
  recordInlineBytesMax: 4 * KiB, // an object up to this size is stored in its record
  recordBatchMax: 200,
  recordBatchBytes: 4 * MiB,
  recordNamesMax: 1000, // records requested per read call
  placesCachedMax: 4096, // cached placement hashes of keys
  changesPageMax: 1000,
  tombstoneAgeMsMin: 24 * 3_600_000, // the age before a tombstone may be purged
  rangeLeafMax: 500, // range reconciliation splits a range that has more records
  rangeParts: 16, // subranges per split
  rangeEveryRounds: 10, // sync rounds between range reconciliations
  dhtMaintainIntervalMs: 60_000,
  announcementsAhead: 10_000, // queued announcements at which the announcer pauses
  announcePauseMs: 1_000,
  providersAsked: 3, // providers tried for one block
  announceIntervalMs: 8 * 3_600_000,

  // Cluster: members and calls.
  membersMax: 1000,
  membersEverMax: 20_000, // includes former members
  missedBeforeEviction: 3, // missed contacts before a member can be evicted
  peerCallsMax: 512,
  peerSuspectMs: 3_000, // how long a member is suspect after a failed call
  viewCallMs: 2_000, // the timeout of a membership call
  readCallMs: 2_000,
  readHedgeMs: 50, // the delay before a read is also sent to another member
  readGatherMs: 2, // the delay for batching reads to one member
  readTurnMs: 100, // how long concurrent reads prefer the same members
  writeCallMs: 5_000,
  syncCallMs: 10_000,
  joinRetryMs: 1_000,
  discoveryMs: 2_000, // how long a starting node looks for others on the LAN
  meetIntervalMs: 5_000, // the interval for contacting discovered nodes
  watchIntervalMs: 5_000,
  takeOverMs: 15_000, // how long a member is unreachable before its jobs move
  slowStartNoticeMs: 3_000, // the delay before a slow start is reported
  attemptsBeforeNotice: 3, // failed attempts to contact a node before that is logged

  // Cluster: blocks.
  blockBytes: 1 * MiB,
  blockBytesMax: 4 * MiB,
  objectBlocksMax: 262_144,
  hashesPerMessageMax: 10_000,
  blockCallMs: 10_000,
  blockHedgeMs: 500, // the delay before a block is also requested from another holder
  blockLagMs: 1_000, // how long a write waits for holders beyond the quorum
  blockPushConcurrency: 8, // per member
  blockBytesInFlightPerUpload: 4 * MiB,
  blockMemoryBytesMax: 64 * MiB,
  leasesMax: 1_000_000,
  repairEveryRounds: 10, // gossip intervals between full repair passes
  repairDelayMs: 2_000,
  repairConcurrency: 4,
  repairsWaitingMax: 100_000,
  lostBlocksMax: 500, // lost blocks that a node tracks, and searches for again in every repair pass
  repairPage: 500, // blocks examined per batch
  garbageMax: 100_000, // unreferenced blocks tracked for deletion
  reaperPage: 500, // names scanned per batch
  closingMsMax: 2_000, // a bucket deletion that takes longer counts as interrupted

  // Cluster: consensus.
  proposalMsMax: 10_000,
  proposalPauseMs: 10, // the initial backoff after a proposal is preempted
  proposalPauseMsMax: 200,
  slowProposalMs: 1_000, // caps the proposal duration that scales the backoff
  promiseMs: 30_000, // how long a promise blocks records with lower ballots
  promiseStepMs: 250, // how far ahead of a ballot the promise ceiling is set
  changesRememberedMax: 32, // change ids per record, for detecting retries
  unsharedMax: 5_000, // recent changes examined for those not yet on a write quorum
  listAttemptsMax: 5,
  renewalConcurrency: 16,

  // Peers: messages between nodes.
  peerJsonBytesMax: 32 * MiB,
  peerBodyBytesMax: 5 * MiB,
  peerHelloBytesMax: 4 * KiB,
  peerHeadCharsMax: 2048,
  peerFaultCharsMax: 1024, // the error message in a response to a peer
  peerReadWholeBytesMax: 64 * KiB, // a message up to this size needs no memory reservation
  peerReceiveMemoryBytesMax: 256 * MiB,
  peerReceivesWaitingMax: 1024,
  peerReceiveGraceMs: 15_000, // the base timeout, extended according to the message size
  peerReceiveBytesPerSecondMin: 256 * KiB,
  peerSessionMsMax: 3_600_000,
  peerSessionsMax: 1024,
  peerReplayWindow: 8192, // sequence numbers tracked per session
  peerHelloMsMax: 5_000,
  peerCallsInFlightMax: 256,
  peerCallsWaitingMax: 4096,
  peerIdleConnectionsMax: 64,
  peerIdleConnectionMs: 10_000,

  // Peers: links, which multiplex short calls over one connection.
  linkCallBytesMax: 64 * KiB,
  linkPieceBytesMax: 256 * KiB,
  linkOpenMsMax: 5_000,
  linkRetryMs: 5_000,
  linkTicketMsMax: 10_000,
  linkTicketsMax: 1024,
  linkIdleMs: 10_000,
  linkReceiveTimeoutMs: 60_000, // a link that receives nothing for this long is closed

  // Peers: discovery beacons on the local network.
  beaconBytesMax: 512,
  beaconPort: 9099,
  beaconIntervalMs: 10_000,
  beaconAnswerMs: 250, // the minimum interval between beacons sent as replies
  beaconRepeatMs: 5_000, // repeated beacons of one sender are ignored for this long
  beaconSendersMax: 1024,
  beaconInterfacesMax: 64,

  // The client for other S3 servers.
  remoteIdleMs: 60_000, // a connection without any traffic for this long has failed
  remoteResponseBytesMax: 16 * MiB, // an XML response; 1,000 percent-encoded keys take up to 4 MiB
  remoteMessageCharsMax: 300, // the part of a server's error message that is reported
  remoteFeaturesMs: 60_000, // how long a target's probed features are cached
  remoteOptimisticBytesMax: 64 * KiB, // up to this size, a wasted PUT costs no more than a HEAD
  remoteBufferedBytesMax: 1 * MiB, // larger objects are read twice instead of held in memory
  remoteStreamConcurrency: 4, // such larger objects per target
  remotePartBytes: 16 * MiB,
  remotePutBytesMax: 5_000_000_000, // the largest single PUT that other servers accept
  remoteSliceBytes: 16 * KiB, // the unit in which a bandwidth limit is applied
  remotePartAttemptsMax: 3,
  remoteReadAttemptsMax: 5, // attempts of an import to read from a server that fails temporarily
  remoteRetryMs: 500, // the step of the linear backoff between those attempts
  remoteConflictAttemptsMax: 4, // attempts to copy a key that changes concurrently
  remoteCompareConcurrency: 16,

  // Scrub and repair.
  scrubPollMs: 1_000, // how soon a requested pass or a repair starts
  scrubSliceMs: 2, // the work between two rests, which bounds the delay that a request sees
  scrubBusyShare: 0.04, // the scrub's share of the time while requests are arriving
  scrubRestMsMax: 2_000, // the longest rest, so that a saturated server still makes progress
  scrubRetryMs: 60_000, // the wait before a failed pass resumes
  damageRetryMs: 5_000, // the first wait after a failed repair, which then doubles
  damageRetryMsMax: 6 * 3_600_000, // each attempt may read the whole object twice
  damagedObjectsMax: 100_000, // tracked objects, each with a marker file and an entry per thread
  damagedObjectsShownMax: 100, // entries in the status document
  damagedObjectsNamedMax: 10, // entries among the problems that `zs3 status` prints

  // Import, check, backup and status.
  importConcurrency: 16,
  checkProblemsMax: 10_000, // problems retained in the state file and the report
  /** Unserved files that `status` and `doctor` name. `check` names all of them. */
  skippedEntriesNamedMax: 20,
  /** Files that one status request opens to find unreadable ones, at about 20 µs each. */
  statusWalkEntriesMax: 1_000,
  /** Files that `doctor` opens to find unreadable ones, which takes about two seconds. */
  doctorWalkEntriesMax: 100_000,
  checkSaveIntervalMs: 5_000,
  backupConcurrency: 8,
  backupRoundsMax: 50,
  unsoundBlocksNamedMax: 10_000,

  // Events.
  notificationsMax: 100, // notification rules per bucket
  eventsPollMs: 500, // the polling interval of the event queues
  eventBatchMax: 100, // events read from a queue per batch
  eventRequestConcurrency: 8,
  eventRequestMs: 10_000,
  eventsRetryMs: 1_000,
  eventsRetryMsMax: 60_000,
  eventsWaitingMax: 100_000, // per queue; the oldest events are dropped beyond this
  readEventsInFlightMax: 100, // ObjectAccessed events in flight; more are dropped
  readNotificationsMs: 30_000, // the interval for reloading notification rules
  eventsOfKeyMax: 100, // undelivered events retained in one key's record

  listenersMax: 200,
  listenKeepAliveMs: 5_000, // the keep-alive interval of an event stream
  listenMsMax: 3_600_000,
  listenBacklogBytesMax: 1 * MiB,
  listenCallMs: 5_000,
  listenRetryMs: 1_000,
  listenExpiryMs: 15_000, // a peer's subscription expires if it is not polled
  listenBatchMax: 1_000, // events returned to a peer per poll
  listenEventsMax: 10_000, // events buffered per peer subscription

  // Replication.
  replicationTargetsMax: 8, // per bucket; each target adds a queue entry to every write
  replicationRulesMax: 100, // per bucket
  replicationBytesPerSecondMin: 1 * KiB,
  replicationCachedMax: 1000, // the entries in each cache of settings, credentials and progress
  replicationIntervalMs: 5_000, // the interval for noticing takeovers and full queues
  /**
   * A cluster without targets looks for new ones one interval later for each this many buckets,
   * because listing them takes a cluster of peers about 40 ms of CPU time per node.
   */
  replicationPolledBuckets: 1000,
  replicationPollMs: 250, // the polling interval of an idle queue, which bounds the usual lag
  replicationSweepMsMin: 100, // collects changes into bursts, which share commits on both sides
  replicationSaveMs: 1_000, // the interval at which progress is stored and read again
  replicationBatchMax: 500, // entries read from a queue per batch
  replicationConcurrency: 32, // objects copied at the same time
  // The number of small objects that count as one object for that limit. Each copy waits for a
  // commit on the target, so 32 at a time cannot keep up with a high write rate.
  replicationSmallPerSlot: 4,
  /** Large objects that may wait for their turn without delaying small ones. They use no memory. */
  replicationLargeWaitingMax: 256,
  replicationLargeBytesMin: 1 * MiB,
  /** The entries in a queue, beyond which only deletions are added. Peers index them in memory. */
  replicationQueueMax: 100_000,
  replicationQueueStretch: 5, // the multiple of that length beyond which entries are dropped
  replicationFailuresMax: 100, // failed objects that are named and retried individually
  replicationReasonCharsMax: 300,
  replicationRetryMs: 250, // the first delay of each exponential backoff
  replicationProbeMsMax: 10_000, // the longest delay between probes of a target that is down
  replicationObjectRetryMsMax: 900_000,
  replicationCompareRetryMsMax: 86_400_000,
  /** The interval of routine comparisons. Each costs one request per object on the target. */
  replicationCompareIntervalMs: 30 * 86_400_000,
  replicationSettleMs: 3_000, // the time for writes in a cluster to see a changed rule
  replicationScanMsMin: 60_000, // the shortest interval between searches for changed files
  replicationScanShare: 100, // that interval as a multiple of a search's duration
  replicationRescanShare: 10, // the corresponding multiple after a changed file was found
  replicationLagMsMax: 300_000, // the lag beyond which `zs3 status` reports a problem

  // Quotas.
  quotaFilledAfterEviction: 0.9, // eviction frees space down to this fraction
  quotaCountShare: 20, // the minimum interval between counts, as a multiple of their duration
  quotaIdleShare: 200, // the corresponding multiple for background counts
  quotaCountWaitMs: 500, // the longest that a write waits for the next count to be due
  quotaIntervalMs: 60_000, // the interval of the quota job
  readTimeSlots: 512 * KiB, // slots in a bucket's table of last read times

  // The record store of a cluster node.
  pieceRecordsMax: 512, // a piece with more records is split in half
  recordCacheBytesMax: 32 * MiB, // the record cache
  cachedRecordBytesMax: 64 * KiB, // the largest record that is cached
  feedStep: 1_000_000, // sequence numbers of the change feed reserved at a time

  // Process.
  turnMsMax: 10, // how long a loop runs before it yields to the event loop
  healthMs: 1_000, // how long a health check result is cached
  requestsMax: 2048, // requests in flight
  drainMsMax: 10_000, // how long shutdown waits for requests in flight
  reloadedIdsLoggedMax: 20, // access keys named in the log line of a reload
  logBacklogBytesMax: 1 * MiB,
  recentLinesMax: 200, // log lines retained for the console, and as many of its own requests
  historyMs: 3_600_000, // the period of the console's charts
  historyIntervalMs: 10_000, // the resolution of those charts; 361 samples take about 100 KB
  logPauseMs: 20, // the delay for batching log writes

  // A configuration, policy, secret or PEM file. A bundle of all public CAs has about 250 KiB.
  textFileBytesMax: 4 * MiB,
  // Each thread costs about 25 MB at rest, and all writes pass through the main thread, so more
  // threads are started only when --threads asks for them.
  defaultThreadsMax: 8,
  // The memory limit per default thread, which leaves most of it to request bodies and caches.
  memoryBytesPerThread: 128 * MiB,
  // The memory budget with the default --max-body-memory. The sizes of the caches apply to it.
  usualBudgetBytes: 1 * GiB,
  budgetScaleMin: 1 / 8,
  budgetScaleMax: 8,
  // Up to this budget, bodies get smaller buffers and no MD5 worker, which saves 25 MB.
  tightBudgetBytes: 256 * MiB,
  // The resident memory above which heaps are trimmed is the sum of these three. By default it is
  // 184 MiB for two threads, which leaves room for the growth between two checks.
  targetBaseBytes: 52 * MiB,
  targetThreadBytes: 50 * MiB,
  targetBudgetShare: 1 / 32,
  // The lowest target for the usual budget. One thread that serves small requests needs about this
  // much, and trimming it further would cost a tenth of its CPU time.
  usualTargetBytesMin: 158 * MiB,
  trimIntervalMs: 100,
  trimGrowthBytesMin: 10 * MiB, // a heap that has grown less is not worth a pause
  trimLiveBytesMax: 128 * MiB,
  trimShare: 5, // the minimum interval between trims, as a multiple of their duration

  // The distributed hash table. k and α are the values from the Kademlia paper.
  dhtBucketContactsMax: 20, // k
  dhtLookupConcurrency: 3, // α
  dhtReplacementsMax: 20, // the replacement cache of each bucket
  dhtCallMs: 2_000,
  dhtSlowMs: 300, // a lookup stops waiting for a call that takes longer
  dhtFreshMs: 15 * 60_000, // a contact seen this recently is not pinged
  dhtFailingMs: 60_000, // how long a contact must fail before it is dropped
  dhtIdleMs: 3_600_000, // a bucket unused for this long is refreshed
  dhtLookupMessagesMax: 200,
  dhtAddressesTriedMax: 3,
  dhtAddressCharsMax: 262,
  dhtAnswerContactsMax: 64,
  dhtProviderMs: 24 * 3_600_000, // the lifetime of a provider record
  dhtProvidersPerKeyMax: 20,
  dhtProviderRecordsMax: 250_000,
  dhtProvidersFoundMax: 64,
  dhtAnnouncedKeysMax: 1000, // keys per announcement message
  dhtAnnounceDelayMs: 100,
  dhtAnnounceBatchMax: 10_000,
  dhtAnnouncementsMax: 100_000, // queued announcements
  dhtUpkeepConcurrency: 8,

  // The testing API of `--testing`.
  testingInputBytesMax: 16 * 1024, // the JSON body of a call
  testingRulesMax: 1000, // active fault rules, which every request is compared with
  testingRequestsMax: 100_000, // recorded requests; the oldest are dropped
  testingDelayMsMax: 3_600_000, // an injected delay
  testingThrottleStepMs: 20, // the interval between the slices of a throttled body
  testingClockOffsetMsMax: 1000 * 365 * 86_400_000, // keeps years at four digits
  testingResetConcurrency: 64, // concurrent deletions, which share their commits
  testingResetAttemptsMax: 10, // attempts to delete a bucket that clients are still writing to
} as const;
