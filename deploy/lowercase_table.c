/*
 * Writes a C source that replaces utf8proc_tolower in the static program. kvapp uses no other
 * function of utf8proc, whose tables of all Unicode properties take more than 300 KB.
 *
 * The replacement stores utf8proc's own results, for the blocks of characters that have any.
 */
#include <stdbool.h>
#include <stdio.h>
#include <utf8proc.h>

enum { CHARACTERS = 0x110000, BLOCK_SIZE = 128 };

static bool has_uppercase(int first)
{
    for (int character = first; character < first + BLOCK_SIZE; character++) {
        if (utf8proc_tolower(character) != character) {
            return true;
        }
    }
    return false;
}

int main(void)
{
    (void)puts("static const int *const blocks[] = {");
    for (int first = 0; first < CHARACTERS; first += BLOCK_SIZE) {
        if (has_uppercase(first)) {
            (void)printf("    [%d] = (const int[]){", first / BLOCK_SIZE);
            for (int character = first; character < first + BLOCK_SIZE; character++) {
                (void)printf("%d,", utf8proc_tolower(character));
            }
            (void)puts("},");
        }
    }
    (void)printf("};\n"
                 "int __wrap_utf8proc_tolower(int c);\n"
                 "int __wrap_utf8proc_tolower(int c)\n"
                 "{\n"
                 "    const unsigned i = (unsigned)c / %d;\n"
                 "    return i < sizeof blocks / sizeof *blocks && blocks[i] != 0\n"
                 "               ? blocks[i][(unsigned)c %% %d] : c;\n"
                 "}\n",
                 BLOCK_SIZE, BLOCK_SIZE);
    return fflush(stdout) != 0;
}
