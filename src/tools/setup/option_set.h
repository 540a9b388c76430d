/* The options for a server's file. Options that are not set keep their defaults. */
#ifndef TOOLS_SETUP_OPTION_SET_H
#define TOOLS_SETUP_OPTION_SET_H

#include "base/address_list.h"
#include "config/option_table.h"

struct config_file;

struct option_set {
    char *at[OPTION_COUNT]; /* owned; NULL: not set */
};

/* Copies the value. NULL removes the option. */
void option_set_put(struct option_set *set, enum option_id id, const char *value);

/* Copies the options that are set in `other`. */
void option_set_put_all(struct option_set *set, const struct option_set *other);

/* Returns the number of an option or of its default, or 0. */
uint64_t option_set_number(const struct option_set *set, enum option_id id);

/* Sets node-id and bind. */
void option_set_put_member(struct option_set *set, const struct listed_member *member);

/* Whether an option belongs to one server, like its address and its certificate. */
bool option_identifies_server(enum option_id id);

/* Takes all other options from a server's file. */
void option_set_inherit(struct option_set *set, const struct config_file *file);

void option_set_done(struct option_set *set);

/* Returns an option whose value a configuration file cannot store, or NULL. */
const struct option *option_set_find_unwritable(const struct option_set *set);

/* Appends a line of a configuration file for each option. */
void option_set_write_lines(const struct option_set *set, struct buf *out);

/* Appends the options as words of a shell command, each after a space. */
void option_set_write_flags(const struct option_set *set, struct buf *out);

#endif
