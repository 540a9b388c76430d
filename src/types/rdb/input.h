/*
 * Reads the primitives of the RDB format: numbers, lengths and strings. The input is untrusted.
 * After the first error, every function returns zero or an empty string, so a decoder can check for
 * an error once at the end. Only loops over a count must check in each iteration.
 */
#ifndef TYPES_RDB_INPUT_H
#define TYPES_RDB_INPUT_H

#include "base/bytes.h"

/* The field names that a file's compact hashes share: see template.h. */
struct rdb_templates {
    struct buf names; /* of all templates, each with its size u32 */
    struct buf index; /* sorted by id */
};

struct rdb_input {
    struct slice window; /* bytes that were not read yet */
    /* Called when the window is empty. Returns the next bytes, or none at the end of the input, and
     * may overwrite the previous ones. NULL: the window holds the whole input. */
    struct slice (*more)(struct rdb_input *input);

    /* Longer strings are skipped: `skipped` notes the size of the longest one, and the string
     * itself is empty. */
    uint64_t string_max;
    uint64_t skipped;
    uint64_t packed_max; /* the limit for packed strings; exceeding it is an error */

    bool is_valkey;     /* Valkey 9 or later wrote the bytes: some types mean something else. */
    bool has_module_id; /* rdb_open_value has read it for the next value. */
    uint64_t module_id;
    struct rdb_templates templates; /* rdb_read_file frees them. */

    uint64_t position; /* offset of the window's end in the whole input */
    uint64_t checksum; /* of the bytes before `summed` */
    const uint8_t *summed;
    bool has_error;
    char error[256];  /* why the bytes cannot be read, with the position */
    const char *cure; /* the remedy; NULL: the input is damaged or incomplete */
};

/* Begins to read these bytes, which may be empty if there are `more`. */
void rdb_input_begin(struct rdb_input *input, struct slice bytes,
                     struct slice (*more)(struct rdb_input *input));

/* Notes an error, unless there was one before. The text gets the position. */
void rdb_fail(struct rdb_input *input, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Sets the remedy for the next error, unless an error has already occurred. */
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

/* Reads exactly `size` bytes. */
void rdb_read(struct rdb_input *input, void *out, size_t size);

uint8_t rdb_read_u8(struct rdb_input *input);
uint32_t rdb_read_u32(struct rdb_input *input); /* little-endian, as the next one */
uint64_t rdb_read_u64(struct rdb_input *input);

/* Reads a length, or another number in the same variable-length encoding. */
uint64_t rdb_read_length(struct rdb_input *input);

/* Reads a string. The result points into `room`, which is overwritten, or into the window if that
 * holds the whole input. */
struct slice rdb_read_string(struct rdb_input *input, struct buf *room);

/* The same for a string that contains many elements. */
struct slice rdb_read_packed(struct rdb_input *input, struct buf *room);

void rdb_skip_string(struct rdb_input *input);

/* Reads a string of any size in little memory. `string_max` does not apply. */
struct rdb_chunks {
    struct rdb_input *input;
    uint64_t left; /* bytes of the string that are not in `bytes` yet */
    bool is_compressed;
    uint64_t compressed_left; /* in the input */
    struct buf compressed;    /* read, but not decompressed yet */
    struct buf bytes;         /* recent bytes of the string, to which matches may refer */
    size_t returned;          /* of `bytes` */
};

/* Returns the size of the string. */
uint64_t rdb_chunks_begin(struct rdb_chunks *chunks, struct rdb_input *input);

/* Returns the next `size` bytes, which the string must have. They are valid until the next call. */
struct slice rdb_chunks_next(struct rdb_chunks *chunks, size_t size);

void rdb_chunks_done(struct rdb_chunks *chunks);

#endif
