# Prints the lines of the writable configuration for this start. It reads lines in normal form, each after one of these words:
#
#   before   what the container was given at its last start
#   given    what it is given now
#   saved    the writable file, as the server has left it
#   found    what the sentinels say; these lines always win
#
# A directive that is given as before keeps its saved value. One that has changed, is new or is gone loses it.
# A server includes the given lines, so they are not printed. A sentinel gets them in its file: there a changed address or quorum counts.

{
    part = $1
    $0 = substr($0, length(part) + 2)
    k = key()
    if (!seen[k]++) keys[++count] = k
    # The server refuses a second line for the same user or group.
    if ((part, k) in text && k !~ /^(user|sentinel monitor) /) text[part, k] = text[part, k] "\n" $0
    else text[part, k] = $0
}

END {
    for (i = 1; i <= count; i++) {
        lines = merged(keys[i])
        if (lines != "") print lines
    }
}

# What a line sets, the same for all names of a directive.
function key(    name) {
    if ($1 == "user") return $1 " " $2
    name = $1 == "sentinel" ? $1 " " tolower($2) : $1
    gsub(/slave/, "replica", name)
    gsub(/primary/, "master", name)
    gsub(/ziplist/, "listpack", name)
    sub(/^ssl-/, "tls-", name)
    sub(/^lua-time-limit$/, "busy-reply-threshold", name)
    return $1 == "sentinel" && NF > 3 ? name " " $3 : name
}

function lines_of(part, k) { return (part, k) in text ? text[part, k] : "" }

function changed(k) { return lines_of("before", k) != lines_of("given", k) }

# Word n of the last line.
function word_of(part, k, n,    lines, last, words) {
    last = split(lines_of(part, k), lines, "\n")
    split(lines[last], words, " ")
    return words[n]
}

function address(part, monitor) { return word_of(part, monitor, 4) " " word_of(part, monitor, 5) }

function merged(k,    given, saved, words, monitor) {
    given = ENVIRON["MODE"] == "sentinel" ? lines_of("given", k) : ""
    saved = lines_of("saved", k)
    if (lines_of("found", k) != "") return lines_of("found", k)
    if (split(k, words, " ") == 3) {
        monitor = "sentinel monitor " words[3]
        if (changed(monitor) && lines_of("given", monitor) == "") return ""
        if (address("before", monitor) != address("given", monitor)) {
            if (words[2] == "known-replica" || words[2] == "config-epoch") return given
        } else if (k == monitor && changed(k) && saved != "") {
            # Only the quorum has changed: the primary is still the one of the last failover.
            return k " " address("saved", k) " " word_of("given", k, 6)
        }
    }
    # The server refuses `user` lines beside an ACL file.
    if (changed(k) || (words[1] == "user" && changed("aclfile"))) return given
    # CONFIG REWRITE has saved the old password in this line, too, and it wins over `requirepass`.
    if (k == "user default" && saved != "" && changed("requirepass") && lines_of("given", k) == "")
        return with_password(saved, unquote(word_of("given", "requirepass", 2)))
    return saved
}
