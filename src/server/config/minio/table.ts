/**
 * Classifies every flag of `minio server` and every variable of MinIO and of Bitnami's image. The
 * manual's page minio_settings.md is generated from this table.
 */

export interface Row {
  /**
   * The flags, and the variables without their prefix `MINIO_`, separated by spaces. A flag that
   * takes a value ends in `=`. A trailing `*` matches any suffix.
   */
  readonly names: string;
  /**
   * "honored" settings take effect. "harmless" ones are ignored with a warning, because no data or
   * access depends on them. "refused" ones prevent the server from starting.
   */
  readonly treatment: "honored" | "harmless" | "refused";
  /** The effect or the reason, for the manual and for the error message. */
  readonly note: string;
  /** The values of a refused setting that ask for nothing, and are therefore harmless. */
  readonly harmlessValues?: readonly string[];
}

/** The spellings of MinIO and Bitnami for a switch that is off. */
export const OFF: readonly string[] = ["off", "false", "f", "0", "no", "disabled"];
export const ON: readonly string[] = ["on", "true", "t", "1", "yes", "enabled"];

/** The first matching row applies, so each family's `*` follows its known members. */
export const MINIO_SETTINGS: readonly Row[] = [
  honored("--address= ADDRESS API_PORT_NUMBER PORT_NUMBER", "Sets `--host` and `--port`."),
  honored(
    "--console-address= CONSOLE_ADDRESS CONSOLE_PORT_NUMBER",
    "Sets the address and the port of the console.",
  ),
  honored("VOLUMES ARGS ENDPOINTS DATA_DIR", "Sets `--data-dir`, to one local directory."),
  honored(
    "--certs-dir= -S= --config-dir= -C=",
    "Enables HTTPS if the directory (`certs` inside `--config-dir`) has `public.crt` and `private.key`. The default is `~/.minio/certs`.",
  ),
  honored("SCHEME", "With `https`, requires `public.crt` and `private.key` in `/certs`."),
  honored("--quiet", "Prints only warnings, errors and the ready line."),
  honored("--json", "Prints the log and the startup messages as JSON."),
  honored("--anonymous", "Logs no requests, and only the type of each error."),
  honored("--help -h", "Prints the supported flags."),
  honored("--idle-timeout= IDLE_TIMEOUT", "Sets `--idle-timeout`."),
  honored("--read-header-timeout= READ_HEADER_TIMEOUT", "Sets `--header-timeout`."),
  honored("CONFIG_ENV_FILE", "Names a file of `NAME=VALUE` lines that override the environment."),
  honored(
    "ROOT_USER ROOT_PASSWORD ACCESS_KEY SECRET_KEY ROOT_USER_FILE ROOT_PASSWORD_FILE ACCESS_KEY_FILE SECRET_KEY_FILE",
    "Sets the credentials of the administrator.",
  ),
  honored("KMS_SECRET_KEY KMS_SECRET_KEY_FILE", "Sets `--encryption-keys`."),
  honored("KMS_AUTO_ENCRYPTION", "Sets `--auto-encryption`."),
  honored("API_CORS_ALLOW_ORIGIN", "Sets `--cors-origins`."),
  honored("API_REQUESTS_MAX", "Sets `--max-requests`."),
  honored("API_STALE_UPLOADS_EXPIRY", "Sets `--upload-max-age`."),
  honored("BROWSER", "With `off`, disables the console, even if it has an address."),
  honored("BROWSER_REDIRECT_URL", "Sets `--console-url`, which may have a path."),
  honored("SERVER_URL", "Sets `--server-url`."),
  honored("DOMAIN", "Sets `--domain`."),
  honored("SITE_REGION REGION REGION_NAME", "Sets `--region`."),
  honored("PROMETHEUS_AUTH_TYPE", "With `public`, sets `--metrics=public`."),
  honored(
    "NOTIFY_WEBHOOK_ENABLE* NOTIFY_WEBHOOK_ENDPOINT* NOTIFY_WEBHOOK_AUTH_TOKEN*",
    "Defines a webhook for bucket notifications.",
  ),
  honored("IDENTITY_OPENID_CONFIG_URL", "Sets `--openid-url`."),
  honored("IDENTITY_OPENID_CLIENT_ID", "Sets `--openid-client-id`."),
  honored(
    "IDENTITY_OPENID_CLIENT_SECRET IDENTITY_OPENID_CLIENT_SECRET_FILE",
    "Sets `--openid-client-secret`.",
  ),
  honored("IDENTITY_OPENID_DISPLAY_NAME", "Sets `--openid-name`."),
  honored("IDENTITY_OPENID_CLAIM_NAME", "Sets `--openid-claim`."),
  honored("IDENTITY_OPENID_ROLE_POLICY", "Sets `--openid-policies`."),
  honored("IDENTITY_OPENID_CLAIM_USERINFO", "Sets `--openid-userinfo`."),
  honored("IDENTITY_OPENID_REDIRECT_URI", "Sets `--openid-redirect-uri`."),
  honored(
    "IDENTITY_OPENID_SCOPES",
    "Sets `--openid-scopes`. The default is every scope that the provider advertises.",
  ),
  honored("IDENTITY_OPENID_ENABLE", "With `off`, disables the other variables of its family."),
  honored(
    "DEFAULT_BUCKETS",
    "Creates missing buckets, from a list of `NAME[:none|download|upload|public]`.",
  ),

  harmless(
    "--listeners= --shutdown-timeout= --conn-user-timeout= --dns-cache-ttl= --max-idle-conns-per-host= --memlimit= --send-buf-size= --recv-buf-size= --compat --no-compat " +
      "LISTENERS SHUTDOWN_TIMEOUT CONN_USER_TIMEOUT DNS_CACHE_TTL MAX_IDLE_CONNS_PER_HOST MEMLIMIT SEND_BUF_SIZE RECV_BUF_SIZE " +
      "API_CLUSTER_DEADLINE API_DELETE_CLEANUP_INTERVAL API_DISABLE_ODIRECT API_ODIRECT API_GZIP_OBJECTS API_LIST_QUORUM API_OBJECT_MAX_VERSIONS API_REMOTE_TRANSPORT_DEADLINE API_REPLICATION_* API_REQUESTS_DEADLINE API_SELECT_PARQUET API_STALE_UPLOADS_CLEANUP_INTERVAL API_TRANSITION_WORKERS " +
      "BATCH_* CRAWLER_* DELETE_CLEANUP_INTERVAL DRIVE_MAX_TIMEOUT HEAL_* ILM_* SCANNER_* SYNC_BOOT NTP_SERVER",
    "Tunes MinIO's internals.",
  ),
  harmless(
    "CI_CD ERASURE_SET_DRIVE_COUNT ROOTDISK_THRESHOLD_SIZE ROOTDRIVE_THRESHOLD_SIZE STORAGE_CLASS_INLINE_BLOCK STORAGE_CLASS_OPTIMIZE STORAGE_CLASS_COMMENT COMPRESS*",
    "zs3 stores uncompressed objects in one directory.",
  ),
  harmless(
    "--log-dir= --log-size= --log-prefix= --log-compress LOG_* LOGGER_* SERVER_DEBUG DSYNC_TRACE CONSOLE_DEBUG_LOGLEVEL HTTP_TRACE",
    "zs3 writes its log to stderr.",
  ),
  harmless(
    "IDENTITY_OPENID_COMMENT IDENTITY_OPENID_REDIRECT_URI_DYNAMIC",
    "zs3 keeps no comment, and redirects to the browser's address unless the console has a URL.",
  ),
  harmless("FS_OSYNC", "By default, zs3 flushes every write before it acknowledges it."),
  harmless("API_SECURE_CIPHERS", "zs3 offers only the secure ciphers of TLS 1.2 and 1.3."),
  harmless(
    "API_SYNC_EVENTS NOTIFY_WEBHOOK_QUEUE_* NOTIFY_WEBHOOK_COMMENT*",
    "zs3 queues events durably with the change that causes them.",
  ),
  harmless(
    "BROWSER_CONTENT_SECURITY_POLICY BROWSER_REFERRER_POLICY --crossdomain-xml= CROSSDOMAIN_XML",
    "The console has fixed, strict policies, and zs3 serves no `crossdomain.xml`.",
  ),
  harmless(
    "BROWSER_LOGIN_ANIMATION BROWSER_REDIRECT BROWSER_HSTS_INCLUDE_SUB_DOMAINS BROWSER_HSTS_PRELOAD PROMETHEUS_* SITE_NAME SITE_COMMENT",
    "Changes only the presentation of MinIO's console and metrics.",
  ),
  harmless(
    "UPDATE* CALLHOME_* SUBNET_* RELEASE HOTFIX OPERATOR_VERSION PCF_TILE_VERSION VSPHERE_PLUGIN_VERSION",
    "zs3 does not update itself or contact a vendor.",
  ),
  harmless(
    "OPTS SKIP_CLIENT FORCE_NEW_KEYS STARTUP_TIMEOUT APACHE_* PUBLIC_IPS ENDPOINT",
    "Configures a service file, a start script or another program.",
  ),
  harmless(
    "USERNAME GROUPNAME UID GID",
    "The image drops root's privileges by itself. Choose the user with `--user` or `ZS3_RUN_AS`.",
  ),
  harmless("API_URL API_HOST* API_ENDPOINT", "Configures a client that shares the environment."),

  refused("--ftp= --sftp=", "zs3 has no FTP or SFTP server."),
  refused("--interface= INTERFACE", "zs3 cannot bind to a device. Give its address instead."),
  refused(
    "--config= CONFIG",
    "zs3 cannot read MinIO's YAML file. Its own `--config` takes a JSON file.",
  ),
  refused("CERT_PASSWD", "zs3 needs a private key without a password."),
  refused(
    "API_ROOT_ACCESS",
    "The administrator cannot be disabled. Give it a long random secret key.",
    ON,
  ),
  refused("WORM", "Use object lock to make objects immutable.", OFF),
  refused(
    "STS_DURATION BROWSER_SESSION_DURATION",
    "zs3 has no server-wide setting for the duration of sessions.",
  ),
  refused("BROWSER_HSTS_SECONDS", "The console sends no HSTS header. Add it in a proxy.", ["0"]),
  refused(
    "STORAGE_CLASS_STANDARD STORAGE_CLASS_RRS",
    "zs3 stores no parity. Use RAID, ZFS or a cluster for redundancy.",
    ["ec:0"],
  ),
  refused(
    "DISTRIBUTED_MODE_ENABLED DISTRIBUTED_NODES",
    "A zs3 cluster is started with `--distributed`.",
    OFF,
  ),
  refused("KMS_*", "zs3 uses no external key server. Give it a key in `MINIO_KMS_SECRET_KEY`."),
  refused("SSE_*", "Use `MINIO_KMS_SECRET_KEY` and `MINIO_KMS_AUTO_ENCRYPTION`."),
  refused(
    "IDENTITY_OPENID_*",
    "zs3 supports one OpenID provider, whose variables all have the same name suffix or none, and no claim prefix or vendor API.",
  ),
  refused("IDENTITY_*", "zs3 does not support this identity provider."),
  refused("POLICY_* IAM_*", "zs3 evaluates policies itself and calls no plugin."),
  refused("AUDIT_*", "zs3 sends no audit events. Collect its log, which has every request."),
  refused("NOTIFY_*", "zs3 delivers events only to webhooks, without client certificates."),
  refused("LAMBDA_*", "zs3 does not transform objects."),
  refused("ETCD_* DNS_WEBHOOK_*", "zs3 does not federate buckets or keep users in etcd."),
  refused(
    "API_* BROWSER_* ROOT_* STS_*",
    "zs3 does not know this variable, and others of its family restrict access.",
  ),
];

