#!/bin/sh
# An init script for MinIO, which mc_admin.test.ts runs against MinIO and against zs3. The aliases
# are `root`, the users `ann` and `bob`, and the service accounts `app` and `job`.

# Runs mc, and prints the command, its JSON output and its exit status.
run() {
  echo "\$ $*"
  mc --json "$@" 2>&1
  echo "exit $?"
}

# Prints only whether a command succeeds, because S3's messages differ between servers.
try() {
  if mc "$@" >/dev/null 2>&1; then echo "allowed: $*"; else echo "refused: $*"; fi
}

echo hello >file
cat >team.json <<'END'
{ "Version": "2012-10-17", "Statement": [
  { "Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"] },
  { "Effect": "Deny", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::secret/*"] }
] }
END
cat >reader.json <<'END'
{ "Version": "2012-10-17", "Statement": [{
  "Effect": "Allow", "Action": ["s3:GetObject", "s3:ListBucket"], "Resource": ["arn:aws:s3:::data/*"]
}] }
END

try mb --with-versioning root/data
try mb root/secret
try cp file root/data/file

run admin user add root ann ann-secret-1
run admin user add root bob bob-secret-1
run admin policy create root team team.json
run admin policy info root team
run admin policy list root
run admin policy attach root team --user ann
run admin policy attach root team --user ann
run admin policy remove root team
run admin group add root staff bob
run admin policy attach root readonly --group staff
run admin group info root staff
run admin group list root
run admin user info root bob
run admin user list root
run admin policy entities root
run admin user info root nobody
run admin policy info root nothing
run admin group info root none

try cp file ann/data/ann
try ls ann/secret
try cat bob/data/file
try cp file bob/data/bob
try admin user list ann

run admin user svcacct add root ann --access-key app --secret-key app-secret-1 --policy reader.json
run admin accesskey create root --access-key job --secret-key job-secret-1 --name nightly
run admin user svcacct info root app
run admin user svcacct list ann ann
run admin accesskey list root ann --svcacc-only
run admin user svcacct info root none
try ls app/data
try cp file app/data/app
try cp file job/secret/job
run admin user svcacct disable root job
try ls job/secret

run admin group disable root staff
try cat bob/data/file
run admin group remove root staff
run admin user disable root ann
try ls ann/data
try ls app/data
run admin user enable root ann
try ls app/data
run admin policy detach root team --user ann
try ls app/data
run admin user remove root ann
run admin user svcacct info root app
run admin accesskey remove root job
run admin group remove root staff bob
run admin group remove root staff
run admin policy remove root team
run admin user list root

# Identity providers use such names.
for name in staff/external "oidc:Domain Users"; do
  run admin policy create root "$name" team.json
  run admin group add root "$name" bob
  run admin policy attach root "$name" --group "$name"
  run admin group info root "$name"
  run admin policy entities root --policy "$name"
  try ls bob/data
  try ls bob/secret
  run admin user add root "$name" other-secret-1
  run admin user info root "$name"
done
run admin policy attach root readwrite --user bob
run admin group disable root staff/external
try ls bob/data
