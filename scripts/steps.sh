# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs and counts the steps of scripts/test; sourced after lib.sh. A step is a command with a deadline:
#   exit status 0    passed; its lines that begin with "skipped: " are counted as skipped cases
#   exit status 77   skipped, because this machine lacks something; its last line says what
#   anything else    failed, and so has a step that reaches its deadline
# Logs are in GG_STEP_LOGS (build/steps). With GG_SKIPS_FAIL set, a skipped step fails.
step_logs=${GG_STEP_LOGS:-build/steps}
mkdir -p "$step_logs"
passed=0 failed=() skipped=() skipped_cases=() times=()
declare -A step_pids=() step_minutes=()

# timeout gives a step a process group of its own and passes the signal on to all of it.
trap '[ "${#step_pids[@]}" -eq 0 ] || kill "${step_pids[@]}" 2>/dev/null' EXIT
trap 'exit 130' INT TERM HUP

log_of() { echo "$step_logs/${1// /-}.log"; }

# failed_tests LOG: the first tests that pytest or ctest lists as failed, each on a line of its own after a line break.
failed_tests() {
  grep -m 10 -E '^(FAILED|ERROR) |^\s+[0-9]+ - .* \((Failed|Timeout|SEGFAULT|Subprocess)' "$1" | while read -r line; do printf '\n  %s' "$line"; done
}

skip() {
  if [ -n "${GG_SKIPS_FAIL:-}" ]; then failed+=("$1: may not be skipped: $2"); else skipped+=("$1: $2"); fi
}

start_step() {
  local name=$1 log
  step_minutes[$name]=$2
  log=$(log_of "$name")
  shift 2
  : >"$log"
  : >"$log.time"
  # The inner shell outlives SIGTERM, so that timeout still kills a command that ignores it.
  # shellcheck disable=SC2016  # for the inner shell
  timeout --kill-after=30 0 bash -c 'trap : TERM; TIMEFORMAT="%0R %0U %0S"; { time "$@" 2>&1; } 2>"$0"' "$log.time" "$@" </dev/null >>"$log" 2>&1 &
  step_pids[$name]=$!
}

# Shows the step's output as it comes, and books its end. The deadline counts from here, since other steps may have had
# the CPUs so far. SIGALRM makes the step's own timeout expire.
end_step() {
  local name=$1 log status wall user system began=$SECONDS
  log=$(log_of "$name")
  say "$name"
  {
    timeout --foreground "${step_minutes[$name]}m" tail -n +1 --sleep-interval=0.2 --pid="${step_pids[$name]}" -f "$log" ||
      kill -ALRM "${step_pids[$name]}"
  } | sed -u '/^skipped: /d' &
  wait "${step_pids[$name]}"
  status=$?
  wait $!
  unset 'step_pids[$name]'
  read -r wall user system < <(tail -n 1 "$log.time")
  times+=("$(printf '%6s %6s %6s  %s' $((SECONDS - began)) "${wall:--}" $((user + system)) "$name")")
  case $status in
    0) passed=$((passed + 1)) ;;
    77) skip "$name" "$(tail -n 1 "$log")" ;;
    124 | 137) failed+=("$name: killed, or not finished after ${step_minutes[$name]} minutes ($log)") ;;
    *) failed+=("$name: exit status $status ($log)$(failed_tests "$log")") ;;
  esac
  mapfile -t -O "${#skipped_cases[@]}" skipped_cases < <(sed -n 's/^skipped: //p' "$log")
  return "$status"
}

# step NAME MINUTES COMMAND...
step() {
  start_step "$@"
  end_step "$1"
}

# background_step NAME MINUTES COMMAND...: runs at the lowest priority until wait_for_background_steps.
background_step() { start_step "$1" "$2" nice -n 19 "${@:3}"; }

wait_for_background_steps() {
  local name
  for name in "${!step_pids[@]}"; do end_step "$name"; done
}

summary() {
  printf '%s\n' "waited    ran    CPU  (seconds)" "${times[@]}"
  # By program and reason: a CPU without bf16 alone skips hundreds.
  [ "${#skipped_cases[@]}" -eq 0 ] || printf '%s\n' "${skipped_cases[@]}" | sort | uniq -c | sed -E 's/^ *([0-9]+) /skipped cases: \1 of /'
  [ "${#skipped[@]}" -eq 0 ] || printf 'SKIPPED %s\n' "${skipped[@]}"
  [ "${#failed[@]}" -eq 0 ] || printf 'FAILED %s\n' "${failed[@]}"
  echo "steps: $passed passed, ${#failed[@]} failed, ${#skipped[@]} skipped"
}

# Prints the summary, also on the page of a GitHub job, and exits.
finish() {
  wait_for_background_steps
  say "summary"
  if [ -n "${GITHUB_STEP_SUMMARY:-}" ]; then
    printf '%s\n' "Commit $(git rev-parse HEAD), $(nproc) CPUs" '```' "$(summary)" '```' >>"$GITHUB_STEP_SUMMARY"
    [ "${#skipped[@]}" -eq 0 ] || printf '::warning::skipped %s\n' "${skipped[@]}"
  fi
  summary
  exit $((${#failed[@]} > 0))
}
