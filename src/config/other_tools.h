/*
 * Suggests replacements for the commands and options of redis-cli, etcdctl and consul that kvapp
 * does not have.
 */
#ifndef CONFIG_OTHER_TOOLS_H
#define CONFIG_OTHER_TOOLS_H

#include "base/bytes.h"

/* Words that mean the same are in one row, with "|" between them. */
struct other_word {
    const char *words;
    const char *instead; /* a command of kvapp with its arguments; NULL: there is none */
    const char *sentence;
};

/* Looks up a command such as SET, ignoring case. Its row has the kvapp equivalent, or else a
 * sentence that says why there is none. Returns NULL if the word is not known. */
const struct other_word *other_tools_command(struct slice name);

/* Whether a Redis command needs a dedicated connection, which the shell does not offer. */
bool other_tools_needs_connection(struct slice name);

/*
 * Explains what to use in place of an unknown option of `kvapp client`, such as --prefix. `program`
 * goes before the names of commands: "kvapp client " or "". Writes a clause without a full stop, or
 * returns false.
 */
bool other_tools_option(struct slice word, const char *program, char *clause, size_t clause_size);

#endif
