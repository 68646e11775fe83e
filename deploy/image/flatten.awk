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
    for (i = 1; i <= count; i++) if (lines[i] !~ /^[ \t]*(#|$)/) read_line(lines[i], depth)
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
