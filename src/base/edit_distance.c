/*
 * The optimal string alignment distance, row by row: row[i][j] is the distance of the first i bytes
 * of `a` and the first j bytes of `b`. A transposition looks two rows back, so three rows are kept.
 */
#include "base/edit_distance.h"

#include "base/amounts.h"

enum { WORD_SIZE_MAX = 40 };

size_t edit_distance(struct slice a, struct slice b)
{
    size_t rows[3][WORD_SIZE_MAX + 1];
    if (a.size > WORD_SIZE_MAX || b.size > WORD_SIZE_MAX) {
        return SIZE_MAX;
    }
    for (size_t j = 0; j <= b.size; j++) {
        rows[0][j] = j;
    }
    for (size_t i = 1; i <= a.size; i++) {
        size_t *row = rows[i % 3];
        const size_t *above = rows[(i - 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= b.size; j++) {
            size_t replaced = above[j - 1] + (a.data[i - 1] != b.data[j - 1]);
            row[j] = least(least(above[j], row[j - 1]) + 1, replaced);
            if (i > 1 && j > 1 && a.data[i - 1] == b.data[j - 2] &&
                a.data[i - 2] == b.data[j - 1]) {
                row[j] = least(row[j], rows[(i - 2) % 3][j - 2] + 1);
            }
        }
    }
    return rows[a.size % 3][b.size];
}

bool edit_is_near(struct slice typed, struct slice name)
{
    return (typed.size > 2 && slice_has_prefix(name, typed)) ||
           (typed.size > 1 && edit_distance(typed, name) <= (typed.size + 2) / 4);
}
