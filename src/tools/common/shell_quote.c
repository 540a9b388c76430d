#include "tools/common/shell_quote.h"

#include "base/escape.h"

static void print_quoted(FILE *out, const char *prefix, const char *word)
{
    struct buf quoted = {0};
    escape_shell_word(word, &quoted);
    const int quote_size = quoted.data[0] == '\'';
    (void)fprintf(out, " %.*s%s%.*s", quote_size, "'", prefix, (int)quoted.size - quote_size,
                  (const char *)quoted.data + quote_size);
    buf_done(&quoted);
}

void shell_quote_print(FILE *out, const char *word)
{
    print_quoted(out, "", word);
}

void shell_quote_print_path(FILE *out, const char *path)
{
    print_quoted(out, path[0] == '-' ? "./" : "", path);
}

void shell_quote_print_option(FILE *out, const char *name, const char *value)
{
    struct buf word = {0};
    escape_shell_word(value, &word);
    (void)fprintf(out, " --%s%c%.*s", name, value[0] == '-' ? '=' : ' ',
                  SLICE_ARGS(buf_slice(&word)));
    buf_done(&word);
}
