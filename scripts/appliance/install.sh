#!/bin/sh
# Installs or upgrades zs3 from a release or a local file. `sh install.sh --help` lists the options.
# Everything runs from the last line, so a truncated download of this script does nothing.
set -eu

# scripts/release/build.sh writes the release's URL into the published copy of this script.
base_url=''
prefix=/usr/local
root=''
systemd=false
from=''
deno=deno
user=''
mirror=''
restore=''
folders='' # One BUCKET=DIR per line.
newline='
'
# The flags of the executable (scripts/build/compile.ts), without a cache or a project's settings.
deno_flags='--no-config --no-code-cache --no-prompt --unstable-net -NRWES --allow-ffi'
deno_flags="$deno_flags \
--v8-flags=--max-semi-space-size=4,--no-allocation-site-pretenuring,--expose-gc"

usage() {
  cat <<'END'
Usage: sh install.sh [options]

Downloads the zs3 executable for this machine, verifies its checksum and installs it.

  --base-url=URL  Directory with the files of a release. Default: the release of this script.
  --from=FILE     Install this executable, or this bundle (zs3.js), and download nothing.
  --deno=FILE     The Deno that runs a bundle. Default: deno on the PATH.
  --prefix=DIR    Install the executable as DIR/bin/zs3. Default: /usr/local.
  --systemd       Also install, enable and start the service, with generated credentials.
  --root=DIR      Install below DIR instead of /, as for a disk image, and start nothing.

With --systemd:
  --user=NAME                     Run the service as this existing user.
  --folder=BUCKET=DIR[:readonly]  Serve an existing folder of that user. Can be repeated.
  --mirror=DIR                    Keep a mirror of all buckets in DIR.
  --restore=SOURCE                Restore a lost server from its mirror or off-site copy first.
                                  Export its ZS3_ACCESS_KEY and ZS3_SECRET_KEY, or the
                                  ZS3_RECOVERY_KEY of an encrypted copy.
END
}

fail() {
  echo "install.sh: $1" >&2
  exit "${2:-1}"
}

has() { command -v "$1" >/dev/null 2>&1; }

parse_options() {
  while [ $# -gt 0 ]; do
    case $1 in
      --help | -h) usage && exit ;;
      --systemd) systemd=true ;;
      *=*) set_option "${1%%=*}" "${1#*=}" ;;
      *) set_option "$1" "${2:-}" && shift ;;
    esac
    shift
  done
  [ -n "$base_url$from" ] ||
    fail "this copy does not belong to a release. Pass --base-url=URL or --from=FILE." 2
  [ -z "$user" ] || $systemd || fail "--user needs --systemd." 2
  [ -z "$folders$mirror" ] || [ -n "$user" ] || fail "--folder and --mirror need --user." 2
  [ -z "$user" ] || [ -z "$root" ] || fail "--user cannot be combined with --root." 2
  [ -z "$restore" ] || $systemd || fail "--restore needs --systemd." 2
  [ -z "$restore" ] || [ -z "$root" ] || fail "--restore cannot be combined with --root." 2
  if $systemd && [ "$prefix" != /usr/local ]; then
    fail "the systemd unit runs /usr/local/bin/zs3. Omit --prefix or --systemd." 2
  fi
}

set_option() {
  case $1 in
    --base-url) base_url=${2%/} ;;
    --prefix) prefix=${2%/} ;;
    --root) root=$2 ;;
    --from) from=$2 ;;
    --deno) deno=$2 ;;
    --user) user=$2 ;;
    --folder) folders="$folders$2$newline" ;;
    --mirror) mirror=${2%/} ;;
    --restore) restore=$2 ;;
    *) fail "unknown option $1. See --help." 2 ;;
  esac
  # An empty --root, such as an unset variable, must not select the real root.
  case $2 in '' | --*) fail "$1 needs a value." 2 ;; esac
  # These values are written between double quotes, for the shell or for systemd.
  case $1 in --prefix | --user | --folder | --mirror)
    case $2 in *[\"\\\$\`]* | *"$newline"*)
      fail "$1 cannot contain a line break or one of \" \\ \$ \`." 2 ;;
    esac ;;
  esac
}

# Prints the name of the release's executable for this machine.
executable_name() {
  platform="$(uname -s) $(uname -m)"
  case $platform in
    'Linux x86_64') echo zs3-x86_64-linux ;;
    'Linux aarch64' | 'Linux arm64') echo zs3-aarch64-linux ;;
    'Darwin x86_64') echo zs3-x86_64-macos ;;
    'Darwin arm64') echo zs3-aarch64-macos ;;
    *) fail "$platform is not supported. This script needs Linux or macOS on x86-64 or ARM64." ;;
  esac
}

