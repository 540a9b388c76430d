/*
 * The commands that ACL rules can name, their categories, and sets of commands.
 *
 * A command's number is its position in the sorted list of names. The numbers differ between
 * versions of kvapp, so they are never stored.
 */
#ifndef STORE_USERS_COMMAND_SET_H
#define STORE_USERS_COMMAND_SET_H

#include "store/encoding/command_row.h"

enum {
    ACCESS_COMMANDS_MAX = 640,
    ACCESS_NONE = -1, /* no such command, or no such category */
};

struct access_command {
    char name[sizeof((struct command_row *)NULL)->name];
    uint32_t categories; /* a bit for each */
    bool is_in_kvapp;
    bool is_in_redis;
};

struct access_commands {
    struct access_command all[ACCESS_COMMANDS_MAX]; /* in the order of their names */
    size_t count;
};

/* Commands of redis-server 7.0.15 that have the same categories: redis_commands.c. */
struct redis_commands {
    const char *categories; /* words, as in struct command_row; NULL after the last commands */
    const char *names;
};

extern const struct redis_commands redis_commands[];

/* Adds a command of kvapp. */
void access_commands_add(struct access_commands *commands, const struct command_row *row);

/* Adds the commands of Redis that are missing, and notes which ones Redis has. */
void access_commands_add_redis(struct access_commands *commands);

/* These return the number of a command, given its name (case-insensitive) or row; or
 * ACCESS_NONE. */
int access_command_named(const struct access_commands *commands, struct slice name);
int access_command_of(const struct access_commands *commands, const struct command_row *row);

/* Whether only later versions of Redis have this command, or this category after an "@". */
bool access_is_foreign(struct slice name);

/* Whether the command has subcommands. */
bool access_has_subcommands(const struct access_commands *commands, int command);

/* Returns the name of a category, such as "read", or NULL after the last one. Categories are
 * ordered as in ACL CAT. */
const char *access_category_name(size_t category);

/* Returns the number of a category, matched case-insensitively, or ACCESS_NONE. */
int access_category_named(struct slice name);

/* Returns a command's categories as a bit mask. They are derived from its flags and its group.
 * Categories that the row lists replace those of the group. */
uint32_t access_categories(const struct command_row *row);

/* ---- sets ---- */

struct command_set {
    uint64_t bits[ACCESS_COMMANDS_MAX / 64];
};

static inline bool command_set_has(const struct command_set *set, int command)
{
    return (set->bits[command / 64] >> (command % 64) & 1) != 0;
}

/* Adds or removes a command with its subcommands. */
void command_set_change(struct command_set *set, const struct access_commands *commands,
                        int command, bool is_added);

/* Adds or removes the commands of a category, and the subcommands of each. */
void command_set_change_category(struct command_set *set, const struct access_commands *commands,
                                 int category, bool is_added);

/* Adds all commands. */
void command_set_fill(struct command_set *set, const struct access_commands *commands);

#endif
