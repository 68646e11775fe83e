# Prints the server's options in $TEXT as configuration lines. $SOURCE names them in errors.

BEGIN {
    count = split_words(ENVIRON["TEXT"], words)
    # Other images only split at blanks, so a quote within a word is part of a password.
    if (count < 0 && ENVIRON["TEXT"] !~ /(^|[ \t\n])["']/) count = split(ENVIRON["TEXT"], words)
    if (count < 0) fail(ENVIRON["SOURCE"] ": a quote is not closed")
    for (i = 1; i <= count; i++) {
        word = words[i]
        if (word == "-" && (i == 1 || i == count)) continue
        # The word after an option is its value, even if it looks like an option. Two options may stand alone.
        if (word ~ /^--/ && (!needs_value || line == "save" || line == "sentinel")) {
            end_line()
            line = substr(word, 3)
            needs_value = line !~ /[^ \t][ \t]+[^ \t]/
        } else {
            if (line == "") fail(ENVIRON["SOURCE"] ": the first word must be an option, such as --maxmemory")
            line = line " " quote(word)
            needs_value = 0
        }
    }
    end_line()
}

function end_line() {
    if (line == "save") print "save \"\""
    else if (line != "" && line != "sentinel") print normal_line(line)
}
