#include "tools/common/terminal.h"

#include "base/bytes.h"
#include "base/escape.h"
#include "config/program/interrupt.h"

#include <stdarg.h>

enum { ANSWER_SIZE = 4096 }; /* fits a terminal's longest line, so no rest is read as a command */

bool question_is_possible(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool question_ask(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputs(" [y/N] ", stderr);
    char answer[ANSWER_SIZE];
    if (!interrupt_read_line(STDIN_FILENO, answer, sizeof answer)) {
        (void)fputc('\n', stderr);
    }
    return slice_is_one_of(slice_of_string(answer), "y yes");
}

/* ---- suggested commands ---- */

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
