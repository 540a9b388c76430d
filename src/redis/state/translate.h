/*
 * Translates Redis requests into commands of the store (store/commands/translation.h), and the
 * store's replies into Redis replies (store/commands/rendering.h).
 */
#ifndef REDIS_STATE_TRANSLATE_H
#define REDIS_STATE_TRANSLATE_H

#include "redis/state/handlers.h"
#include "store/commands/rendering.h"
#include "store/large_values/loans.h"

/* As command_translate. The request has passed redis_check. Appends the commands and the notes, and
 * sets *ret_form. Returns false if the request is invalid; then it has only appended an error, and
 * set the form's flags to FORM_EXCEEDS_LIMIT or 0. */
bool redis_translate(const struct command_row *row, const struct resp_request *request,
                     const struct translation_context *context, const struct resp_writer *writer,
                     struct buf *commands, struct buf *notes, struct reply_form *ret_form);

/* Whether the command is allowed in a script, or in a transaction that contains one. Commands that
 * return revisions are not, because a large script's revisions are known only when it is logged. */
static inline bool redis_runs_on_fork(const struct command_row *row)
{
    return (row->flags & ROW_SHOWS_REVISION) == 0;
}

/* Whether a read depends on keys that it does not name: a search, or SORT_RO with a pattern. */
bool reads_unnamed_keys(const struct command_row *row, const struct resp_request *request);

/* The position in a reply at which a loan's string is to be inserted. */
struct reply_gap {
    size_t at; /* offset in the writer's buffer */
    struct loan loan;
};

/* Takes the store's replies to one request and appends one value. Returns 0, or the status that it
 * has rendered as an error. */
int redis_render(const struct reply_form *form, struct store_replies *replies,
                 const struct rendering_context *context, const struct resp_writer *writer);

/* Appends the reply to PING, outside of subscriptions. */
void redis_render_ping(const struct resp_request *request, const struct resp_writer *writer);

/* Appends the reply to TIME. `now_ms` is the cluster time. */
void redis_render_time(uint64_t now_ms, const struct resp_writer *writer);

/* Appends the error for a status that is not about the command itself: "UNKNOWN ...", "OOM ...",
 * "CLUSTERDOWN ...", "TRYAGAIN ...". `sentence` explains it; NULL: the status's own sentence. */
void redis_error_of(int status, const char *sentence, const struct resp_writer *writer);

/* As redis_error_of, also for a status that is about the command or its key. */
void redis_error_of_command(int status, const struct resp_writer *writer);

#endif
