#include "tools/shell/status/info.h"

#include "base/number.h"

enum { WORDS_MAX = 8 };

bool info_ask(struct redis_link *link, const char *sections, struct kvapp_reply *ret_info)
{
    struct slice words[WORDS_MAX] = {slice_of_string("INFO")};
    size_t count = 1;
    for (const char *at = sections; *at != '\0'; at += strspn(at, " ")) {
        CHECK(count < WORDS_MAX);
        words[count] = slice_of(at, strcspn(at, " "));
        at += words[count++].size;
    }
    const int status = redis_link_call(link, 0, words, count, ret_info);
    ret_info->status = status;
    return status == 0;
}

struct slice info_text(const struct kvapp_reply *info, const char *field)
{
    const struct slice name = slice_of_string(field);
    struct kvapp_value value;
    for (size_t cursor = 0; kvapp_reply_value(info, &cursor, &value);) {
        const struct slice line = slice_of(value.bytes, value.size);
        if (line.size > name.size && slice_has_prefix(line, name) && line.data[name.size] == ':') {
            return slice_of(line.data + name.size + 1, line.size - name.size - 1);
        }
    }
    return slice_of(NULL, 0);
}

uint64_t info_number(const struct kvapp_reply *info, const char *field)
{
    uint64_t number = 0;
    return number_parse_digits(info_text(info, field), &number) ? number : 0;
}
