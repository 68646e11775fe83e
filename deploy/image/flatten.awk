# Prints the directives of the file $FILE in normal form, with those of included files in place of `include` lines.

BEGIN {
    dir = "."
    read_file(ENVIRON["FILE"], 0)
}

function absolute(path) { return path ~ /^\// ? path : dir "/" path }

function read_file(path, depth,    status, text, lines, count, i) {
    if (depth > 16) fail(path " includes itself")
    count = 0
    while ((status = (getline text < path)) > 0) lines[++count] = text
    if (status < 0) fail("cannot read the configuration file " path)
    # An included file may be included again. The first may be standard input, which mawk cannot close.
    if (depth > 0) close(path)
    if (substr(lines[1], 1, 3) == "\357\273\277") lines[1] = substr(lines[1], 4)
    for (i = 1; i <= count; i++) read_lines(lines[i], depth)
}

# A carriage return ends a line, too.
function read_lines(text, depth,    lines, count, i) {
    count = split(text, lines, "\r")
    for (i = 1; i <= count; i++) if (lines[i] !~ /^[ \t]*(#|$)/) read_line(without_comment(lines[i]), depth)
}

# The line without a comment at its end, by the server's rule: `#` begins one where no further value is needed.
function without_comment(line,    i, words, count) {
    for (i = 2; i <= length(line); i++) {
        if (substr(line, i - 1, 2) !~ /^[ \t]#$/) continue
        count = split_words(substr(line, 1, i - 1), words)
        if (count < 2 || count < needed_words(tolower(words[1]), tolower(words[2]))) continue
        if (tolower(words[1]) != "user" || substr(line, i + 1, 1) ~ /^[ \t#]?$/) return substr(line, 1, i - 1)
    }
    return line
}

function needed_words(name, option) {
    if (name != "sentinel") return name == "rename-command" ? 3 : 2
    if (option == "monitor") return 6
    if (option ~ /^(known-|rename-command$)/) return 5
    return option ~ /^(announce|deny|sentinel|current|myid|resolve)/ ? 3 : 4
}

function read_line(line, depth,    words, name) {
    if (split_words(line, words) == 2) name = tolower(words[1])
    if (name == "include") read_matching(absolute(words[2]), depth + 1)
    else if (name == "dir") print "dir " quote(dir = absolute(words[2]))
    else print normal_line(line)
}

function read_matching(pattern, depth,    command, i, c, path) {
    if (!index(pattern, "*") && !index(pattern, "?") && !index(pattern, "[")) { read_file(pattern, depth); return }
    for (i = 1; i <= length(pattern); i++) {
        c = substr(pattern, i, 1)
        command = command (c ~ /[A-Za-z0-9]/ || index("*?[]!-/", c) ? c : "\\" c)
    }
    command = "for f in " command "; do if [ -f \"$f\" ]; then printf '%s\\n' \"$f\"; fi; done"
    while ((command | getline path) > 0) read_file(path, depth)
    close(command)
}
