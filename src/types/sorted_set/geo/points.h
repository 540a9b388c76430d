/*
 * Points on the earth, and the scores that encode them in sorted sets.
 *
 * A score is a number with 52 bits. Its highest bits say in which half of the map the point is, the
 * next ones in which half of that half, and so on, for longitude and latitude in turn. So all
 * points in one cell of such a grid have scores next to each other.
 */
#ifndef TYPES_SORTED_SET_GEO_POINTS_H
#define TYPES_SORTED_SET_GEO_POINTS_H

#include "base/bytes.h"

/* In degrees. */
struct geo_point {
    double longitude;
    double latitude;
};

/* A cell of a grid that divides the map into 2^steps times 2^steps cells. A point on the eastern or
 * northern edge of the map is in a cell outside it. */
struct geo_cell {
    uint32_t column;
    uint32_t row;
    unsigned steps;
};

enum { GEO_STEPS_MAX = 26 };

/* The bounds of the map. Points closer to the poles are invalid. */
#define GEO_LONGITUDE_MAX 180.0
#define GEO_LATITUDE_MAX 85.05112878

bool geo_point_is_valid(const struct geo_point *point);

/* Returns the cell in which the point is, and the south-western corner of a cell. */
struct geo_cell geo_cell_of(const struct geo_point *point, unsigned steps);
struct geo_point geo_cell_corner(const struct geo_cell *cell);

/* Returns the lowest score in a cell, and sets `*ret_end` to the exclusive end of its score
 * range. */
double geo_cell_scores(const struct geo_cell *cell, double *ret_end);

/* Convert between points and scores. geo_point_of returns the center of the smallest cell with this
 * score. It accepts any number, even one that is not the score of a point. */
double geo_score_of(const struct geo_point *point);
struct geo_point geo_point_of(double score);

enum { GEO_HASH_SIZE = 11 };

/* Writes the standard geohash of the point, without a NUL. */
void geo_hash_of(const struct geo_point *point, char ret_hash[GEO_HASH_SIZE]);

/* Returns the distance in metres on a sphere. */
double geo_distance(const struct geo_point *a, const struct geo_point *b);

/* A quick test. If it returns true, geo_distance is above `metres`; otherwise it may still be. */
bool geo_is_clearly_farther(const struct geo_point *a, const struct geo_point *b, double metres);

/* Returns the metres of the unit M, KM, FT or MI, ignoring case, or 0 for any other word. */
double geo_unit_metres(struct slice unit);

#define GEO_EARTH_RADIUS_M 6372797.560856

/* Returns an angle in degrees as radians. */
double geo_radians(double degrees);

#endif
