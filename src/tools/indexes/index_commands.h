/*
 * The tools move search indexes as the FT.* commands that create or change them. A *command* is its
 * words, each with its size. A *list* is a sequence of commands, each with its size, in which an
 * index precedes its aliases and synonyms. All synonyms of an index are one FT._SYNREPLACE, except
 * in a stream of changes. Nothing here does I/O.
 */
#ifndef TOOLS_INDEXES_INDEX_COMMANDS_H
#define TOOLS_INDEXES_INDEX_COMMANDS_H

#include "redis/state/resp/resp_client.h"
#include "search/state/definitions/catalog.h"
#include "store/encoding/losses.h"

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
void index_list_add_removal(struct buf *list, enum catalog_kind kind, struct slice name);

/* Adds a command that is a RESP array. */
void index_list_add_request(struct buf *list, struct response request);

/* Adds the commands for a record (types/dump/index_record.h), unless that is malformed.
 * Keys get new revisions when they are copied, so only a stream may keep SKIPINITIALSCAN. */
bool index_list_add_record(struct buf *list, struct slice record, bool is_streamed);

/* Adds the loss that a record has when it is not streamed. */
void index_record_find_loss(struct slice record, struct losses *losses);

/* Adds the loss of an index whose SKIPINITIALSCAN is omitted. `losses` may be NULL. */
void index_lose_coverage(struct slice name, struct losses *losses);

/* from_rdb.c: adds RediSearch's definitions (types/rdb/file.h), without SKIPINITIALSCAN. Returns
 * false, and adds no command, if the encoding is unknown. */
bool index_list_add_rdb(struct buf *list, unsigned version, struct slice fields,
                        struct losses *losses);

/* from_info.c: adds the index that FT.INFO of Redis or Valkey describes. That reply lacks aliases,
 * synonyms, TEMPORARY, PHONETIC, EF_RUNTIME and EPSILON. */
void index_list_add_info(struct buf *list, struct slice name, struct response info);

/* `pairs` are sized words that alternate between a group and a term. */
void index_list_add_synonyms(struct buf *list, struct slice index, struct slice pairs);

/* Adds the synonyms in a reply to FT.SYNDUMP in RESP2, if it has any. */
void index_list_add_dump(struct buf *list, struct slice index, struct response dump);

/* Adds a reply to KV.INDEXES, in which each group has its own command. */
void index_list_add_requests(struct buf *list, struct response requests);

/* Adds a command in a form that Redis accepts, which can only add synonyms. */
void index_list_add_portable(struct buf *list, const struct index_command *command);

static inline void index_put_word(struct buf *words, const char *word)
{
    buf_put_sized(words, slice_of_string(word));
}

static inline bool index_command_is_alias(const struct index_command *command)
{
    return slice_is_word(command->verb, "ft.aliasupdate");
}

static inline bool index_command_is_synonyms(const struct index_command *command)
{
    return slice_is_word(command->verb, "ft._synreplace");
}

/* These two take an FT.CREATE, FT.ALIASUPDATE or FT._SYNREPLACE. The noun is for messages. */
enum catalog_kind index_command_kind(const struct index_command *command);
const char *index_command_noun(const struct index_command *command);

/* Returns the name of the index that the command concerns. */
struct slice index_command_index(const struct index_command *command);

/* Appends the command in RESP. */
void index_command_put_request(const struct index_command *command, struct buf *out);

/* compare.c: whether kvapp accepts the arguments of an FT.CREATE or FT._SYNREPLACE. Returns
 * true for other commands. */
bool index_command_is_supported(const struct index_command *command, struct search_error *error);

/* compare.c: whether two commands of one kind agree in all that FT.INFO and FT.SYNDUMP show. */
bool index_commands_agree(const struct index_command *first, const struct index_command *second);

/* The same for two FT._SYNREPLACE. */
bool index_synonyms_agree(const struct index_command *first, const struct index_command *second);

#endif
