#!/usr/bin/env bash
# Implements action.yml, which describes the INPUT_* variables. Starts zs3 in the background and
# appends its address and credentials to GITHUB_ENV. The runner ends the server with the job.
set -euo pipefail
fail() { echo "zs3 action: $1" >&2 && exit 1; }

readonly deno_version=2.9.10
# Includes the time in which Deno downloads the program's dependencies.
readonly start_timeout_seconds=180
root="$(cd "$(dirname "$0")/.." && pwd)"

# GITHUB_ENV has one variable per line.
for name in INPUT_ACCESS_KEY INPUT_SECRET_KEY INPUT_REGION; do
  [[ -n "${!name}" && "${!name}" != *[$'\r\n']* ]] ||
    fail "the inputs access-key, secret-key and region must each be one nonempty line."
done

dir="$(mktemp -d "$RUNNER_TEMP/zs3.XXXXXX")"
readonly log="$dir/zs3.log"

if [[ -n "$INPUT_PROGRAM" ]]; then
  command=("$INPUT_PROGRAM")
else
  # Runs Deno directly, so that the process ID is the server's and not that of npx.
  deno="$(cd "$dir" && npx --yes "deno@$deno_version" eval 'console.log(Deno.execPath())')"
  # See scripts/build/compile.ts.
  heap_flag=--v8-flags=--max-semi-space-size=4,--no-allocation-site-pretenuring,--expose-gc
  command=("$deno" run -A "$heap_flag" --config "$root/deno.json" "$root/main.ts")
fi
read -r -a flags <<<"${INPUT_FLAGS//$'\n'/ }"

# The settings are variables, so that the input `flags` can override them. The expansion of `flags`
# allows for Bash 3 on macOS, where an empty array counts as unset.
: >"$log"
ZS3_HOST=127.0.0.1 ZS3_PORT="$INPUT_PORT" ZS3_DATA_DIR="$dir/data" ZS3_BUCKETS="$INPUT_BUCKETS" \
  ZS3_ACCESS_KEY="$INPUT_ACCESS_KEY" ZS3_SECRET_KEY="$INPUT_SECRET_KEY" DENO_NO_UPDATE_CHECK=1 \
  nohup "${command[@]}" ${flags[@]+"${flags[@]}"} </dev/null >>"$log" 2>&1 &
readonly pid=$!

readonly deadline=$((SECONDS + start_timeout_seconds))
until url="$(sed -n 's/^zs3 ready //p' "$log")" && [[ -n "$url" ]]; do
  kill -0 "$pid" 2>/dev/null || fail "the server did not start:"$'\n'"$(<"$log")"
  if ((SECONDS > deadline)); then
    kill "$pid"
    fail "the server was not ready after $start_timeout_seconds seconds:"$'\n'"$(<"$log")"
  fi
  sleep 0.1
done

# A session token from an earlier step would not match the new credentials.
cat >>"$GITHUB_ENV" <<END
AWS_ENDPOINT_URL=$url
AWS_ENDPOINT_URL_S3=$url
AWS_ACCESS_KEY_ID=$INPUT_ACCESS_KEY
AWS_SECRET_ACCESS_KEY=$INPUT_SECRET_KEY
AWS_SESSION_TOKEN=
AWS_REGION=$INPUT_REGION
AWS_DEFAULT_REGION=$INPUT_REGION
END
printf 'url=%s\nlog=%s\npid=%s\n' "$url" "$log" "$pid" >>"$GITHUB_OUTPUT"
echo "zs3 ready $url"
