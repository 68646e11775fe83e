# shellcheck shell=bash
# Runs the steps of .ci/run and .ci/run-long. A step that fails stops no other; `finish` lists all, and gives the verdict.
export CI=true CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0

logs=$(mktemp -d)
steps=0
background=()
trap 'for job in "${background[@]}"; do kill -- "-$job" 2>/dev/null || true; done; rm -rf "$logs"' EXIT

# step NAME COMMAND...
step() {
    steps=$((steps + 1))
    timed "$@"
}

# beside NICENESS NAME COMMAND...: the same in the background, until `join` or `finish`.
beside() {
    steps=$((steps + 1))
    set -m # a process group, which can be ended as a whole
    {
        renice -n "$1" -p "$BASHPID" >/dev/null
        timed "${@:2}" >"$logs/$BASHPID" 2>&1 </dev/null
    } &
    set +m
    background[$!]=$!
}

# join PID: waits for a step in the background, and prints its output.
join() {
    wait "$1" || true
    cat "$logs/$1"
    unset "background[$1]"
}

# stop_if_failed NAME: for a step on which the next ones depend.
stop_if_failed() {
    if grep -q "^FAILED .* $1\$" "$logs/summary"; then
        cat "$logs/summary"
        exit 1
    fi
}

finish() {
    for job in "${background[@]}"; do join "$job"; done
    printf '\n== %s s in all\n' "$SECONDS"
    cat "$logs/summary"
    [ "$(grep -c '^ok ' "$logs/summary")" = "$steps" ]
    echo "all is well"
}

# In a subshell, so that `time` counts the processes of this step only.
timed() (
    printf '\n== %s\n' "$1"
    file=$logs/time-$BASHPID TIMEFORMAT='%0R %0U %0S' verdict=ok
    # Not `command || …`, which would switch `set -e` off in all of the command.
    set +e
    { time { (set -e && "${@:2}") 2>&3 3>&-; }; } 3>&2 2>"$file"
    # shellcheck disable=SC2181
    [ $? = 0 ] || verdict=FAILED
    read -r wall user system <"$file"
    printf '%-6s %4d s, %4d s of CPU: %s\n' "$verdict" "$wall" $((user + system)) "$1" | tee -a "$logs/summary"
)
