# Prints the source that node.wasm compiles of a crate: `awk -f compiled.awk src/lib.rs`. It follows `mod`
# declarations, and omits comment lines and the items whose `cfg` is known to be off. Items are delimited
# by rustfmt's indentation; whatever is not recognised is kept.

BEGIN {
    off = "(test|doc|feature = \"(fuzzing|schema|simulation|std|testing)\")"
    condition = off "|(any|all)[(]" off "(, " off ")*[)]|not[(]target_arch = \"wasm32\"[)]"
    disabled = "^#[[]cfg[(](" condition ")[)][]]$"
    walk(ARGV[1])
}

function exists(file,    line, status) {
    status = (getline line < file)
    close(file)
    return status >= 0
}

function walk(file,    directory, line, text, indent, state, depth) {
    if (!exists(file)) {
        print "cannot read " file > "/dev/stderr"
        exit 1
    }
    print "== " file
    directory = file
    sub(/(\/lib|\/mod)?\.rs$/, "", directory)
    while ((getline line < file) > 0) {
        text = line
        sub(/^ +/, "", text)
        indent = length(line) - length(text)
        if (text == "" || text ~ /^\/\//) continue
        if (state == "attributes") {
            if (text !~ /^#[[].*[]]$/) state = "item"
            continue
        }
        if (state == "item" && (indent > depth || (indent == depth && text ~ /^[])}]/))) continue
        state = ""
        if (text ~ disabled) {
            state = "attributes"
            depth = indent
            continue
        }
        print line
        if (sub(/^(pub([(].*[)])? )?mod /, "", text) && sub(/;.*/, "", text)) {
            text = directory "/" text
            walk(exists(text ".rs") ? text ".rs" : text "/mod.rs")
        }
    }
    close(file)
}
