#!/bin/sh
# embed.sh FILE...: writes a C source with the files' bytes: the table that pages.h declares.
set -eu

type_of() {
    case $1 in
    *.html) echo 'text/html; charset=utf-8' ;;
    *.css) echo 'text/css; charset=utf-8' ;;
    *.js) echo 'text/javascript; charset=utf-8' ;;
    *.svg) echo 'image/svg+xml' ;;
    *)
        echo "embed.sh: no content type is known for $1" >&2
        exit 1
        ;;
    esac
}

echo '#include "console/pages/pages.h"'
table=
number=0
for file in "$@"; do
    type=$(type_of "$file")
    echo "static const uint8_t file_${number}[] ="
    # A string compiles much faster than a list of numbers.
    od -An -v -tx1 "$file" | sed 's/ /\\x/g; s/.*/"&"/'
    echo '"";'
    table="$table    {\"/$(basename "$file")\", \"$type\", {file_$number, sizeof file_$number - 1}},
"
    number=$((number + 1))
done
printf 'const struct page_file page_files[] = {\n%s    {0},\n};\n' "$table"
