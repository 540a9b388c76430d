#include "store/users/command_set.h"

#include "base/assert.h"
#include "store/values/value_kind.h"

enum { CATEGORY_FAST = 14, CATEGORY_SLOW }; /* indexes of `categories` */

/* In the order of redis-server, on which the description of a user depends. A category has the
 * commands with its flag, or those of its group. */
static const struct {
    const char *name;
    enum command_row_flag flag;
    const char *group;
} categories[] = {
    {"keyspace", .group = "generic"},
    {"read", .flag = ROW_READS},
    {"write", .flag = ROW_WRITES},
    {"set", .group = "set"},
    {"sortedset", .group = "sorted-set"},
    {"list", .group = "list"},
    {"hash", .group = "hash"},
    {"string", .group = "string"},
    {"bitmap", .group = "bitmap"},
    {"hyperloglog", .group = "hyperloglog"},
    {"geo", .group = "geo"},
    {"stream", .group = "stream"},
    {"pubsub", .flag = ROW_PUBSUB},
    {"admin", .flag = ROW_ADMIN},
    [CATEGORY_FAST] = {"fast", .flag = ROW_FAST},
    [CATEGORY_SLOW] = {.name = "slow"}, /* all that are not fast */
    {"blocking", .flag = ROW_BLOCKING},
    {"dangerous", .flag = ROW_ADMIN},
    {"connection", .group = "connection"},
    {"transaction", .group = "transactions"},
    {"scripting", .group = "scripting"},
};

/* Each type that Redis 7.0 lacks has a further category, with the name of its group. Suggestion
 * dictionaries share theirs with the other commands of the search module. */
enum {
    OWN_CATEGORIES = sizeof categories / sizeof categories[0],
    CATEGORIES = OWN_CATEGORIES + LATER_TYPES,
};

STATIC_CHECK(CATEGORIES <= 32, "each has a bit");

const char *access_category_name(size_t category)
{
    if (category < OWN_CATEGORIES) {
        return categories[category].name;
    }
    const size_t type = category - OWN_CATEGORIES + LATER_TYPE_FIRST;
    return type == TYPE_SUGGESTIONS ? SEARCH_MODULE
           : type < VALUE_TYPES     ? value_kinds[type]->group
                                    : NULL;
}

int access_category_named(struct slice name)
{
    for (int i = 0; i < CATEGORIES; i++) {
        if (slice_is_word(name, access_category_name((size_t)i))) {
            return i;
        }
    }
    return ACCESS_NONE;
}

/* Reads names of categories, such as "keyspace dangerous". */
static uint32_t read_categories(const char *names)
{
    uint32_t bits = 0;
    struct slice name;
    while (slice_next_word(&names, &name)) {
        const int category = access_category_named(name);
        CHECK(category != ACCESS_NONE);
        bits |= UINT32_C(1) << category;
    }
    return bits;
}

uint32_t access_categories(const struct command_row *row)
{
    uint64_t flags = row->flags;
    uint32_t bits = UINT32_C(1) << ((flags & ROW_FAST) != 0 ? CATEGORY_FAST : CATEGORY_SLOW);
    if (row->categories != NULL) {
        bits |= read_categories(row->categories);
    }
    if ((flags & ROW_CONTAINER) != 0) {
        return bits; /* The subcommands have the other categories. */
    }
    /* Users who may read or write keys may not manage the server or run scripts by that. */
    if ((flags & ROW_ADMIN) != 0) {
        flags &= ~(uint64_t)(ROW_READS | ROW_WRITES);
    } else if (strcmp(row->group, "scripting") == 0 || strcmp(row->group, "cluster") == 0) {
        flags &= ~(uint64_t)ROW_READS;
    }
    for (size_t i = 0; i < OWN_CATEGORIES; i++) {
        const char *group = row->categories == NULL ? categories[i].group : NULL;
        const bool is_of_group =
            group != NULL && group[0] == row->group[0] && strcmp(row->group, group) == 0;
        bits |= (uint32_t)(is_of_group || (flags & categories[i].flag) != 0) << i;
    }
    for (size_t i = OWN_CATEGORIES; row->categories == NULL && access_category_name(i) != NULL;
         i++) {
        bits |= (uint32_t)(strcmp(row->group, access_category_name(i)) == 0) << i;
    }
    return bits;
}

