#include "tools/common/question.h"

#include "base/bytes.h"
#include "config/program/interrupt.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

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
