/* Reads a server's INFO. A field that an older server lacks reads as empty, or as 0. */
#ifndef TOOLS_SHELL_STATUS_INFO_H
#define TOOLS_SHELL_STATUS_INFO_H

#include "tools/connection/links.h"

/* `sections` are separated by spaces. The reply is valid until the link's next call. */
bool info_ask(struct redis_link *link, const char *sections, struct kvapp_reply *ret_info);

struct slice info_text(const struct kvapp_reply *info, const char *field);
uint64_t info_number(const struct kvapp_reply *info, const char *field);

#endif
