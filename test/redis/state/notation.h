/*
 * The text form of requests, commands and replies in translate.txt. A word is its bytes, with \r \n
 * \\ and \xHH for invisible ones; "" is the empty word. A reply is the name of its status, such as
 * "OK" or "NOT_FOUND", and its parts:
 *
 *     more  revision=N  count=N  data=BYTES  stat=CREATE,MODIFY,VERSION,EXPIRES,NOW
 *     item=BYTES (size and bytes, into the data)  match=FIRST,LAST,FIRST,LAST (into the data)
 */
#ifndef TEST_REDIS_STATE_NOTATION_H
#define TEST_REDIS_STATE_NOTATION_H

#include "store/encoding/command.h"

enum {
    NOTATION_WORDS_MAX = 64,
};

/* Reads the words of a line. Their bytes are in `text`, which must outlive them. */
size_t notation_read_words(struct slice line, struct buf *text, struct slice *ret_words);

/* Reads replies with " | " between them, and encodes them as in the reply to a batch. */
void notation_read_replies(struct slice line, struct buf *replies);

/* Returns the status with a name, as in kvapp_err_name. */
int notation_status(struct slice name);

/* Reads a decimal number. A negative one wraps around. */
uint64_t notation_read_number(struct slice text);

/* Appends bytes in the form of a word; with `plain_blanks`, blanks are not escaped. */
void notation_put_bytes(struct buf *out, struct slice bytes, bool plain_blanks);

/* "put key=k value=v options=absent,return expiry=after:10000" */
void notation_put_command(struct buf *out, const struct command *command);

#endif
