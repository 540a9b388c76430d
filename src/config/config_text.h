/*
 * Splits a configuration file into lines, names and values. People write such files with many
 * editors and copy lines from other places, so the reader accepts several forms:
 *
 *     # A comment. So is a line that begins with a semicolon.
 *     data-dir = /var/lib/kvapp
 *       data-dir="/srv/my data"     # Quotes keep spaces and hash signs.
 *     KVAPP_DATA_DIR='/srv/a"b'     ; Single quotes work, too.
 *     -----BEGIN CERTIFICATE-----   an embedded PEM block, up to its -----END line
 *     [shard 1]                     begins a section
 *
 * Values have no escape sequences. Lines end with LF, CR LF or CR, and the file may begin with a
 * byte order mark. No-break spaces and the like (lookalike.h) count as spaces.
 *
 * Debian's libinih is not used because it cuts lines at 200 bytes and joins indented lines, which
 * would silently change what an operator wrote.
 */
#ifndef CONFIG_CONFIG_TEXT_H
#define CONFIG_CONFIG_TEXT_H

#include "base/bytes.h"

struct config_text {
    struct slice rest; /* what has not been read yet */
    size_t line_number;
    bool is_in_block; /* between the first and last line of a PEM block */
};

struct config_line {
    size_t number;       /* starts at 1 */
    struct slice whole;  /* without the end of the line */
    struct slice name;   /* as written; empty: the line sets nothing */
    struct slice value;  /* without quotes and comment */
    struct slice raw;    /* everything after the "=" */
    const char *mistake; /* what is wrong with the line and what to write; NULL: nothing */
    bool is_of_block;    /* The line belongs to a PEM block, and sets nothing. */
    bool is_header;      /* The line begins the section of `shard`. */
    unsigned shard;
};

/* Returns a reader for `bytes`. The slices of all lines point into `bytes`. */
struct config_text config_text_of(struct slice bytes);

/* Reads the next line. Returns false at the end of the text. */
bool config_text_next(struct config_text *text, struct config_line *ret_line);

/* Where a value comes from. */
enum config_place {
    CONFIG_IN_FILE,        /* A comment may follow. */
    CONFIG_IN_OLD_FILE,    /* Also, a no-break space is a letter, as in earlier versions. */
    CONFIG_IN_ENVIRONMENT, /* There are no comments. */
};

/* Strips spaces, quotes and a comment from a value. Returns NULL, or an error message. */
const char *config_value_read(struct slice raw, enum config_place place, struct slice *ret_value);

#endif
