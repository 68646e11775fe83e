# shellcheck shell=sh disable=SC2154 # Other scripts set some of its variables.
# Turns environment variables into configuration lines. docs/reference/containers.md lists them.

# checked KIND NAME: like `get`, but a value of another kind is an error. A flag becomes yes or no.
checked() {
    get "$2" || return 1
    case $1 in
        flag | optional-flag) case $1:$(printf %s "$value" | tr '[:upper:]' '[:lower:]') in
            "$1:yes" | "$1:true" | "$1:1") value=yes ;;
            "$1:no" | "$1:false" | "$1:0") value=no ;;
            optional-flag:optional) value=optional ;;
            *) wrong 'yes or no' ;;
        esac ;;
        number) case $value in *[!0-9]*) wrong 'a number' ;; esac ;;
        port) case $value in *[!0-9]* | ??????*) false ;; *) [ "$value" -le 65535 ] ;; esac || wrong 'a port, 0 to 65535' ;;
        threads) case $value in auto) ;; 0* | *[!0-9]*) wrong 'a number from 1, or auto' ;; esac ;;
        host) case $value in *[!A-Za-z0-9_.:-]*) wrong 'a host name or an address' ;; esac ;;
        hosts) case $value in *[!A-Za-z0-9_.:,\;[:space:]-]*) wrong 'a list of hosts' ;; esac ;;
        path) [ -r "$value" ] || wrong "a path that user $(id -u) can read" ;;
        text) ;;
    esac
}

wrong() { fail "$variable must be $1, not '$value'"; }

is_on() { checked flag "$1" && [ "$value" = yes ]; }

# from NAME KIND DIRECTIVE [DEFAULT]: prints the directive with the variable's value.
from() {
    checked "$2" "$1" || value=${4-}
    if [ -n "$value" ]; then printf '%s %s\n' "$3" "$(quote "$value")"; fi
}

# hosts NAME PORT: prints the hosts of a list as HOST:PORT, one a line.
hosts() {
    checked hosts "$1" || return 0
    for host in $(echo "$value" | tr ',;' '  '); do
        case $host in *:*) echo "$host" ;; *) echo "$host:$2" ;; esac
    done
}

group_name() {
    get MASTER_SET || get SENTINEL_MASTER_NAME || value=mymaster
    case $value in *[!A-Za-z0-9_.:-]*) wrong 'a name of letters, digits and _.:-' ;; esac
    echo "$value"
}

sentinel_port() {
    if is_on SENTINEL_TLS_ENABLED; then
        checked port SENTINEL_TLS_PORT_NUMBER || checked port SENTINEL_TLS_PORT
    else
        checked port SENTINEL_PORT_NUMBER
    fi || value=26379
    echo "$value"
}

server_port() {
    if is_on TLS_ENABLED; then checked port TLS_PORT_NUMBER || checked port TLS_PORT; else checked port PORT_NUMBER; fi || value=6379
    echo "$value"
}

# Bitnami has an image for sentinels, so its users name no program.
mode_from_environment() {
    if get GROUP_MEMBERS; then
        echo server
    elif ! get REPLICATION_MODE && { get MASTER_SET || get SENTINEL_QUORUM || get SENTINEL_DOWN_AFTER_MILLISECONDS; }; then
        echo sentinel
    else
        echo server
    fi
}