/* ---- commands ---- */

/* Compares as strncasecmp does, if `lower` has no capital letters, but most names differ in the
 * first letter and need no call. */
static bool comes_before(const char *lower, struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        const int letter =
            name.data[i] + (name.data[i] >= 'A' && name.data[i] <= 'Z' ? 'a' - 'A' : 0);
        if (lower[i] != letter || letter == '\0') {
            return lower[i] < letter;
        }
    }
    return false;
}

/* Returns how many names come before this one. */
static size_t place_of(const struct access_commands *commands, struct slice name)
{
    size_t from = 0;
    size_t to = commands->count;
    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        const char *other = commands->all[middle].name;
        if (comes_before(other, name)) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

static bool has_name_at(const struct access_commands *commands, size_t place, struct slice name)
{
    return place < commands->count && name.size > 0 &&
           slice_is_word(name, commands->all[place].name);
}

/* Returns the command with a name, which is added if it is missing. */
static struct access_command *find_or_add(struct access_commands *commands, struct slice name)
{
    const size_t place = place_of(commands, name);
    struct access_command *command = &commands->all[place];
    if (has_name_at(commands, place, name)) {
        return command;
    }
    CHECK(commands->count < ACCESS_COMMANDS_MAX && name.size < sizeof command->name);
    const size_t behind = (size_t)(&commands->all[commands->count++] - command);
    memmove(command + 1, command, behind * sizeof *command);
    *command = (struct access_command){.categories = 0};
    memcpy(command->name, name.data, name.size);
    return command;
}

void access_commands_add(struct access_commands *commands, const struct command_row *row)
{
    struct access_command *command = find_or_add(commands, slice_of_string(row->name));
    command->categories = access_categories(row);
    command->is_in_kvapp = true;
}

void access_commands_add_redis(struct access_commands *commands)
{
    for (const struct redis_commands *alike = redis_commands; alike->names != NULL; alike++) {
        const char *names = alike->names;
        struct slice name;
        while (slice_next_word(&names, &name)) {
            struct access_command *command = find_or_add(commands, name);
            command->is_in_redis = true;
            if (!command->is_in_kvapp) {
                command->categories = read_categories(alike->categories);
            }
        }
    }
}

int access_command_named(const struct access_commands *commands, struct slice name)
{
    const size_t place = place_of(commands, name);
    return has_name_at(commands, place, name) ? (int)place : ACCESS_NONE;
}

int access_command_of(const struct access_commands *commands, const struct command_row *row)
{
    return access_command_named(commands, slice_of_string(row->name));
}

/* Returns the number of the first subcommand after number `after`, or ACCESS_NONE. */
static int next_subcommand(const struct access_commands *commands, int command, int after)
{
    const char *name = commands->all[command].name;
    const size_t size = strlen(name);
    for (size_t i = (size_t)after + 1; i < commands->count; i++) {
        const char *other = commands->all[i].name;
        if (strncmp(other, name, size) != 0) {
            break;
        }
        if (other[size] == '|') {
            return (int)i;
        }
    }
    return ACCESS_NONE;
}

bool access_has_subcommands(const struct access_commands *commands, int command)
{
    return next_subcommand(commands, command, command) != ACCESS_NONE;
}

/* ---- sets ---- */

static void set_bit(struct command_set *set, size_t command, bool is_added)
{
    const uint64_t bit = UINT64_C(1) << (command % 64);
    uint64_t *word = &set->bits[command / 64];
    *word = is_added ? *word | bit : *word & ~bit;
}

void command_set_change(struct command_set *set, const struct access_commands *commands,
                        int command, bool is_added)
{
    for (int i = command; i != ACCESS_NONE; i = next_subcommand(commands, command, i)) {
        set_bit(set, (size_t)i, is_added);
    }
}

void command_set_change_category(struct command_set *set, const struct access_commands *commands,
                                 int category, bool is_added)
{
    for (size_t i = 0; i < commands->count; i++) {
        if ((commands->all[i].categories >> category & 1) != 0) {
            command_set_change(set, commands, (int)i, is_added);
        }
    }
}

void command_set_fill(struct command_set *set, const struct access_commands *commands)
{
    for (size_t i = 0; i < commands->count; i++) {
        set_bit(set, i, true);
    }
}
