# shellcheck shell=sh disable=SC2154 # Other scripts set some of its variables.
# Commands to servers and sentinels, with the passwords and certificates that `read_config` has read.
. "$lib/common.sh"
. "$lib/environment.sh"

# Reads the configuration of the server in this container. $conf is empty if the entrypoint has not started it.
read_running_config() {
    running=$(config_directories | while read -r directory; do
        if [ -r "$directory/running.conf" ]; then echo "$directory/running.conf" && break; fi
    done)
    read_config "${running:-/dev/null}"
}

# call PASSWORD yes|no [ARGUMENT]...: runs the client, with TLS or without. Prints errors among the replies.
call() (
    unset REDISCLI_AUTH VALKEYCLI_AUTH
    if [ -n "$1" ]; then export REDISCLI_AUTH="$1"; fi
    tls=$2
    shift 2
    if [ "$tls" = yes ]; then
        cd "${conf_dir:-.}" || exit
        # Like the servers among themselves, it checks who has signed a certificate, but not the names in it.
        set -- --tls --no-verify-hostname "$@"
        if [ "$conf_tls_auth_clients" != no ]; then
            set -- --cert "${conf_tls_client_cert_file:-$conf_tls_cert_file}" "$@"
            set -- --key "${conf_tls_client_key_file:-$conf_tls_key_file}" "$@"
        fi
        if [ -n "$conf_tls_ca_cert_file" ]; then set -- --cacert "$conf_tls_ca_cert_file" "$@"; fi
        if [ -n "$conf_tls_ca_cert_dir" ]; then set -- --cacertdir "$conf_tls_ca_cert_dir" "$@"; fi
    fi
    # shellcheck disable=SC2086 # It is a command with its argument, or nothing.
    ${time_limit-} reprise-cli -t 3 --raw "$@" 2>&1 | tr -d '\r'
)

# call_peer PASSWORD HOST:PORT [ARGUMENT]...
call_peer() (
    password=$1 address=$2
    shift 2
    call "$password" "$conf_tls_replication" -h "${address%:*}" -p "${address##*:}" "$@"
)

# ask_server HOST:PORT COMMAND...
ask_server() (
    address=$1
    shift
    if [ -n "$conf_masteruser" ]; then set -- --user "$conf_masteruser" "$@"; fi
    call_peer "$conf_masterauth" "$address" "$@"
)

# ask_sentinel HOST:PORT COMMAND...
ask_sentinel() (
    get_sentinel_password || value=
    # The sentinels need not have the password of the servers. If they want another, they also say NOAUTH.
    call_peer "$value" "$@" | sed '/^AUTH failed/d'
)

# ask_here COMMAND...: asks the server or sentinel in this container, at `own_address`.
ask_here() (
    own_address
    if [ "$own_tls" = yes ]; then set -- --insecure "$@"; fi
    case $own_port in /*) set -- -s "$own_port" "$@" ;; *) set -- -h "$own_host" -p "$own_port" "$@" ;; esac
    call "$conf_requirepass" "$own_tls" "$@"
)

# Sets $own_host, $own_port (or the path of a socket) and $own_tls.
own_address() {
    own_host=${conf_bind%% *} own_port=$conf_port own_tls=no
    own_host=${own_host#-}
    if ! is_set port; then
        # The default, or set where these scripts do not see it: the title of the process has it.
        title=$(ps -o args | awk '$1 ~ /(reprise|-server|-sentinel)$/ && $2 ~ /:[0-9]+$/ { print $2; exit }')
        title=${title:-$own_host:6379}
        own_host=${title%:*} own_port=${title##*:}
    elif [ "$own_port" = 0 ]; then
        if [ "$conf_tls_port" = 0 ]; then own_port=$conf_unixsocket; else own_port=$conf_tls_port own_tls=yes; fi
    fi
    case $own_host in '*' | 0.0.0.0) own_host=127.0.0.1 ;; '::*' | ::) own_host=::1 ;; esac
}

# field NAME TEXT: the value in a reply of INFO.
field() { printf '%s\n' "$2" | sed -n "s/^$1://p"; }

# pair NAME TEXT: the values in a reply whose lines are names and values in turn.
pair() { printf '%s\n' "$2" | awk -v name="$1" 'wanted { print } { wanted = !wanted && $0 == name }'; }

# is_member INFO: whether that server is in a group.
is_member() { [ -n "$(field group_has_leader "$1")" ]; }

# has_vote INFO: whether that member counts for writes and elections.
has_vote() { case ,$(field group_members "$1"), in *",$(field group_myid "$1"),"*) ;; *) false ;; esac; }

# waiting REASON: logs the reason if it is new, and pauses.
waiting() {
    if [ "$1" != "${last_reason-}" ]; then log "waiting: $1"; fi
    last_reason=$1
    sleep 0.5
}

# Sets $group and $sentinels from the environment.
read_sentinels() {
    group=$(group_name)
    port=$(sentinel_port)
    sentinels=$(hosts SENTINEL_HOST "$port")
}

# Asks the $sentinels. Sets $answers to how many know $group, and takes the newest view among them:
# $primary (HOST:PORT), $epoch, $view (the reply of SENTINEL MASTER) and $witness, the sentinel that has it.
ask_sentinels() {
    answers=0 epoch=-1 failing_over=no refusal=
    for sentinel in $sentinels; do
        # In this order: during a failover the epoch is new before the address in the first reply is.
        reply=$(printf 'SENTINEL MASTER %s\nSENTINEL GET-MASTER-ADDR-BY-NAME %s\n' "$group" "$group" | ask_sentinel "$sentinel")
        its_epoch=$(pair config-epoch "$reply")
        its_primary=$(printf '%s\n' "$reply" | tail -n 2 | sed 'N; s/\n/:/')
        case $its_epoch/${its_primary##*:} in /* | */ | *[!0-9/]*)
            refusal="$sentinel: ${reply%%"$newline"*}"
            continue
            ;;
        esac
        answers=$((answers + 1))
        case $(pair flags "$reply") in *failover_in_progress*) failing_over=yes ;; esac
        if [ "$its_epoch" -gt "$epoch" ]; then epoch=$its_epoch primary=$its_primary view=$reply witness=$sentinel; fi
    done
}