download() {
  if has curl; then
    curl --fail --silent --show-error --location --retry 3 --connect-timeout 30 \
      --speed-limit 1 --speed-time 60 --output "$work/$1" --url "$base_url/$1"
  elif has wget; then
    # Uses the default timeout, because -T crashes some builds of BusyBox.
    wget -q -O "$work/$1" "$base_url/$1"
  else
    fail "neither curl nor wget is installed."
  fi || fail "cannot download $1. Check the network and --base-url."
}

download_verified() {
  expected=$(awk -v name="$1" '$2 == name { print $1 }' "$work/SHA256SUMS")
  [ -n "$expected" ] || fail "SHA256SUMS does not list $1. Nothing was installed."
  download "$1"
  if has sha256sum; then
    actual=$(sha256sum <"$work/$1")
  elif has shasum; then
    actual=$(shasum -a 256 <"$work/$1")
  else
    fail "neither sha256sum nor shasum is installed."
  fi
  [ "${actual%% *}" = "$expected" ] ||
    fail "the checksum of $1 does not match SHA256SUMS. Nothing was installed."
}

# Sets $program, and puts the unit into $work.
fetch_files() {
  if [ -z "$from" ]; then
    name=$(executable_name)
    program="$work/$name"
    download SHA256SUMS
    download_verified "$name"
    if $systemd; then download_verified zs3.service; fi
    return
  fi
  program=$from
  [ -f "$program" ] || fail "--from must name a file, and $from is none." 2
  if $systemd; then
    cp "$(dirname "$0")/zs3.service" "$work" || fail "zs3.service must be next to this script."
  fi
}

# Tries the new program in its final directory, because /tmp may be mounted noexec. The rename is
# atomic, and a running server keeps its old file.
install_program() {
  bin="$root$prefix/bin"
  [ ! -d "$bin/zs3" ] || fail "$bin/zs3 is a directory. Remove it, or pass --prefix=DIR."
  { mkdir -p "$bin" && staged=$(mktemp -d "$bin/.zs3.XXXXXX"); } ||
    fail "cannot write to $bin. Run this script as root, or pass --prefix=DIR."
  case $program in
    *.js) stage_bundle ;;
    *)
      cp "$program" "$staged/zs3"
      chmod 755 "$staged/zs3"
      read_version "$staged/zs3" || fail "${program##*/} does not run here; on Linux it needs \
glibc 2.27 or later. Install the bundle zs3.js with --from."
      ;;
  esac
  mv -f "$staged/zs3" "$bin/zs3"
  echo "Installed $version as $bin/zs3."
}

read_version() {
  version=$("$@" --version </dev/null) && [ "${version%% *}" = zs3 ]
}

