#include "tools/common/shell_quote.h"

#include <string.h>

static void print_quoted(FILE *out, const char *prefix, const char *word)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+,-./:=@_";
    const char *quote = word[0] != '\0' && word[strspn(word, plain)] == '\0' ? "" : "'";
    (void)fprintf(out, " %s%s", quote, prefix);
    for (const char *at = word; *at != '\0'; at++) {
        (void)fprintf(out, "%c%s", *at, *at == '\'' ? "\\''" : "");
    }
    (void)fputs(quote, out);
}

void shell_quote_print(FILE *out, const char *word)
{
    print_quoted(out, "", word);
}

void shell_quote_print_path(FILE *out, const char *path)
{
    print_quoted(out, path[0] == '-' ? "./" : "", path);
}
