# A program for the tests of `--program`. It speaks the protocol and has no Raft. Its argument says what it does wrong.
count=0
if [ "$1" = chatters ]; then printf 'starting\n{"level":"info"}\nno line break'; fi
while read -r line; do
    count=$((count + 1))
    # With a second argument it logs each event of a node, numbered within the run.
    case "${2:+$line}" in
    '' | '{"hello"'*) ;;
    '{"run"'*) step=0 ;;
    *) step=$((step + 1)); printf '\033[31mevent %s.\033[0m\n' $step >&2 ;;
    esac
    # This one has a second bug, which shows if a timer fires within 100 ms.
    case "$1 $line" in
    'twofold {"timer"'*)
        now=${line#*\"now\":}
        if [ "${now%%[!0-9]*}" -lt 100000000 ]; then echo '{"panic":"too soon"}'; else echo '{"panic":"too late"}'; fi
        continue ;;
    esac
    # These die because of earlier runs in the same process.
    case "$1 $line" in
    'ages {"run"'*) runs=$((runs + 1)); [ $runs -lt 4 ] || { echo 'worn out' >&2; exit 3; } ;;
    'wears {"timer"'*) timers=$((timers + 1)); [ $timers -lt 6 ] || exit 3 ;;
    esac
    case "$line" in
    '{"hello"'*) echo '{"name":"nobody","version":"1.0","options":["patience"]}' ;;
    '{"start"'*) echo '{"effects":["set_election_timer"]}' ;;
    '{"timer"'*)
        case "$1" in
        misspells) echo '{"effects":["set_electoin_timer"]}' ;;
        prints) echo 'the timer has fired' ;;
        catches) echo '{"panic":"no timer"}' ;;
        dies) printf 'there is no timer\n  in this program\n' >&2; exit 3 ;;
        floods) yes 'a line that fills the pipe' | head -n 30000 >&2; printf 'unfinished' >&2; exit 3 ;;
        hangs) sleep 60 ;;
        # The number of a line is nothing that two runs have in common.
        counts) echo '{"effects":[{"set_interval_timer":'$((1000000 + count))'}]}' ;;
        *) echo '{"effects":["set_election_timer"]}' ;;
        esac ;;
    '{"run"'*) if [ "$1" = repeats ]; then printf '{}\n{}\n'; else echo '{}'; fi ;;
    *) echo '{}' ;;
    esac
done
