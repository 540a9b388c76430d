#include "cluster/protections/differences.h"

#include "cluster/node.h"
#include "cluster/protections/shared_names.h"
#include "wire/peer_frames/protections.h"

#include <inttypes.h>
#include <stdio.h>

enum { VALUES_SIZE_MAX = 440 }; /* The rest of a sentence is for the option and the remedy. */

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
    return values->count == newest_members(node)->count && group_of(values, 0) == everyone(values);
}
