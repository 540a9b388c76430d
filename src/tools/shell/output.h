/*
 * Prints replies: as text for people, or as one JSON object each for programs.
 *
 *     {"ok":true,"key":"k","value":"v","revision":12}
 *     {"ok":false,"error":"not_found","message":"Key not found","key":"k"}
 *
 * In JSON, a value that is not UTF-8 is encoded as base64, and "_base64" is appended to its name.
 * Text is escaped (base/escape.h) unless `raw` is set.
 */
#ifndef TOOLS_SHELL_OUTPUT_H
#define TOOLS_SHELL_OUTPUT_H

#include "base/bytes.h"
#include "kvapp/client.h"
#include "tools/common/exit_status.h"

#include <jansson.h>
#include <stdio.h>

/* Where and how to print. Set the two files and leave the other fields zero. Release the struct
 * with output_done. */
struct output {
    FILE *out;
    const char *program; /* goes before a command in messages: "kvapp client "; NULL in the shell */
    FILE *complaints;    /* for text that is not a result, such as "Key not found" and errors */
    bool json;
    bool raw;
    bool exact; /* print a value as its bytes and nothing else: unchanged, without a newline */
    bool quiet; /* omit everything but results, such as greetings and progress */
    bool has_escaped; /* a byte was printed as an escape */
    bool has_missed;  /* The last reply was a missing key or an unmet condition, not an error. */
    size_t line;      /* line in the command file, for errors; 0: not reading a file */
    struct buf scratch;
};

void output_done(struct output *output);

/* What a user types before a command: "kvapp client ", or "" in the shell. */
static inline const char *output_program(const struct output *output)
{
    return output->program == NULL ? "" : output->program;
}

/* Returns the exit status for a reply's status (0 or KV_ERR_*). */
enum exit_status output_exit_status(int status);

/* Prints "OK"; in JSON, also the revision of the write. */
void output_ok(struct output *output, struct slice key, const struct kvapp_reply *reply);
void output_value(struct output *output, struct slice key, const struct kvapp_reply *reply);
/* After a stale read, prints how old the value may be. JSON objects contain that already. */
void output_age(struct output *output, const struct kvapp_reply *reply);
/* Prints the new value of a number after `incr`. */
void output_number(struct output *output, struct slice key, const struct kvapp_reply *reply);
/* Prints the new size of a value after `append`. */
void output_size(struct output *output, struct slice key, const struct kvapp_reply *reply);
/* Prints when the key expires; in JSON, also its revisions and size. */
void output_ttl(struct output *output, struct slice key, const struct kvapp_reply *reply,
                const struct kvapp_stat *stat);
void output_deleted(struct output *output, uint64_t count);
/* Reports a finished backup of `size` bytes, which contains all entries up to `index`. */
void output_backup(struct output *output, const char *file, uint64_t size, uint64_t index);

/* Prints why a command failed: the key does not exist, a condition was not met, or an error, for
 * which `detail` has more information (or is empty). reply->count says how many keys a failed
 * delete-range has deleted. */
void output_failure(struct output *output, struct slice key, const struct kvapp_reply *reply,
                    const char *detail);

/* The same for a request that has no key. Returns the exit status. */
enum exit_status output_error(struct output *output, int status, const char *detail);

/* Prints an error that has no status; `name` is its name in JSON. Returns EXIT_NOT. */
__attribute__((format(printf, 3, 4))) enum exit_status
output_refusal(struct output *output, const char *name, const char *format, ...);

/* The same, with the name "refused". */
#define output_refuse(output, ...) output_refusal(output, "refused", __VA_ARGS__)

/* Prints a usage error. Returns EXIT_USAGE. */
__attribute__((format(printf, 2, 3))) enum exit_status output_usage(struct output *output,
                                                                    const char *format, ...);

/* A list of keys that arrives in pages. */
struct output_list {
    struct output *output;
    bool values;
    uint64_t count;
    struct kvapp_reply oldest; /* the oldest stale page; only its age and applied index are set */
};

void output_list_begin(struct output_list *list, struct output *output, bool values);
void output_list_item(struct output_list *list, const struct kvapp_item *item);
/* Notes the age of a page. output_list_end reports the oldest page. */
void output_list_age(struct output_list *list, const struct kvapp_reply *page);
/* Ends a list. `status` is 0, or the error that ended the list early; `detail` explains it. */
void output_list_end(struct output_list *list, int status, const char *detail);

/* Writes the bytes unchanged. They may be empty. */
void output_write(FILE *out, struct slice bytes);

/* Prints bytes, escaped or raw depending on the output options. */
void output_bytes(struct output *output, struct slice bytes);

/* These set a member of a JSON object or append to an array, and take ownership of the value. */
void output_set(json_t *object, const char *name, json_t *value);
void output_set_number(json_t *object, const char *name, uint64_t number);
void output_add(json_t *array, json_t *value);

/* Returns the number, or null if it is not known. */
json_t *output_json_number(bool is_known, uint64_t number);

/* Returns a 64-bit hash or id as a string, because many JSON readers keep only 53 bits. */
json_t *output_json_hash(uint64_t hash);

/* After a stale read, sets "age_ms", null if it is not known, and "applied_index". */
void output_set_age(json_t *object, const struct kvapp_reply *reply);

/* Sets a member of a JSON object to bytes, as text or base64 (see above). */
void output_set_bytes(struct output *output, json_t *object, const char *name, struct slice bytes);

/* Returns a message as a JSON string. Bytes that are not valid UTF-8, such as quoted user input,
 * are escaped (base/escape.h). */
json_t *output_json_text(const char *text);

/* Prints a JSON object on its own line and releases it. */
void output_json(struct output *output, json_t *object);

#endif
