/* Random writes to the shelf. Each function appends the words of one request with buf_put_sized. */
#ifndef SIM_SEARCH_WRITES_H
#define SIM_SEARCH_WRITES_H

#include "sim/run.h"
#include "sim/search/shelf.h"

/* `shelf` is a recent state, which makes most writes succeed. */
void shelf_put_write(struct simulation *simulation, const struct shelf *shelf, struct buf *words);

/* Appends the words of a text, which are separated by spaces. */
__attribute__((format(printf, 2, 3))) void shelf_put_words(struct buf *words, const char *format,
                                                           ...);

/* Appends the vector (coordinate, 1) as one word. */
void shelf_put_vector(struct buf *words, int coordinate);

#endif
