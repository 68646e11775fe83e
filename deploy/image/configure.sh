# shellcheck shell=sh disable=SC2154 # Other scripts set some of its variables.
# Writes the configuration for the entrypoint, from its $mode, $file, $settings (the environment) and $options.
#
# In $config_dir, for a server (a sentinel's files begin with `sentinel`):
#   server-given.conf   defaults, the file, the environment and the options. Written anew at each start
#   server-given.last   the same, flattened: the next start compares with it
#   server.conf         what the server is started with, and what CONFIG REWRITE changes
#   running.conf        leads the health check to the configuration in use

enter_directories() {
    data_dir=$(data_directory)
    if [ "$data_dir" != "$PWD" ]; then
        mkdir -p "$data_dir" 2>/dev/null || true
        [ -w "$data_dir" ] || fail "user $(id -u) cannot write to $data_dir: change its owner, or run as that user"
    elif [ ! -w "$data_dir" ]; then
        # Docker makes a missing directory of the host for root.
        log "user $(id -u) cannot write to $data_dir, so nothing can be saved: change its owner, or run as that user"
    fi
    choices=$(config_directories)
    while read -r config_dir; do
        if (umask 077 && mkdir -p "$config_dir") 2>/dev/null && [ -w "$config_dir" ]; then break; fi
    done <<END
$choices
END
    [ -n "$config_dir" ] || fail "user $(id -u) cannot write to ${choices%%"$newline"*}"
    [ "$config_dir" = "${choices%%"$newline"*}" ] ||
        log "user $(id -u) cannot write to ${choices%%"$newline"*}: what CONFIG REWRITE saves may be lost at a restart"
    # Absolute, because the server changes its directory.
    config_dir=$(cd "$config_dir" && pwd)
    data_dir=$(cd "$data_dir" && pwd)
}

# Whether CONFIG REWRITE can rename a new file to this name. It cannot if the file itself is mounted.
is_replaceable() {
    [ -f "$1" ] && [ -w "$1" ] && [ -w "${1%/*}" ] && ! grep -qF " $1 " /proc/self/mountinfo
}

# store NAME: replaces a file in $config_dir with standard input, durably.
store() (
    umask 077
    dd of="$config_dir/$1.new" conv=fsync 2>/dev/null || fail "cannot write to $config_dir: is the volume full?"
    mv "$config_dir/$1.new" "$config_dir/$1"
)

# What the image has in place of the server's defaults. The values are plain words.
defaults() {
    echo 'protected-mode no'
    echo 'metrics-bind 0.0.0.0'
    metrics_port=${REPRISE_DEFAULT_METRICS_PORT:-0}
    # Containers that share a network share its ports.
    if grep -Eqs ":$(printf %04X "$metrics_port") [0:]+ 0A " /proc/net/tcp /proc/net/tcp6; then
        get METRICS_PORT || log "port $metrics_port is in use: there are no metrics unless another port is set"
    else
        echo "metrics-port $metrics_port"
    fi
    # The data on a volume of Bitnami's image is in the append-only file.
    case $mode:$data_dir in server:/bitnami/*) echo 'appendonly yes' ;; esac
}

# For a file that the server can rewrite. Options override it, so $default_options has only what the file leaves open.
configure_in_place() {
    read_config "$file"
    default_options=$(defaults | while read -r name default; do is_set "$name" || echo "--$name $default"; done)
    printf 'include %s\n%s\n' "$(quote "$file")" "$options" | store running.conf
    read_config "$config_dir/running.conf"
    cd "$data_dir" || exit
    check_password
}

configure_on_volume() {
    given=$config_dir/$mode-given.conf
    lines=$(set -e && given_lines)
    printf '%s\n' "$lines" | store "$mode-given.conf"
    read_config "$given"
    check_password

    found=
    if get SENTINEL_HOST && [ "$mode" = server ]; then
        find_with find-role
    elif get SENTINEL_HOST && [ ! -s "$config_dir/sentinel.conf" ]; then
        find_with find-group
    fi
    merged=$(
        if [ "$mode" = server ]; then printf 'include %s\n' "$(quote "$given")"; fi
        printf %s "$conf" | reprise image-config merge "$mode" "$config_dir" "$found"
    )
    printf '%s\n' "$merged" | store "$mode.conf"
    printf '%s\n' "$conf" | store "$mode-given.last"
    printf 'include %s\n' "$(quote "$config_dir/$mode.conf")" | store running.conf
}

# Sets $found to the output of a script. In the background, because the shell handles signals only between commands.
find_with() {
    "$lib/$1" "$given" >"$config_dir/found" &
    wait $!
    found=$(cat "$config_dir/found")
    rm "$config_dir/found"
}

given_lines() {
    echo "# Written at each start of the container. Changes are lost."
    printf 'dir %s\n' "$(quote "$data_dir")"
    defaults
    # A primary can become a replica, and cluster nodes log in to each other.
    if [ "$mode" = server ] && ! { get MASTER_HOST && ! get SENTINEL_HOST; }; then from PASSWORD text masterauth; fi
    if [ -n "$file" ]; then printf 'include %s\n' "$(quote "$file")"; fi
    printf '%s\n' "$settings" "$options"
    if [ -n "$file" ]; then printf '%s\n' "$settings" "$options" | reprise image-config default-user "$file"; fi
}