# Installs the bundle and stages its launcher. Deno is copied, because the original is often in a
# home directory, which the service cannot read. A distribution's Deno is linked to get its updates.
stage_bundle() {
  export DENO_NO_UPDATE_CHECK=1
  runtime=$("$deno" eval --no-config 'console.log(Deno.execPath())' </dev/null) ||
    fail "a bundle needs Deno 2.9.10. Name it with --deno=FILE."
  case $runtime in
    /usr/bin/*) ln -s "$runtime" "$staged/deno" ;;
    *) cp "$runtime" "$staged/deno" && chmod 755 "$staged/deno" ;;
  esac
  cat "$program" >"$staged/zs3.js"
  # shellcheck disable=SC2086 # The variable holds several words.
  read_version "$staged/deno" run $deno_flags "$staged/zs3.js" ||
    fail "$program does not run with $runtime. Nothing was installed."
  case $prefix in '' | /*) lib="$prefix/lib/zs3" ;; *) lib="$PWD/$prefix/lib/zs3" ;; esac
  cat >"$staged/zs3" <<END
#!/bin/sh
export DENO_NO_UPDATE_CHECK=1
exec "$lib/deno" run $deno_flags "$lib/zs3.js" "\$@"
END
  chmod 755 "$staged/zs3"
  mkdir -p "$root$lib"
  mv -f "$staged/deno" "$staged/zs3.js" "$root$lib"
}

check_systemd() {
  has systemctl || fail "--systemd needs systemctl, which is not installed."
  if [ -n "$root" ]; then return; fi
  [ -d /run/systemd/system ] || fail "--systemd needs a machine that runs systemd."
  [ "$(id -u)" = 0 ] || fail "--systemd needs root privileges."
}

# An existing unit may have been edited, and may get its credentials elsewhere, so it is retained.
install_unit() {
  unit="$root/etc/systemd/system/zs3.service"
  if [ ! -e "$unit" ]; then
    create_credentials
    mkdir -p "${unit%/*}"
    cp "$work/zs3.service" "$unit"
  elif ! cmp -s "$work/zs3.service" "$unit"; then
    cp "$work/zs3.service" "$unit.new"
    echo "Kept $unit, which differs from this release's unit. Compare it with $unit.new."
  fi
}

# The unit listens on all addresses, so it must not start with the default credentials.
create_credentials() {
  if [ -e "$settings" ]; then return; fi
  secret=$(od -An -N20 -tx1 /dev/urandom | tr -d ' \n')
  [ ${#secret} = 40 ] || fail "cannot generate a secret key from /dev/urandom."
  mkdir -p "${settings%/*}"
  (umask 077 && printf 'ZS3_ACCESS_KEY=admin\nZS3_SECRET_KEY=%s\n' "$secret" >"$settings")
  echo "Wrote new credentials to $settings."
}

# Checks the user and the folders before anything changes. Sets $buckets and $targets, and writes
# the drop-in to $work. The folders of earlier runs are retained.
plan_folders() {
  id -u -- "$user" >/dev/null 2>&1 || fail "the user $user does not exist." 2
  if [ -e "$drop_in" ]; then sed '/^User=/d' "$drop_in"; fi >"$work/drop-in"
  # Other users' files and setgid folders must keep their groups, and the user's sessions their IPC.
  add_directives '[Service]' "User=$user" DynamicUser=no PrivateUsers=no RestrictSUIDSGID=no \
    RemoveIPC=no
  grep -q ^UMask= "$work/drop-in" || add_directives UMask=0022
  buckets=$(read_setting ZS3_BUCKETS)
  targets=$(read_setting ZS3_REPLICATE)
  printf %s "$folders" >"$work/folders"
  while IFS= read -r folder; do plan_folder "$folder"; done <"$work/folders"
  if [ -n "$mirror" ]; then plan_mirror; fi
}

plan_folder() {
  printf '%s\n' "$1" | LC_ALL=C grep -Eq '^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]=/' ||
    fail "--folder needs a bucket name and an absolute path, as in photos=/mnt/disk/Photos." 2
  bucket=${1%%=*} value=${1#*=}
  dir=${value%:readonly}
  option=${value#"$dir"}
  if [ -n "$option" ]; then access=-r; else access=-w; fi
  if is_given_by_restore "$dir"; then
    check_mounted "$(realpath "$dir")"
  else
    check_access "$dir" "$access"
  fi
  expose "$dir" "$access"
  entry="$bucket:dir=$(printf %s "$dir" | sed 's/%/%25/g; s/,/%2C/g; s/:/%3A/g; s/ $/%20/')$option"
  case ",$buckets," in
    *",$entry,"*) ;;
    *",$bucket"[:,]*) fail "the bucket $bucket already has other settings. Edit $settings." 2 ;;
    *) buckets="${buckets:+$buckets,}$entry" ;;
  esac
}

# A restore gives root's empty folders to the user.
is_given_by_restore() {
  [ -n "$restore" ] && [ -d "$1" ] && [ "$(stat -Lc %u "$1")" = 0 ] &&
    [ -z "$(find "$1/." -mindepth 1 -maxdepth 1 ! -name lost+found)" ]
}

plan_mirror() {
  case $mirror in [!/]* | *[,\;%]*) fail "--mirror needs an absolute path without , ; or %." 2 ;; esac
  if [ -e "$mirror" ]; then check_access "$mirror" -w; else check_access "${mirror%/*}/" -x; fi
  expose "$mirror" -w
  case ",$targets," in
    *",*=$mirror"[,\;]*) ;;
    *) targets="${targets:+$targets,}*=$mirror" ;;
  esac
}

# Fails unless the user has the access $2, which is an operator of `test`, to the directory $1.
check_access() {
  [ -d "$1" ] || fail "$1 is not a directory. Mount its disk, or create it." 2
  check_mounted "$(realpath "$1")"
  runuser -u "$user" -- test "$2" "$1/." </dev/null ||
    fail "$user lacks the permission ${2#-} for $1. Change its owner, or choose another --user." 2
}

# Fails if mounting a disk of /etc/fstab would hide the directory $1.
check_mounted() {
  at=$1
  while [ -n "$at" ] && ! mountpoint -q "$at"; do
    if findmnt --fstab --mountpoint "$at" >/dev/null 2>&1; then
      fail "the disk of $1 is not mounted. Mount $at, or remove it from /etc/fstab." 2
    fi
    at=${at%/*}
  done
}

# Opens the sandbox for the directory $1. On a data disk it opens the mount point, because a bind
# mount of the directory would stay attached to a disk that has been unplugged.
expose() {
  path=$(realpath "$1")
  case $path/ in
    /tmp/* | /var/tmp/*) fail "the service cannot see $1, because it has its own /tmp." 2 ;;
    /home/* | /root/* | /run/user/*) add_directives ProtectHome=read-only ;;
  esac
  if [ "$2" = -r ]; then return; fi
  if [ -e "$path" ]; then existing=$path; else existing=${path%/*}/; fi
  disk=$(df --output=target "$existing" | sed 1d)
  case $disk in '' | / | /home | /var) ;; *) path=$disk ;; esac
  add_directives "ReadWritePaths=\"-$(printf %s "$path" | sed 's/%/%%/g')\""
}

add_directives() {
  for line; do grep -qxF "$line" "$work/drop-in" || printf '%s\n' "$line" >>"$work/drop-in"; done
}

# Prints the last value of a variable in the settings file, without its quotes.
read_setting() {
  if [ ! -e "$settings" ]; then return; fi
  text=$(sed -n "s/^ *$1 *= *//p" "$settings" | sed -n "s/^\([\"']\)\(.*\)\1 *\$/\2/; \$p")
  case $text in \'* | *[\"\\]*) fail "cannot extend $1. Edit $settings yourself." 2 ;; esac
  printf %s "$text"
}

write_setting() {
  if [ "$2" = "$(read_setting "$1")" ]; then return; fi
  (umask 077 && mkdir -p "${settings%/*}" && touch "$settings")
  cp -p "$settings" "$settings.new"
  { awk "!/^ *$1 *=/" "$settings" && printf '%s="%s"\n' "$1" "$2"; } >"$settings.new"
  sync "$settings.new"
  mv "$settings.new" "$settings"
}

install_folders() {
  for file in "$drop_in" "$settings"; do
    if [ -e "$file" ]; then cp -p "$file" "$work/${file##*/}.old"; fi
  done
  if [ -n "$mirror" ] && [ ! -e "$mirror" ]; then install -d -m 700 -o "$user" "$mirror"; fi
  install -D -m 644 "$work/drop-in" "$drop_in"
  write_setting ZS3_BUCKETS "$buckets"
  write_setting ZS3_REPLICATE "$targets"
  echo "Configured the service for $user in $drop_in and $settings."
}

# A mirror that is older than this installation belongs to a lost server, which should be restored.
offer_restore() {
  [ -e "$mirror/.index/mirror.json" ] && [ ! -e /var/lib/zs3-service/started ] || return 0
  [ ! -e /var/lib/zs3/.index ] || return 0
  found="$mirror holds the copy of an earlier server, with its users, settings and metadata."
  if [ -t 0 ] && has_lost_credentials; then
    printf '%s Restore that server? [y/N] ' "$found"
    read -r answer || answer=''
    case $answer in [yY]*) restore=$mirror && return ;; esac
  fi
  fail "$found Nothing was installed. To restore that server, export its ZS3_ACCESS_KEY and \
ZS3_SECRET_KEY, and run this command again with --restore=$mirror. To start a new server instead, \
choose an empty directory for --mirror." 2
}

