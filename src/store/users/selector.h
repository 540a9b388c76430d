/*
 * A selector: which commands, keys and channels may be used together. Every user has one, and may
 * have more, which are written in parentheses in its rules. A request needs only one selector that
 * allows all of it.
 *
 * The rules are those of Redis's ACL SETUSER:
 *
 *     +get -get +client|list +@read -@read +@all -@all      commands and categories
 *     +select|0                                             a command with this first argument
 *     ~key* %R~read* %W~written*                            patterns of keys
 *     &channel*                                             patterns of channels
 *     allkeys resetkeys allchannels resetchannels allcommands nocommands
 */
#ifndef STORE_USERS_SELECTOR_H
#define STORE_USERS_SELECTOR_H

#include "store/users/command_set.h"

/* What is wrong with a rule. access_error_text has the texts of redis-server. */
enum access_error {
    ACCESS_OK,
    ACCESS_SYNTAX,
    ACCESS_UNKNOWN_COMMAND,
    ACCESS_BAD_HASH,
    ACCESS_HAS_SUBCOMMAND, /* a first argument of a subcommand */
    ACCESS_TOO_LARGE,
    /* The following errors depend on the user's current rules. */
    ACCESS_HAS_ALL_KEYS,
    ACCESS_HAS_ALL_CHANNELS,
    ACCESS_NO_SUCH_PASSWORD,
};

enum key_permission {
    KEY_READ = 1 << 0,
    KEY_WRITE = 1 << 1,
    KEY_READ_WRITE = KEY_READ | KEY_WRITE,
};

struct selector {
    bool has_all_keys;
    bool has_all_channels;
    struct buf keys;     /* permissions u8 and pattern, sized */
    struct buf channels; /* patterns, each sized */

    /* The rules about commands, in their order: "+@all" or not, and then those that change the set,
     * each sized. A rule that a later one replaces is left out. */
    bool has_later_commands; /* "+@all": also commands of later versions */
    struct buf commands;

    /* What these rules mean for the commands of this server. Empty if there is no table of them. */
    struct command_set allowed;
    struct buf first_arguments; /* command u16 and argument, sized */
};

void selector_done(struct selector *selector);
void selector_copy(struct selector *selector, const struct selector *from);

/*
 * Applies one rule to the selector. If `commands` is NULL, any command name is accepted and
 * `allowed` stays empty. The state machine uses this to store rules regardless of which commands a
 * version has.
 */
enum access_error selector_apply(struct selector *selector, struct slice rule,
                                 const struct access_commands *commands);

/* Computes `allowed` and `first_arguments` again, from the rules that the selector keeps. */
void selector_compile(struct selector *selector, const struct access_commands *commands);

/* These append the patterns as space-separated rules; nothing if everything is allowed. */
void selector_put_keys(const struct selector *selector, struct buf *out);
void selector_put_channels(const struct selector *selector, struct buf *out);

/* Whether the text contains whitespace or a zero byte, which names and patterns must not. */
bool access_has_blanks(struct slice text);

/* Whether two strings are equal, ignoring case. */
bool access_is_same_word(struct slice one, struct slice other);

#endif
