#include "types/sorted_set/geo/area.h"

#include "types/sorted_set/geo/angles.h"

#include <math.h>

/* Half of the earth's circumference, as far as the map reaches. */
static const double MAP_WIDTH_M = 20037726.37;

bool geo_area_contains(const struct geo_area *area, const struct geo_point *point,
                       double *ret_distance)
{
    if (area->is_box) {
        const struct geo_point below = {point->longitude, area->center.latitude};
        const struct geo_point beside = {area->center.longitude, point->latitude};
        if (geo_is_clearly_farther(point, &below, area->height) ||
            geo_is_clearly_farther(point, &beside, area->width) ||
            geo_distance(point, &below) > area->height ||
            geo_distance(point, &beside) > area->width) {
            return false;
        }
    } else if (geo_is_clearly_farther(&area->center, point, area->width)) {
        return false;
    }
    const double distance = geo_distance(&area->center, point);
    if (!area->is_box && distance > area->width) {
        return false;
    }
    *ret_distance = distance;
    return true;
}

/* The edges of a part of the map, in degrees. */
struct edges {
    double west;
    double south;
    double east;
    double north;
};

static double degrees(double radians)
{
    return radians / geo_radians(1);
}

static struct edges edges_of_area(const struct geo_area *area)
{
    const struct geo_point center = area->center;
    const double height = degrees(area->height / GEO_EARTH_RADIUS_M);
    /* A degree of longitude is shortest at the edge next to a pole. */
    const double edge = center.latitude + (center.latitude < 0 ? -height : height);
    const double width =
        degrees(area->width / GEO_EARTH_RADIUS_M / angle_cosine(geo_radians(edge)));
    return (struct edges){center.longitude - width, center.latitude - height,
                          center.longitude + width, center.latitude + height};
}

static struct edges edges_of_cell(const struct geo_cell *cell)
{
    const struct geo_cell next = {cell->column + 1, cell->row + 1, cell->steps};
    const struct geo_point low = geo_cell_corner(cell);
    const struct geo_point high = geo_cell_corner(&next);
    return (struct edges){low.longitude, low.latitude, high.longitude, high.latitude};
}

/* Returns a cell next to this one. Behind the last column comes the first one; the same holds for
 * rows. */
static struct geo_cell cell_beside(struct geo_cell cell, int columns, int rows)
{
    const uint32_t mask = (UINT32_C(1) << cell.steps) - 1;
    cell.column = columns == 0 ? cell.column : (cell.column + (uint32_t)columns) & mask;
    cell.row = rows == 0 ? cell.row : (cell.row + (uint32_t)rows) & mask;
    return cell;
}

/* Whether the cell and those around it cover the area. */
static bool is_covered(const struct edges *area, const struct geo_cell *cell)
{
    const struct geo_cell north = cell_beside(*cell, 0, 1);
    const struct geo_cell south = cell_beside(*cell, 0, -1);
    const struct geo_cell east = cell_beside(*cell, 1, 0);
    const struct geo_cell west = cell_beside(*cell, -1, 0);
    return edges_of_cell(&north).north >= area->north &&
           edges_of_cell(&south).south <= area->south && edges_of_cell(&east).east >= area->east &&
           edges_of_cell(&west).west <= area->west;
}

/* Returns the finest grid in which a few cells probably cover a circle. */
static unsigned steps_for(double radius, double latitude)
{
    int steps = -1;
    if (radius == 0) {
        return GEO_STEPS_MAX;
    }
    for (; radius < MAP_WIDTH_M && steps < GEO_STEPS_MAX + 2; radius *= 2) {
        steps++;
    }
    /* Cells are narrower next to the poles. */
    steps -= (fabs(latitude) > 66) + (fabs(latitude) > 80);
    return steps < 1 ? 1 : steps > GEO_STEPS_MAX ? GEO_STEPS_MAX : (unsigned)steps;
}

size_t geo_area_cells(const struct geo_area *area, struct geo_cell ret_cells[GEO_CELLS_MAX])
{
    static const struct {
        int columns;
        int rows;
    } places[GEO_CELLS_MAX] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                               {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
    const double radius =
        area->is_box ? sqrt(area->width * area->width + area->height * area->height) : area->width;
    unsigned steps = steps_for(radius, area->center.latitude);
    struct geo_cell center = geo_cell_of(&area->center, steps);
    struct edges wanted = {-INFINITY, -INFINITY, INFINITY, INFINITY};
    if (steps > 1) {
        wanted = edges_of_area(area);
        steps -= !is_covered(&wanted, &center);
        center = geo_cell_of(&area->center, steps);
    }
    /* If the center's cell ends behind the area, no cells on that side are needed. A grid of four
     * cells is always searched as a whole. */
    const struct edges edges = edges_of_cell(&center);
    const bool needs_all = steps == 1;
    size_t count = 0;
    for (size_t i = 0; i < GEO_CELLS_MAX; i++) {
        const int columns = places[i].columns;
        const int rows = places[i].rows;
        const bool is_outside =
            (rows < 0 && edges.south < wanted.south) || (rows > 0 && edges.north > wanted.north) ||
            (columns < 0 && edges.west < wanted.west) || (columns > 0 && edges.east > wanted.east);
        const struct geo_cell cell = cell_beside(center, columns, rows);
        /* In the coarsest grid, the cells on both sides are the same one. */
        const bool is_repeated = count > 1 && ret_cells[count - 1].column == cell.column &&
                                 ret_cells[count - 1].row == cell.row;
        if ((needs_all || !is_outside) && !is_repeated) {
            ret_cells[count++] = cell;
        }
    }
    return count;
}
