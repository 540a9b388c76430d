/* Errors quote users' text, so they are made safe for a reply and for the log. */
#include "search/state/error.h"

#include <stdarg.h>
#include <stdio.h>

void search_error_set(struct search_error *error, const char *format, ...)
{
    if (search_has_failed(error)) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error->text, sizeof error->text, format, arguments);
    va_end(arguments);
    for (char *at = error->text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ') {
            *at = ' ';
        }
    }
}
