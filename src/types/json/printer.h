/* Prints packed values as JSON text. Doubles get the fewest digits that parse as the same number.
 */
#ifndef TYPES_JSON_PRINTER_H
#define TYPES_JSON_PRINTER_H

#include "types/json/document.h"

/* The whitespace that JSON.GET adds. A zeroed struct means none. */
struct text_layout {
    struct slice indent;  /* once for each level, after a newline */
    struct slice newline; /* before each child, and before the end of its container */
    struct slice space;   /* after a colon */
};

struct printer {
    struct document *document;
    struct buf *out;
    struct text_layout layout;
    /* Is called when `out` has reached the size `chunk_end`, which it must then raise, unless it
     * empties `out`. Returns false to stop the printer. */
    bool (*on_chunk)(struct printer *printer);
    size_t chunk_end;
    bool has_stopped;
    size_t depth;
};

void print_value(struct printer *printer, const uint8_t *value);

/* These print a container that is not stored anywhere, such as the matches of a path. `count` is
 * the number of children so far. */
void print_open(struct printer *printer, enum packed_type type);
void print_before_child(struct printer *printer, uint64_t count);
void print_name(struct printer *printer, struct slice name);
void print_close(struct printer *printer, enum packed_type type, uint64_t count);

/* Appends the text of a value without whitespace, and may pause. Stops soon after `size_max` bytes,
 * and returns false if the text is longer. */
bool print_json(struct document *document, const uint8_t *value, size_t size_max, struct buf *out);

/* The same without a limit. It stops early if the task is cancelled (io/task.h). */
void print_json_unless_cancelled(struct document *document, const uint8_t *value, struct buf *out);

/* Returns the size of that text, or less if the task is cancelled. */
uint64_t printed_size(struct document *document, const uint8_t *value);

#endif
