/*
 * Tells users who bring a redis.conf, or the arguments of redis-server, what to write instead.
 * kvapp does not run with such a file: it would ignore most lines, including some that restrict
 * access. No message repeats a password.
 */
#ifndef CONFIG_REDIS_CONF_H
#define CONFIG_REDIS_CONF_H

#include "base/bytes.h"

enum { REDIS_CLAUSE_SIZE = 320 };

/* If the text is a redis.conf, appends a message that lists the equivalent lines for kvapp, with a
 * zero byte, and returns true. */
bool redis_conf_translate(struct slice text, struct buf *out);

/* If a line in kvapp's file has Redis's form "name value", says what to write instead. */
bool redis_conf_explain_line(struct slice line, char ret_clause[REDIS_CLAUSE_SIZE]);

/* If the name is a directive of Redis, says what replaces it. `dashes` precedes option names. */
bool redis_conf_explain(struct slice name, const char *dashes, char ret_clause[REDIS_CLAUSE_SIZE]);

#endif
