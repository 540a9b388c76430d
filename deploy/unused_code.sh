#!/bin/sh
# unused_code.sh CC...: writes a linker script that omits library code from the static program.
#
# kvapp never calls this code, but the libraries refer to it, so --gc-sections alone would keep it.
# The script redirects its functions to abort. List only code that no input can reach.
set -eu

compiler=$*

# omit LIBRARY PATTERN: omits the archive members whose names match the pattern.
omit() {
    symbols=$(nm -A -g --defined-only "$($compiler -print-file-name="lib$1.a")")
    echo "$symbols" | sed -nE "s/.*:($2)(\.c)?\.o:[0-9a-f]+ T (.*)/\3 = abort;/p"
}

# The strategies for compression levels above 3. src/storage/snapshot_format.c uses level 1.
omit zstd 'zstd_lazy|zstd_opt'
# `kvapp import` only decompresses.
omit lz4 lz4hc
# Search stems only UTF-8.
omit stemmer 'stem_ISO_.*|stem_KOI8_.*'
