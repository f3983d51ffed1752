# shellcheck shell=bash
# Prepares the machine of transcripts.ts, and defines the commands for a page's hidden steps.

ip link set lo up
mount -t tmpfs -o size=64G,mode=755 disk /srv
mount -t tmpfs disk /mnt
for disk in /mnt/disk{1,2,3}; do
  mkdir "$disk" && mount -t tmpfs -o size=2T,mode=755 disk "$disk"
done
cd /srv || exit

# Repeats a command until it succeeds.
retry() {
  local deadline=$((SECONDS + 90))
  until "$@"; do
    ((SECONDS < deadline)) || return
    sleep 0.2
  done
}

# Starts zs3 with these arguments, and waits until it is ready.
serve() {
  local log
  log=$(mktemp -p "$HOME")
  zs3 "$@" >"$log" 2>&1 &
  server=$!
  retry grep -q '^zs3 ready' "$log" || ! cat "$log"
}

# Stops the latest server.
stop() { kill "$server" && wait "$server"; }

# Succeeds if a line of `zs3 status` matches the pattern.
shows() { zs3 status | grep -E "$1"; }

# Applies the settings of clients.md.
clients() {
  export AWS_ENDPOINT_URL=http://127.0.0.1:9000 AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1
  export AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin
  export MC_HOST_z=http://minioadmin:minioadmin@127.0.0.1:9000
}

# Creates a file of 2.4 MB.
photo() { mkdir -p "$(dirname "$1")" && head -c 2400000 /dev/zero >"$1"; }

# Uploads photos/2026/beach.jpg to the server at this URL.
upload() {
  photo beach.jpg
  curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "${2:-minioadmin:minioadmin}" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -T beach.jpg "$1/photos/2026/"
}

# Starts the server that most examples assume.
example() { clients && serve --buckets=photos && upload "$AWS_ENDPOINT_URL"; }

# Runs a command that starts a server, with the last release as zs3. Then stops that server.
released() {
  mkdir ~/released
  cat >~/released/zs3 <<'END'
#!/bin/sh
HOME="$DENO_HOME" exec "$DENO" run -A --unstable-net "$RELEASE" "$@"
END
  chmod +x ~/released/zs3
  PATH=~/released:$PATH "$@" && stop
}

# Adds a copy of the whole server with these options, and waits for it.
copy() { zs3 replication add --all "$@" && zs3 replication wait --timeout=2m; }

# Serves this bucket at https://s3.example.com, which is another zs3 on the loopback interface.
provider() {
  echo '127.0.0.1 localhost s3.example.com' >~/hosts
  mount --bind ~/hosts /etc/hosts
  local request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
  "${request[@]}" -subj /CN=authority -keyout ~/ca.key -out ~/ca.pem
  "${request[@]}" -subj /CN=provider -keyout ~/key.pem -out ~/cert.pem -CA ~/ca.pem -CAkey ~/ca.key \
    -addext subjectAltName=DNS:s3.example.com -addext basicConstraints=CA:FALSE
  export SSL_CERT_FILE=~/ca.pem CURL_CA_BUNDLE=~/ca.pem
  export ZS3_REMOTE_ACCESS_KEY=TARGET_ACCESS_KEY ZS3_REMOTE_SECRET_KEY=TARGET_SECRET_KEY
  ZS3_ACCESS_KEY=TARGET_ACCESS_KEY ZS3_SECRET_KEY=TARGET_SECRET_KEY serve --buckets="$1" \
    --host=127.0.0.1 --port=443 --console-port=444 --data-dir=/mnt/disk3/provider \
    --tls-cert="$HOME/cert.pem" --tls-key="$HOME/key.pem"
}

# Starts nodes at 10.0.0.1 to 10.0.0.3 with these flags, and waits until all are active.
cluster() {
  export ZS3_ACCESS_KEY=admin ZS3_SECRET_KEY=a-long-secret ZS3_HOST=10.0.0.1
  for n in 1 2 3; do
    ip address add "10.0.0.$n" dev lo
    zs3 --distributed --host="10.0.0.$n" --advertise="10.0.0.$n:9000" \
      --data-dir="/mnt/disk$n/data" "$@" &
  done
  retry curl -fs http://10.0.0.1:9000/_zs3/health && retry all_active || ! zs3 status
}

all_active() { sleep 1 && [ "$(shows 'active +0 copies|any 1 node|nothing needs' | wc -l)" = 5 ]; }

# Runs the interpreter that has the package cryptography, which may not be the first on the PATH.
python3() { command "$PYTHON" "$@"; }

# Starts PostgreSQL, and exports its URL.
database() {
  local as=(setpriv --reuid=nobody --clear-groups)
  install -d -o nobody /mnt/database
  "${as[@]}" "$POSTGRES/initdb" --no-sync --username=zs3 --auth=trust /mnt/database &&
    "${as[@]}" "$POSTGRES/pg_ctl" start -D /mnt/database \
      -o '-k /mnt/database -c dynamic_shared_memory_type=mmap' &&
    export ZS3_INDEX=postgres://zs3@127.0.0.1/postgres
}
