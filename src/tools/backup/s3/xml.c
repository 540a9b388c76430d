#include "tools/backup/s3/xml.h"

#include "base/memory.h"

#include <stdio.h>
#include <string.h>

enum { TAG_SIZE = 64 };

bool xml_has_whole(const char *text, const char *name)
{
    char tag[TAG_SIZE];
    (void)snprintf(tag, sizeof tag, "</%s>", name);
    if (strstr(text, tag) != NULL) {
        return true;
    }
    const int size = snprintf(tag, sizeof tag, "<%s", name);
    const char *begin = strstr(text, tag);
    const char *end = begin == NULL ? NULL : strchr(begin, '>');
    return end != NULL && end[-1] == '/' && (begin[size] == ' ' || begin[size] == '/');
}

/* Returns the character at *at, which may be an entity, and moves past it. */
static char next_character(const char **at)
{
    static const struct {
        const char *text;
        char character;
    } entities[] = {
        {"&amp;", '&'},   {"&lt;", '<'},  {"&gt;", '>'},   {"&quot;", '"'},
        {"&apos;", '\''}, {"&#34;", '"'}, {"&#39;", '\''},
    };
    for (size_t i = 0; **at == '&' && i < sizeof entities / sizeof entities[0]; i++) {
        const size_t size = strlen(entities[i].text);
        if (strncmp(*at, entities[i].text, size) == 0) {
            *at += size;
            return entities[i].character;
        }
    }
    return *(*at)++;
}

char *xml_next(const char **at, const char *name)
{
    char tag[TAG_SIZE];
    const int tag_size = snprintf(tag, sizeof tag, "<%s>", name);
    const char *begin = strstr(*at, tag);
    if (begin == NULL) {
        return NULL;
    }
    *at = begin + tag_size;
    char *text = memory_new(1, strcspn(*at, "<") + 1);
    for (size_t size = 0; **at != '<' && **at != '\0'; size++) {
        text[size] = next_character(at);
    }
    return text;
}
