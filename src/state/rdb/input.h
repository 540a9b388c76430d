/*
 * Reads the parts of Redis's serialised form: numbers, sizes and strings. Nothing in the bytes is
 * trusted. After the first error, every function returns zeros and empty strings, so a decoder may
 * look at `error` once after it has read something; only loops over a count must look each time.
 */
#ifndef STATE_RDB_INPUT_H
#define STATE_RDB_INPUT_H

#include "base/bytes.h"

/* The field names that a file's compact hashes share: see template.h. */
struct rdb_templates {
    struct buf names; /* of all templates, each with its size u32 */
    struct buf index; /* sorted by id */
};

struct rdb_input {
    struct slice window; /* bytes that were not read yet */
    /* Returns the bytes behind the window, which is empty, and which may be overwritten; none at
     * the end. NULL: the window has everything. */
    struct slice (*more)(struct rdb_input *input);

    /* Longer strings are skipped: `skipped` notes the size of the longest one, and the string
     * itself is empty. */
    uint64_t string_max;
    uint64_t skipped;
    uint64_t packed_max; /* the same for a string that contains many elements; it is an error */

    bool is_valkey; /* Valkey 9 or later wrote the bytes: some types mean something else. */
    struct rdb_templates templates; /* rdb_read_file frees them. */

    uint64_t position; /* of the end of the window in everything that is read */
    uint64_t checksum; /* of the bytes before `summed` */
    const uint8_t *summed;
    bool has_error;
    char error[256];  /* why the bytes cannot be read, with the position */
    const char *cure; /* what a user can do about it; NULL: the bytes are damaged or incomplete */
};

/* Begins to read these bytes, which may be empty if there are `more`. */
void rdb_input_begin(struct rdb_input *input, struct slice bytes,
                     struct slice (*more)(struct rdb_input *input));

/* Notes an error, unless there was one before. The text gets the position. */
void rdb_fail(struct rdb_input *input, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Notes the cure for the error that follows, unless there was an error before. */
static inline void rdb_cure(struct rdb_input *input, const char *cure)
{
    input->cure = input->has_error ? input->cure : cure;
}

/* Returns the number of bytes that were read. */
static inline uint64_t rdb_position(const struct rdb_input *input)
{
    return input->position - input->window.size;
}

/* Returns the checksum of everything that was read. */
uint64_t rdb_checksum(struct rdb_input *input);

/* Reads so many bytes. */
void rdb_read(struct rdb_input *input, void *out, size_t size);

uint8_t rdb_read_u8(struct rdb_input *input);
uint32_t rdb_read_u32(struct rdb_input *input); /* little-endian, as the next one */
uint64_t rdb_read_u64(struct rdb_input *input);

/* Reads a size or another number that takes the fewer bytes the smaller it is. */
uint64_t rdb_read_length(struct rdb_input *input);

/* Reads a string. It is in `room`, which is overwritten, or in the window if nothing follows it. */
struct slice rdb_read_string(struct rdb_input *input, struct buf *room);

/* The same for a string that contains many elements. */
struct slice rdb_read_packed(struct rdb_input *input, struct buf *room);

void rdb_skip_string(struct rdb_input *input);

#endif
