# shellcheck shell=sh
# Functions for all scripts of the image, which set $lib to this directory first.
# Passwords go to other programs through pipes or the environment, never as arguments.

newline='
'

log() { printf 'reprise: %s\n' "$*" >&2; }

fail() {
    log "$@"
    exit 1
}

# get NAME: sets $value to that of REPRISE_NAME, VALKEY_NAME or REDIS_NAME, or to the content of the file in …_NAME_FILE,
# and $variable to the name that was found. PRIMARY may stand for MASTER. Fails if there is none.
get() {
    case $1 in *MASTER*) set -- "$1" "${1%%MASTER*}PRIMARY${1#*MASTER}" ;; esac
    for prefix in REPRISE VALKEY REDIS; do
        for variable; do
            variable=${prefix}_$variable
            eval "value=\${$variable-} value_file=\${${variable}_FILE-}"
            if [ -n "$value_file" ]; then
                variable=${variable}_FILE
                value=$(cat "$value_file") || fail "$variable: cannot read $value_file"
                [ -n "$value" ] || fail "$variable: $value_file is empty"
            fi
            # Kubernetes defines such a variable for each service: REDIS_REPLICA_PORT for one named redis-replica.
            case $variable=$value in "${variable%_PORT}_PORT=tcp://"*) value= ;; esac
            if [ -n "$value" ]; then return 0; fi
        done
    done
    return 1
}

# is_empty NAME: whether one of the variables that `get` reads is there without a value. Sets $variable to its name.
is_empty() {
    for prefix in REPRISE VALKEY REDIS; do
        for variable in "${prefix}_$1" "${prefix}_$1_FILE"; do
            if eval "[ -z \"\${$variable-unset}\" ]"; then return 0; fi
        done
    done
    return 1
}

# Sets $value to the sentinels' password: their own, or else that of the servers. An empty SENTINEL_PASSWORD means none.
get_sentinel_password() { get SENTINEL_PASSWORD || { ! is_empty SENTINEL_PASSWORD && get PASSWORD; }; }

quote() {
    case $1 in '' | *[!A-Za-z0-9_./-]*) printf %s "$1" | reprise image-config quote ;; *) printf '%s\n' "$1" ;; esac
}

# read_config FILE, or read_config - LINES: sets $conf to its lines and those that it includes, and such a variable for each directive.
conf='' conf_appenddirname='' conf_appendfilename='' conf_dbfilename='' conf_dir='' conf_group='' conf_port='' conf_replica_announce_ip=''
conf_replica_announce_port='' conf_tls_key_file_pass='' conf_tls_port='' conf_tls_replication=''
read_config() { eval "$(printf %s "${2-}" | reprise image-config variables "$1" || echo exit 1)"; }

# is_set DIRECTIVE: whether $conf has a line for it.
is_set() { case $newline$conf in *"$newline$1 "*) ;; *) false ;; esac; }

# Prints the directory for the data: as the environment says, or a volume where Bitnami's images have it, or this one.
data_directory() {
    if get DATA_DIR || get SENTINEL_DATA_DIR; then
        printf '%s\n' "$value"
    elif [ -d /bitnami ]; then
        for directory in /bitnami/redis* /bitnami/valkey* /bitnami/redis; do
            if [ -d "$directory" ]; then break; fi
        done
        echo "$directory/data"
    else
        pwd
    fi
}

# Prints the places for the writable configuration, the best first.
config_directories() {
    if get CONFIG_DIR; then
        printf '%s\n' "$value"
    else
        printf '%s/reprise-config\n' "$(data_directory)" /tmp /dev/shm
    fi
}