/** Returns the row of a variable, such as `MINIO_BROWSER`. */
export function findVariableRow(variable: string): Row | undefined {
  const name = variable.slice("MINIO_".length);
  const matches = (pattern: string) =>
    pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
  return MINIO_SETTINGS.find(({ names }) => names.split(" ").some(matches));
}

/** Looks up a flag by its name without hyphens. */
export function findMinioFlag(name: string): { row: Row; takesValue: boolean } | undefined {
  const flag = name.length === 1 ? `-${name}` : `--${name}`;
  for (const row of MINIO_SETTINGS) {
    const found = row.names.split(" ").find((each) => each === flag || each === `${flag}=`);
    if (found !== undefined) return { row, takesValue: found !== flag };
  }
  return undefined;
}

/** Returns the error message for a refused setting. It never contains the value. */
export function describeRefusal(setting: string, { note }: Row): string {
  return `${setting} is not supported. ${note.replaceAll("`", "")} To start without it, remove it`;
}

function honored(names: string, note: string): Row {
  return { names, treatment: "honored", note };
}

function harmless(names: string, note: string): Row {
  return { names, treatment: "harmless", note };
}

function refused(names: string, note: string, harmlessValues: readonly string[] = []): Row {
  return { names, treatment: "refused", note, harmlessValues };
}
