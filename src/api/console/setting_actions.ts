/** The actions behind the console's settings screen, except those that clients need to work. */
export const SETTINGS = [
  ...["BucketPolicy", "BucketAcl", "BucketCORS", "BucketNotification", "BucketQuota"],
  ...["BucketWebsite", "BucketObjectLockConfiguration", "EncryptionConfiguration"],
  "LifecycleConfiguration",
].flatMap((noun) => [`Get${noun}`, `Put${noun}`]).concat("PutBucketVersioning", "DeleteBucket");
