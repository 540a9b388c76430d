#include "cluster/protections/shared_names.h"

#include "base/fixed_text.h"
#include "io/address.h"

#include <inttypes.h>
#include <strings.h>

/* Takes the first name off a list. Returns false if the list is empty. */
static bool next_name(struct slice *list, char ret_name[ADDRESS_SIZE_MAX])
{
    if (list->size == 0) {
        return false;
    }
    const uint8_t *comma = memchr(list->data, ',', list->size);
    const size_t size = comma == NULL ? list->size : (size_t)(comma - list->data);
    const size_t taken = comma == NULL ? size : size + 1;
    text_copy(ret_name, ADDRESS_SIZE_MAX, slice_of(list->data, size));
    *list = slice_of(list->data + taken, list->size - taken);
    return true;
}

/* As in TLS, a wildcard stands for exactly one label. */
static bool covers(const char *pattern, const char *name)
{
    const char *domain = strchr(name, '.');
    return strcasecmp(pattern, name) == 0 ||
           (pattern[0] == '*' && domain != NULL && strcasecmp(pattern + 1, domain) == 0);
}

static bool list_covers(struct slice list, const char *name)
{
    char pattern[ADDRESS_SIZE_MAX];
    while (next_name(&list, pattern)) {
        if (covers(pattern, name)) {
            return true;
        }
    }
    return false;
}

static const char *host_of(const struct member_value *member, char room[ADDRESS_SIZE_MAX])
{
    char port[PORT_TEXT_SIZE_MAX];
    return address_split(member->address, room, port) ? room : "";
}

static bool share_host(const struct member_value *one, const struct member_value *other)
{
    char one_host[ADDRESS_SIZE_MAX];
    char other_host[ADDRESS_SIZE_MAX];
    return strcasecmp(host_of(one, one_host), host_of(other, other_host)) == 0;
}

/* Whether all other members are on one host, and this member is not. Then the names that they share
 * may be aliases of that host. */
static bool is_apart(const struct member_values *values, const struct member_value *member,
                     const struct member_value *other)
{
    for (const struct member_value *at = values->at; at < values->at + values->count; at++) {
        if (share_host(at, other) == (at == member)) {
            return false;
        }
    }
    return true;
}

/* Whether only this member lacks the name, and the name does not stand for a member's host. */
static bool is_missing(const struct member_values *values, const struct member_value *member,
                       const char *name)
{
    char host[ADDRESS_SIZE_MAX];
    for (const struct member_value *at = values->at; at < values->at + values->count; at++) {
        if (list_covers(at->value, name) == (at == member) || covers(name, host_of(at, host))) {
            return false;
        }
    }
    return !address_host_is_loopback(name);
}

/* Appends the names that the member lacks, separated by commas. */
static void put_missing(const struct member_values *values, const struct member_value *member,
                        struct buf *out)
{
    char name[ADDRESS_SIZE_MAX];
    for (const struct member_value *at = values->at; at < values->at + values->count; at++) {
        if (at == member || slice_equal(at->value, member->value) || is_apart(values, member, at)) {
            continue;
        }
        for (struct slice list = at->value; next_name(&list, name);) {
            if (is_missing(values, member, name) && !list_covers(buf_slice(out), name)) {
                buf_print(out, "%s%s", out->size == 0 ? "" : ",", name);
            }
        }
    }
}

uint64_t shared_names_explain(const struct member_values *values, struct buf *out)
{
    uint64_t first = 0;
    /* With only one other member, the names of its host would look shared. */
    for (size_t i = 0; values->count > 2 && i < values->count; i++) {
        struct buf missing = {0};
        put_missing(values, &values->at[i], &missing);
        if (missing.size > 0) {
            buf_print(out,
                      "%sthe certificate of node %" PRIu64 " lacks %.*s, which all others have",
                      first == 0 ? "" : "; ", values->at[i].id, SLICE_ARGS(buf_slice(&missing)));
            first = first == 0 ? values->at[i].id : first;
        }
        buf_done(&missing);
    }
    return first;
}
