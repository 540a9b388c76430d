/* Where a search looks: a circle or a box on the earth, and the cells that cover it. */
#ifndef TYPES_SORTED_SET_GEO_AREA_H
#define TYPES_SORTED_SET_GEO_AREA_H

#include "types/sorted_set/geo/points.h"

#include <stddef.h>

struct geo_area {
    struct geo_point center;
    bool is_box;
    /* in metres: half the width and height of a box; for a circle, both are the radius */
    double width;
    double height;
};

/* Whether the point is in the area. If so, also returns its distance from the center in metres. */
bool geo_area_contains(const struct geo_area *area, const struct geo_point *point,
                       double *ret_distance);

enum { GEO_CELLS_MAX = 9 };

/*
 * Returns the cells that cover the area: the center's cell, and those of its neighbours that are
 * needed. They are in the order in which Redis returns their points.
 */
size_t geo_area_cells(const struct geo_area *area, struct geo_cell ret_cells[GEO_CELLS_MAX]);

#endif
