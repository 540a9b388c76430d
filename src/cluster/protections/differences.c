#include "cluster/protections/differences.h"

#include "base/fixed_text.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/protections/protections.h"
#include "io/address.h"
#include "wire/peer_frames/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

enum { VALUES_SIZE_MAX = 440 }; /* The rest of a sentence is for the option and the remedy. */

/* ---- names in certificates ---- */

/*
 * Finds names, such as a load balancer's, that are in every member's certificate except one. Each
 * certificate also has names of its own host, which the others do not need.
 */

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

/* Each value is a list of names, separated by commas. Appends "the certificate of node 3 lacks
 * ...", and returns the id of the first such member; 0: there is none. */
static uint64_t shared_names_explain(const struct member_values *values, struct buf *out)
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

/* ---- options ---- */

static bool have_same_value(const struct member_values *values, size_t one, size_t other)
{
    return slice_equal(values->at[one].value, values->at[other].value);
}

/* Returns the members that have the same value as member `index`, as a set of bits. */
static unsigned group_of(const struct member_values *values, size_t index)
{
    unsigned group = 0;
    for (size_t i = 0; i < values->count; i++) {
        group |= have_same_value(values, i, index) ? 1u << i : 0;
    }
    return group;
}

static unsigned everyone(const struct member_values *values)
{
    return (1u << values->count) - 1;
}

/* Returns the index of a member whose value the others should get: the strictest value, or else
 * the most common one. */
static size_t find_model(const struct protection *protection, const struct member_values *values)
{
    for (size_t rank = 0; rank < PROTECTION_CHOICES_MAX; rank++) {
        const char *choice = protection->by_strictness[rank];
        for (size_t i = 0; choice != NULL && i < values->count; i++) {
            if (slice_equal(values->at[i].value, slice_of_string(choice))) {
                return i;
            }
        }
    }
    size_t model = 0;
    for (size_t i = 1; i < values->count; i++) {
        if (__builtin_popcount(group_of(values, i)) > __builtin_popcount(group_of(values, model))) {
            model = i;
        }
    }
    return model;
}

/* Appends "node 1, node 2 and node 3". */
static void put_members(const struct member_values *values, unsigned group, struct buf *out)
{
    while (group != 0) {
        buf_print(out, "node %" PRIu64, values->at[__builtin_ctz(group)].id);
        group &= group - 1;
        buf_print(out, "%s", group == 0 ? "" : __builtin_popcount(group) == 1 ? " and " : ", ");
    }
}

/* Appends "ignored on node 3; required on node 1 and node 2". The model comes last, because a long
 * text is truncated. */
static void put_groups(const struct member_values *values, size_t model, struct buf *out)
{
    for (unsigned left = everyone(values); left != 0;) {
        const unsigned others = left & ~group_of(values, model);
        const size_t first = others != 0 ? (size_t)__builtin_ctz(others) : model;
        buf_print(out, "%.*s on ", SLICE_ARGS(values->at[first].value));
        put_members(values, group_of(values, first), out);
        left &= ~group_of(values, first);
        buf_print(out, "%s", left == 0 ? "" : "; ");
    }
}

/* Describes how the values differ, and the remedy. Returns the id of a member that should be
 * changed, or 0 if all values are equal. */
static uint64_t explain(const struct protection *protection, const struct member_values *values,
                        struct buf *difference, struct buf *remedy)
{
    const size_t model = find_model(protection, values);
    const unsigned others = everyone(values) & ~group_of(values, model);
    if (others == 0) {
        return 0;
    }
    put_groups(values, model, difference);
    if (protection->remedy == NULL) {
        buf_print(remedy, "Set %s = %.*s on ", protection->option,
                  SLICE_ARGS(values->at[model].value));
        put_members(values, others, remedy);
    }
    return values->at[__builtin_ctz(others)].id;
}

static void compare(const struct protection *protection, const struct member_values *values,
                    struct differences *differences)
{
    struct buf difference = {0};
    struct buf remedy = {0};
    const uint64_t member = protection->is_name_list
                                ? shared_names_explain(values, &difference)
                                : explain(protection, values, &difference, &remedy);
    if (member != 0) {
        struct health_finding *finding = &differences->at[differences->count++];
        const bool is_cut = difference.size > VALUES_SIZE_MAX;
        difference.size = is_cut ? VALUES_SIZE_MAX : difference.size;
        finding->problem = HEALTH_PROTECTIONS;
        finding->member = member;
        (void)snprintf(finding->sentence, sizeof finding->sentence,
                       "the members differ in %s: %.*s%s. %.*s", protection->option,
                       SLICE_ARGS(buf_slice(&difference)), is_cut ? ".." : "",
                       SLICE_ARGS(protection->remedy != NULL ? slice_of_string(protection->remedy)
                                                             : buf_slice(&remedy)));
    }
    buf_done(&difference);
    buf_done(&remedy);
}

/* Adds a member's value to the column of each protection. Unknown options are ignored. */
static void add_member(const struct raft_member *member, struct slice payload,
                       struct member_values columns[PROTECTION_COUNT])
{
    struct peer_protections message;
    if (peer_protections_decode(payload, &message) != 0) {
        return; /* The member has sent none. */
    }
    for (size_t row = 0; row < PROTECTION_COUNT; row++) {
        const struct slice option = slice_of_string(protection_table[row].option);
        size_t i = 0;
        while (i < message.count && !slice_equal(message.at[i].option, option)) {
            i++;
        }
        if (i < message.count) {
            columns[row].at[columns[row].count++] =
                (struct member_value){member->id, member->address, message.at[i].value};
        }
    }
}

static void collect(const struct kvapp_node *node, struct member_values columns[PROTECTION_COUNT])
{
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        add_member(member, node->shared.callbacks->protections_of(node->peers, member->id),
                   columns);
    }
}

void differences_find(const struct kvapp_node *node, struct differences *ret_differences)
{
    struct member_values columns[PROTECTION_COUNT] = {0};
    collect(node, columns);
    ret_differences->count = 0;
    for (size_t row = 0; row < PROTECTION_COUNT; row++) {
        if (columns[row].count > 1) {
            compare(&protection_table[row], &columns[row], ret_differences);
        }
    }
}

bool differences_are_absent(const struct kvapp_node *node)
{
    struct differences differences;
    differences_find(node, &differences);
    return differences.count == 0;
}

bool differences_share_authorities(const struct kvapp_node *node)
{
    struct member_values columns[PROTECTION_COUNT] = {0};
    collect(node, columns);
    const struct member_values *values = &columns[protection_named("tls-ca") - protection_table];
    const struct raft_membership *members = newest_members(node);
    size_t voter_count = 0;
    size_t heard_count = 0;
    for (size_t i = 0; i < members->count; i++) {
        voter_count += members->members[i].voter;
    }
    for (size_t i = 0; i < values->count; i++) {
        heard_count += node_member(&node->core, values->at[i].id)->voter;
    }
    return 2 * heard_count > voter_count && group_of(values, 0) == everyone(values);
}
