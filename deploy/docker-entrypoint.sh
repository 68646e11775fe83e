#!/bin/sh
# Starts a server or a sentinel in a container, open to connections from outside. Arguments are those of the Redis image:
#   [redis-server | redis-sentinel] [FILE] [--option value]...      or another program with its arguments
set -eu
lib=$(dirname "$(readlink -f "$0")")/image

# memcached: by its name, by the scripts of Bitnami's image, or as in its own image by an option that Redis does not have.
case ${1-} in
    memcached | /usr/local/bin/memcached | /opt/bitnami/scripts/memcached/run.sh) shift && exec "$lib/start-memcached" "$@" ;;
    # Bitnami's charts of Redis have this script, too.
    /run.sh) if [ -n "${MEMCACHED_PORT_NUMBER-}" ]; then shift && exec "$lib/start-memcached" "$@"; fi ;;
    -[BIMSUYZclmoptu]* | -vv* | --conn-limit* | --extended* | --max-item-size* | --memory-file* | --memory-limit* | --threads*)
        exec "$lib/start-memcached" "$@"
        ;;
esac

mode=
case ${1-} in
    -*) ;;
    reprise) case ${2-} in server | sentinel) mode=$2 && shift 2 ;; *) exec "$@" ;; esac ;;
    /opt/bitnami/scripts/*-sentinel/run.sh) mode=sentinel && shift ;;
    /opt/bitnami/scripts/*/run.sh) mode=server && shift ;;
    # The commands of older images of Bitnami, and of redis-stack.
    /run.sh | /entrypoint.sh) shift ;;
    '' | *.conf) ;;
    *) case ${1##*/} in
        reprise-server | redis-server | valkey-server | redis-stack-server) mode=server && shift ;;
        reprise-sentinel | redis-sentinel | valkey-sentinel) mode=sentinel && shift ;;
        *) exec "$@" ;;
    esac ;;
esac
file=
case ${1-} in
    -v | --version | -h | --help | --check-system | --test-memory) exec reprise-server "$@" ;;
    '') [ $# = 0 ] || shift ;;
    -*) ;;
    /*) file=$1 && shift ;;
    *) file=$PWD/$1 && shift ;;
esac

# Process 1 ignores signals that it does not handle, and this script may wait for sentinels.
trap 'exit 143' TERM INT
. "$lib/common.sh"
. "$lib/environment.sh"
. "$lib/configure.sh"
unset REPRISE_ACCESS_SCRIPT

for word; do
    if [ "$word" = --sentinel ]; then mode=sentinel; fi
done
if [ -z "$mode" ]; then mode=$(mode_from_environment); fi
if [ -z "$file" ]; then file=$(bitnami_file "$mode"); fi
if [ -z "$file" ] && [ "$mode" = server ] && [ -f /redis-stack.conf ]; then file=/redis-stack.conf; fi
[ -z "$file" ] || [ -r "$file" ] || fail "cannot read the configuration file $file"
enter_directories
options=$(arguments_as_lines "$@")
settings=$(set -e && "${mode}_environment") # Busybox turns -e off in a substitution.
if [ "$mode" = sentinel ]; then sentinel=--sentinel; else sentinel=; fi

if [ -z "$settings" ] && ! get SENTINEL_HOST && is_replaceable "$file"; then
    configure_in_place
    # shellcheck disable=SC2086 # The defaults are plain words.
    exec reprise-server "$file" $default_options "$@" $sentinel
fi

if [ "${1-}" = - ] || [ "${word-}" = - ]; then options=$(cat && echo && printf '%s\n' "$options"); fi
configure_on_volume
if [ "$mode" = server ] && creates_cluster; then "$lib/create-cluster" & fi
exec reprise-server "$config_dir/$mode.conf" $sentinel