# bitnami_file server|sentinel|overrides: prints the file of this kind that is mounted where Bitnami's images look.
bitnami_file() {
    if [ "$1" = server ]; then set -- redis valkey; fi
    for name; do
        for path in /opt/bitnami/*/mounted-etc/"$name.conf"; do
            if [ -f "$path" ]; then echo "$path" && return; fi
        done
    done
}

creates_cluster() {
    get NODES && get CLUSTER_CREATOR || return 1
    if [ "$value" != first ]; then
        is_on CLUSTER_CREATOR
    else
        get CLUSTER_ANNOUNCE_HOSTNAME || value=$(hostname)
        [ "$(hosts NODES 0 | sed 's/:[0-9]*$//; q')" = "$value" ]
    fi
}

# Ends the container if the configuration in $conf lets everybody in, although the environment asks for a password.
check_password() {
    case ${ALLOW_EMPTY_PASSWORD-} in
        [Yy]es | YES | [Tt]rue | TRUE | 1) return ;;
        [Nn]o | NO | [Ff]alse | FALSE | 0) reason="ALLOW_EMPTY_PASSWORD is $ALLOW_EMPTY_PASSWORD" ;;
        # A secret that is missing often becomes an empty variable.
        '') if { [ "$mode" = sentinel ] && is_empty SENTINEL_PASSWORD; } || is_empty PASSWORD; then reason="$variable is empty"; else return 0; fi ;;
        *) variable=ALLOW_EMPTY_PASSWORD value=$ALLOW_EMPTY_PASSWORD && wrong 'yes or no' ;;
    esac
    [ "$(printf %s "$conf" | reprise image-config is-open)" = no ] ||
        fail "$reason, and no password is set for the user 'default': set REPRISE_PASSWORD, or ALLOW_EMPTY_PASSWORD=yes to let everybody in"
}

# The directives that limit who may use a server. They also count without the entrypoint: see `access`.
server_access() {
    from PASSWORD text requirepass
    from ACLFILE path aclfile
    if checked flag ALLOW_REMOTE_CONNECTIONS && [ "$value" = no ]; then echo 'bind 127.0.0.1 -::1'; fi
    shared_access '' 6379
}

sentinel_access() {
    if get_sentinel_password; then printf 'requirepass %s\n' "$(quote "$value")"; fi
    shared_access SENTINEL_ 26379
}

# shared_access PREFIX DEFAULT-PORT
shared_access() {
    if is_on "${1}TLS_ENABLED"; then tls_environment "$@"; fi
    if get "${1}DISABLE_COMMANDS"; then
        case $value in *[!A-Za-z_,\ -]*) wrong 'names of commands, with commas between them' ;; esac
        for command in $(echo "$value" | tr , ' '); do echo "rename-command $command \"\""; done
    fi
}

server_environment() {
    from PORT_NUMBER port port
    server_access
    from IO_THREADS threads io-threads
    from IO_THREADS_DO_READS flag io-threads-do-reads
    persistence_environment
    if get GROUP_MEMBERS; then group_environment; fi
    replication_environment
    if get NODES; then cluster_environment; fi
    shared_environment
}

persistence_environment() {
    from AOF_ENABLED flag appendonly
    # `save` lines add up; an empty one removes those before it.
    if is_on RDB_POLICY_DISABLED; then
        echo 'save ""'
    elif get RDB_POLICY; then
        policy=$(printf %s "$value" | tr '#,\n' '   ')
        echo "$policy" | grep -Eq '^ *([0-9]+ +[0-9]+( +|$))+$' || wrong "pairs of seconds and changes, such as '900#1 300#10'"
        printf 'save ""\nsave %s\n' "$policy"
    fi
}

replication_environment() {
    from MASTER_USER text masteruser
    from MASTER_PASSWORD text masterauth
    from REPLICA_IP host replica-announce-ip
    from REPLICA_PORT port replica-announce-port
    get REPLICATION_MODE || return 0
    case $value in
        master | primary) return ;;
        slave | replica) ;;
        *) wrong 'master, primary, slave or replica' ;;
    esac
    if checked host MASTER_HOST; then
        from MASTER_PORT_NUMBER port "replicaof $value" 6379
    elif ! get SENTINEL_HOST; then
        fail "a replica needs REPRISE_MASTER_HOST or REPRISE_SENTINEL_HOST"
    fi
}

group_environment() {
    for name in REPLICATION_MODE MASTER_HOST SENTINEL_HOST NODES; do
        if get $name; then fail "$variable cannot be set beside REPRISE_GROUP_MEMBERS: the members elect their leader"; fi
    done
    port=$(server_port)
    members=$(hosts GROUP_MEMBERS "$port")
    [ -n "$members" ] || fail 'REPRISE_GROUP_MEMBERS names no host'
    echo "group $(echo "$members" | tr '\n' ' ')"
    if get GROUP_NAME || get MASTER_SET || get SENTINEL_MASTER_NAME; then echo "group-name $(quote "$value")"; fi
    from GROUP_WITNESS flag group-witness
    from GROUP_TIMEOUT number group-timeout
    from GROUP_COMMAND_TIMEOUT number group-command-timeout
}

cluster_environment() {
    port=$(server_port)
    nodes=$(hosts NODES "$port")
    echo 'cluster-enabled yes'
    echo "cluster-seeds $(echo "$nodes" | tr '\n' ' ')"
    if is_on TLS_ENABLED; then echo 'tls-cluster yes'; fi
    from CLUSTER_ANNOUNCE_IP host cluster-announce-ip
    from CLUSTER_ANNOUNCE_PORT port cluster-announce-port
    from CLUSTER_ANNOUNCE_TLS_PORT port cluster-announce-tls-port
    from CLUSTER_ANNOUNCE_BUS_PORT port cluster-announce-bus-port
    from CLUSTER_ANNOUNCE_HOSTNAME host cluster-announce-hostname
    from CLUSTER_PREFERRED_ENDPOINT_TYPE text cluster-preferred-endpoint-type
    if creates_cluster; then
        checked number CLUSTER_REPLICAS || value=1
        [ "$(echo "$nodes" | wc -l)" -ge $((3 * (value + 1))) ] ||
            fail "three primaries with $value replicas each need $((3 * (value + 1))) hosts in REPRISE_NODES"
    fi
}

sentinel_environment() {
    group=$(group_name)
    from SENTINEL_PORT_NUMBER port port
    sentinel_access
    if checked host MASTER_HOST || { [ -z "$file$options" ] && value=redis; }; then
        primary=$value
        checked port MASTER_PORT_NUMBER || value=6379
        from SENTINEL_QUORUM number "sentinel monitor $group $primary $value" 2
        from SENTINEL_RESOLVE_HOSTNAMES flag 'sentinel resolve-hostnames' yes
        get MASTER_PASSWORD || from PASSWORD text "sentinel auth-pass $group"
    else
        from SENTINEL_RESOLVE_HOSTNAMES flag 'sentinel resolve-hostnames'
    fi
    from MASTER_USER text "sentinel auth-user $group"
    from MASTER_PASSWORD text "sentinel auth-pass $group"
    from SENTINEL_DOWN_AFTER_MILLISECONDS number "sentinel down-after-milliseconds $group"
    from SENTINEL_FAILOVER_TIMEOUT number "sentinel failover-timeout $group"
    from SENTINEL_PARALLEL_SYNCS number "sentinel parallel-syncs $group"
    from SENTINEL_MASTER_REBOOT_DOWN_AFTER_PERIOD number "sentinel master-reboot-down-after-period $group"
    from SENTINEL_ANNOUNCE_HOSTNAMES flag 'sentinel announce-hostnames'
    from SENTINEL_ANNOUNCE_IP host 'sentinel announce-ip'
    from SENTINEL_ANNOUNCE_PORT port 'sentinel announce-port'
    shared_environment
}

# What servers and sentinels both have.
shared_environment() {
    from METRICS_PORT port metrics-port
    if checked path OVERRIDES_FILE || { value=$(bitnami_file overrides) && [ -n "$value" ]; }; then
        printf 'include %s\n' "$(quote "$value")"
    fi
    module_arguments REDISBLOOM_ARGS redisbloom "${REDISBLOOM_ARGS-}"
    module_arguments REDISEARCH_ARGS redisearch "${REDISEARCH_ARGS-}"
    module_arguments REDISTIMESERIES_ARGS redistimeseries "${REDISTIMESERIES_ARGS-}"
    for name in ARGS EXTRA_FLAGS; do
        if get $name; then options_as_lines "$variable" "$value"; fi
    done
}

# VARIABLE MODULE VALUE: a variable of redis-stack's images, with the arguments of a module.
module_arguments() { [ -z "$3" ] || options_as_lines "$1" "--loadmodule $2.so $3"; }

tls_environment() {
    get "${1}TLS_CERT_FILE" || fail "TLS needs REPRISE_${1}TLS_CERT_FILE"
    get "${1}TLS_KEY_FILE" || fail "TLS needs REPRISE_${1}TLS_KEY_FILE"
    checked port "${1}TLS_PORT_NUMBER" || checked port "${1}TLS_PORT" || value=$2
    tls_port=$value
    echo "tls-port $tls_port"
    # There is no port without TLS unless one is asked for.
    if ! get "${1}PORT_NUMBER" || [ "$value" = "$tls_port" ]; then echo 'port 0'; fi
    echo 'tls-replication yes'
    from "${1}TLS_CERT_FILE" path tls-cert-file
    from "${1}TLS_KEY_FILE" path tls-key-file
    from "${1}TLS_KEY_FILE_PASS" text tls-key-file-pass
    from "${1}TLS_CA_FILE" path tls-ca-cert-file
    from "${1}TLS_CA_DIR" path tls-ca-cert-dir
    from "${1}TLS_DH_PARAMS_FILE" path tls-dh-params-file
    from "${1}TLS_AUTH_CLIENTS" optional-flag tls-auth-clients
}

# options_as_lines SOURCE TEXT
options_as_lines() { printf %s "$2" | reprise image-config options "$1"; }

arguments_as_lines() { options_as_lines 'the arguments' "$(for word; do quote "$word"; done)"; }
