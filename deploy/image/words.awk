# Functions for the words of configuration lines. Other awk programs here are appended to this one.
#
# A word in normal form has no blank: it is bare, or in double quotes with \xHH for blanks, quotes and backslashes.
# So lines in normal form can be compared as text, and split at blanks.

BEGIN { for (n = 1; n < 256; n++) code[sprintf("%c", n)] = n }

function fail(message) {
    print "reprise: " message | "cat >&2"
    close("cat >&2")
    exit 1
}

# The normal form of a word.
function quote(text,    i, c, out) {
    if (text ~ /^[-A-Za-z0-9_.,:\/@*+~&#=]+$/) return text
    for (i = 1; i <= length(text); i++) {
        c = substr(text, i, 1)
        out = out (code[c] <= 32 || c == "\"" || c == "\\" ? sprintf("\\x%02x", code[c]) : c)
    }
    return "\"" out "\""
}

function hex_digit(c) { return index("0123456789abcdef", tolower(c)) - 1 }

# Splits a line as the server does. Returns the number of words, or -1 if a quote is not closed.
function split_words(line, words,    count, i, c, after, open, inside) {
    count = 0
    for (i = 1; i <= length(line); i++) {
        c = substr(line, i, 1)
        if (open == "" && index(" \t\r\n", c)) { inside = 0; continue }
        if (!inside) { inside = 1; words[++count] = "" }
        after = substr(line, i + 1, 1)
        if (open == "" && (c == "\"" || c == "'")) { open = c; continue }
        if (c == open) { open = ""; continue }
        if (c == "\\" && open == "\"" && substr(line, i + 1, 3) ~ /^x[0-9A-Fa-f][0-9A-Fa-f]$/) {
            c = sprintf("%c", 16 * hex_digit(substr(line, i + 2, 1)) + hex_digit(substr(line, i + 3, 1)))
            i += 3
        } else if (c == "\\" && (open == "\"" || (open == "'" && after == "'"))) {
            c = index("nrtba", after) ? substr("\n\r\t\b\a", index("nrtba", after), 1) : after
            i++
        }
        words[count] = words[count] c
    }
    return open == "" ? count : -1
}

# The normal form of a line. One with an open quote stays as it is: the server will say what is wrong with it.
function normal_line(line,    words, count, i) {
    count = split_words(line, words)
    if (count < 1) return line
    line = quote(tolower(words[1]))
    for (i = 2; i <= count; i++) line = line " " quote(words[i])
    return line
}

# The text of a word in normal form.
function unquote(word,    words) { return split_words(word, words) == 1 ? words[1] : "" }

# A `user` line with this password in place of its own; without any if it is empty.
function with_password(line, password) {
    return line (password == "" ? " nopass" : " resetpass " quote(">" password))
}
