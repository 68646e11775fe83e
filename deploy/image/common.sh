# shellcheck shell=sh
# Functions for all scripts of the image, which set $lib to this directory first.
# Passwords go to other programs through pipes or the environment, never as arguments.

newline='
'
words_awk=$(cat "$lib/words.awk")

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

# words PROGRAM [ARGUMENT]...: awk, with the functions of words.awk.
words() {
    program=$1
    shift
    LC_ALL=C awk "$words_awk$newline$program" "$@"
}

quote() { TEXT=$1 words 'BEGIN { print quote(ENVIRON["TEXT"]) }'; }

flatten() { FILE=$1 words "$(cat "$lib/flatten.awk")"; }

# setting NAME [DEFAULT]: sets $value to the first value of the last such directive in the flattened $config.
setting() {
    value="$newline$config$newline"
    case $value in
        *"$newline$1 "*) value=${value##*"$newline$1 "} && value=${value%%[ "$newline"]*} ;;
        *) value=${2-} && return ;;
    esac
    case $value in \"*)
        value=$(TEXT=$value words 'BEGIN { print unquote(ENVIRON["TEXT"]) "." }')
        value=${value%.}
        ;;
    esac
}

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