has_lost_credentials() { [ -n "${ZS3_ACCESS_KEY:-}" ] && [ -n "${ZS3_SECRET_KEY:-}" ]; }

# A cluster on PostgreSQL is restored while its nodes run.
uses_database() { [ -n "${ZS3_INDEX:-}" ]; }

check_restore() {
  if ! uses_database &&
    { [ -e /var/lib/zs3-service/started ] || systemctl --quiet is-active zs3.service; }; then
    fail "the service has already run here. Omit --restore, or stop the service and move \
$(realpath /var/lib/zs3) and $(realpath /var/lib/zs3-service) away." 2
  fi
  case $restore in *://*) recovery_key=${ZS3_RECOVERY_KEY:-} ;; *) recovery_key='' ;; esac
  if ! has_lost_credentials && [ -z "$recovery_key" ] && [ ! -e "$settings" ]; then
    fail "--restore needs the lost server's ZS3_ACCESS_KEY and ZS3_SECRET_KEY, or the \
ZS3_RECOVERY_KEY of an encrypted copy." 2
  fi
  secrets=${ZS3_ACCESS_KEY:-}${ZS3_SECRET_KEY:-}${ZS3_ENCRYPTION_KEYS:-}
  case $secrets${ZS3_INDEX:-}${ZS3_CLUSTER_SECRET:-} in *[\"\\]* | *"$newline"*)
    fail "a key contains a line break, \" or \\. Put it into $settings instead of exporting it." 2 ;;
  esac
}

save_lost_keys() {
  has_lost_credentials || create_credentials
  for variable in ZS3_ACCESS_KEY ZS3_SECRET_KEY ZS3_ENCRYPTION_KEYS \
    ZS3_DISTRIBUTED ZS3_INDEX ZS3_CLUSTER_SECRET; do
    value=$(printenv "$variable") || continue
    if [ -n "$value" ]; then write_setting "$variable" "$value"; fi
  done
}

# Runs before the service is enabled, so that a reboot cannot start a partly restored server.
restore_server() {
  if uses_database; then enable_service; fi
  data=$(realpath -m /var/lib/zs3)
  # The restore gives the files to the owner of this directory, or else to the user in the copy.
  if [ -n "$user" ]; then install -d -m 700 -o "$user" -g "$(id -g "$user")" "$data"; fi
  is_complete=true
  # A command that has credentials of its own would ignore the service's settings.
  env -u ZS3_ACCESS_KEY -u ZS3_SECRET_KEY -u ZS3_INDEX \
    "$bin/zs3" restore --all --yes --from="$restore" --data-dir=/var/lib/zs3 </dev/null ||
    is_complete=false
  # The variable would override a configuration file.
  if [ -z "$(read_setting ZS3_CONFIG)" ]; then adopt_master_keys; fi
  $is_complete ||
    fail "the restore is incomplete. Run this again to resume, or without --restore to start anyway."
}

# Unlike a single server, a node does not read the key file in its data directory.
adopt_master_keys() {
  [ -e "$data/.encryption-keys" ] && [ -n "$(read_setting ZS3_DISTRIBUTED)" ] || return 0
  [ -z "$(read_setting ZS3_ENCRYPTION_KEYS_FILE)" ] || return 0
  write_setting ZS3_ENCRYPTION_KEYS "$(paste -sd, "$data/.encryption-keys")"
}

# Reverts install_folders, because a folder that the server refuses would keep all buckets down.
fail_start() {
  [ -n "$user" ] || fail "the service did not start. See: journalctl -u zs3"
  for file in "$drop_in" "$settings"; do
    old="$work/${file##*/}.old"
    if [ -e "$old" ]; then
      cp -p "$old" "$file.new" && sync "$file.new" && mv "$file.new" "$file"
    else
      rm -f "$file"
    fi
  done
  systemctl daemon-reload
  systemctl reset-failed zs3.service
  if $was_active; then systemctl restart zs3.service; else systemctl stop zs3.service; fi
  fail "the service did not start. The previous settings were restored. See: journalctl -u zs3"
}

enable_service() {
  if [ -n "$root" ]; then
    systemctl --root="$root" --quiet enable zs3.service
  else
    systemctl daemon-reload
    systemctl --quiet enable zs3.service
    if systemctl --quiet is-active zs3.service; then was_active=true; else was_active=false; fi
    systemctl restart zs3.service || fail_start
    wait_for_service
  fi
}

# `zs3 status` prints a report only if the server answers.
wait_for_service() {
  for _ in $(seq 60); do
    report=$(env -i "$bin/zs3" status 2>/dev/null </dev/null) || true
    systemctl --quiet is-active zs3.service || fail_start
    if [ -n "$report" ]; then echo "Started the service. Check it with: sudo zs3 status" && return; fi
    sleep 1
  done
  echo "The service is running, but has not answered yet. See: journalctl -u zs3"
}

main() {
  parse_options "$@"
  settings="$root/etc/zs3/zs3.env"
  drop_in="$root/etc/systemd/system/zs3.service.d/folders.conf"
  if $systemd; then check_systemd; fi
  if [ -n "$mirror" ] && [ -z "$restore" ]; then offer_restore; fi
  if [ -n "$restore" ]; then check_restore; fi
  umask 022
  staged=''
  work=$(mktemp -d)
  trap 'rm -rf "$work" ${staged:+"$staged"}' EXIT
  trap 'exit 1' HUP INT TERM

  if [ -n "$user" ]; then plan_folders; fi
  fetch_files
  install_program
  if $systemd; then
    if [ -n "$restore" ]; then save_lost_keys; fi
    install_unit
    if [ -n "$user" ]; then install_folders; fi
    if [ -n "$restore" ]; then restore_server; fi
    enable_service
  fi
}

main "$@"
