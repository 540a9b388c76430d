/*
 * The tools move search indexes as the FT.* commands that create or change them. A *command* is its
 * words, each with its size. A *list* is a sequence of commands, each with its size, in which an
 * index precedes its aliases. Nothing here does I/O.
 */
#ifndef TOOLS_INDEXES_INDEX_COMMANDS_H
#define TOOLS_INDEXES_INDEX_COMMANDS_H

#include "protocol/resp/resp_client.h"
#include "state/search/error.h"

struct index_command {
    struct slice words; /* all of them */
    struct slice verb;
    struct slice name;       /* of the index or alias */
    struct reader arguments; /* after the name */
};

/* Takes the first command of a list. Returns false at its end. */
bool index_list_next(struct slice *list, struct index_command *ret_command);

/* Finds the command with the verb and name of `wanted`. */
bool index_list_find(struct slice list, const struct index_command *wanted,
                     struct index_command *ret_command);

/* `arguments` are sized words. */
void index_list_add(struct buf *list, const char *verb, struct slice name, struct slice arguments);
void index_list_add_alias(struct buf *list, struct slice alias, struct slice index);
void index_list_add_removal(struct buf *list, bool is_alias, struct slice name);

/* Adds a command that is a RESP array. */
void index_list_add_request(struct buf *list, struct response request);

/* Adds the command for a record (state/commands/dump/index_record.h), unless that is malformed.
 * Keys get new revisions when they are copied, so only a stream may keep SKIPINITIALSCAN. */
bool index_list_add_record(struct buf *list, struct slice record, bool is_streamed);

/* from_rdb.c: adds RediSearch's definitions (state/rdb/file.h). Synonyms become an FT.SYNUPDATE
 * without terms. Returns false, and adds nothing, if the encoding is unknown. */
bool index_list_add_rdb(struct buf *list, unsigned version, struct slice fields);

/* from_info.c: adds the index that a reply to FT.INFO describes. That reply lacks aliases,
 * synonyms, TEMPORARY, PHONETIC, EF_RUNTIME and EPSILON. */
void index_list_add_info(struct buf *list, struct slice name, struct response info);

static inline void index_put_word(struct buf *words, const char *word)
{
    buf_put_sized(words, slice_of_string(word));
}

static inline bool index_command_is_alias(const struct index_command *command)
{
    return slice_is_word(command->verb, "ft.aliasupdate");
}

/* Appends the command in RESP. */
void index_command_put_request(const struct index_command *command, struct buf *out);

/* compare.c: whether kvapp accepts an FT.CREATE. */
bool index_command_is_supported(const struct index_command *command, struct search_error *error);

/* compare.c: whether two FT.CREATE or FT.ALIASUPDATE agree in all that FT.INFO shows. */
bool index_commands_agree(const struct index_command *first, const struct index_command *second);

#endif
