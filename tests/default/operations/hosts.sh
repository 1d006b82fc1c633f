# shellcheck shell=bash
# Stands in for ssh, systemd and the service's user, so that the manual's commands run without root.
# Each host is a folder in $SITE, named after its loopback address.
# shellcheck disable=SC2030,SC2031 # the functions that use $root run inside the subshell of ssh

ssh() (
    host=${1#*@}
    root=$SITE/$host
    script=${*:2}
    script=${script//\/var\//$root/var/}
    mkdir -p "$root" && cd "$root" || exit
    export XDG_CONFIG_HOME=$root ZKPNET_{HTTP,RAFT,GRPC}__HOST="$host"
    eval "${script//\/etc\//$root/etc/}"
)

scp() {
    local target=${2#*@}
    cp "$1" "$SITE/${target/://}"
}

runuser() { [ "${*:1:3}" = "-u zkp --" ] && "${@:4}"; }

install() {
    local words=$*
    eval "command install ${words/-o zkp -g zkp/}"
}

zkpnet() {
    local file
    case $1 in
    install)
        "$PROGRAM" "$@" --root "$root" || return
        for file in "$root"/etc/zkp/*.yaml; do start_unit "$(basename "$file" .yaml)"; done
        ;;
    # It runs until the test ends the shell's process.
    dev) exec "$PROGRAM" "$@" ;;
    *) "$PROGRAM" "$@" ;;
    esac
}

# ROLE.pid exists while the process runs, and ROLE.exit has its exit code afterwards.
start_unit() {
    local unit=$root/$1
    [ ! -e "$unit.pid" ] || return 0
    rm -f "$unit.exit"
    (
        set +e
        [ "$1" = coordinator ] || unset ZKPNET_{RAFT,GRPC}__HOST
        [ "$1" != gateway ] || unset ZKPNET_PROVER__PRELOAD
        "$PROGRAM" "$1" --config "$root/etc/zkp/$1.yaml" &
        echo $! > "$unit.pid"
        wait $!
        echo $? > "$unit.exit"
        rm "$unit.pid"
    ) >> "$unit.log" 2>&1 < /dev/null &
    until [ -s "$unit.pid" ] || [ -e "$unit.exit" ]; do sleep 0.05; done
}

# end_unit ROLE SIGNAL
end_unit() {
    local pid
    pid=$(cat "$root/$1.pid" 2> /dev/null) || return 0
    kill -s "$2" "$pid" || true
    for _ in {1..1800}; do
        [ -e "$root/$1.pid" ] || return 0
        sleep 0.1
    done
    return 1
}

systemctl() {
    local words=${*/zkpnet-backup.timer/}
    [[ $words =~ ^(.*)\ zkpnet-(coordinator|worker|gateway)\ ?$ ]] || return
    local role=${BASH_REMATCH[2]}
    case ${BASH_REMATCH[1]} in
    start | "enable --now") start_unit "$role" ;;
    stop | "disable --now") end_unit "$role" TERM ;;
    "kill -s KILL") end_unit "$role" KILL ;;
    restart) end_unit "$role" TERM && start_unit "$role" ;;
    *) return 1 ;;
    esac
}
