#include "tools/common/exit_status.h"

#include "base/bytes.h"

#include <stdarg.h>
#include <stdio.h>

int tool_error(const char *subcommand, enum exit_status exit_status, const char *format, ...)
{
    struct buf message = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprint(&message, format, arguments);
    va_end(arguments);
    buf_put_u8(&message, 0);
    (void)fprintf(stderr, "kvapp %s: %s\n", subcommand, (const char *)message.data);
    buf_done(&message);
    return (int)exit_status;
}
