#include "types/sorted_set/geo/points.h"

#include "types/sorted_set/geo/angles.h"

#include <math.h>

static const double TWO_63 = 9223372036854775808.0;

bool geo_point_is_valid(const struct geo_point *point)
{
    return fabs(point->longitude) <= GEO_LONGITUDE_MAX && fabs(point->latitude) <= GEO_LATITUDE_MAX;
}

/* ---- cells ---- */

/* Returns the place of a coordinate from -max to max among 2^steps equal parts. */
static uint32_t place_of(double coordinate, double max, unsigned steps)
{
    const double share = (coordinate - -max) / (max - -max);
    return (uint32_t)(share * (double)(UINT64_C(1) << steps));
}

/* Returns where the part at this place begins. */
static double begin_of(uint32_t place, double max, unsigned steps)
{
    return -max + place / (double)(UINT64_C(1) << steps) * (max - -max);
}

struct geo_cell geo_cell_of(const struct geo_point *point, unsigned steps)
{
    return (struct geo_cell){
        .column = place_of(point->longitude, GEO_LONGITUDE_MAX, steps),
        .row = place_of(point->latitude, GEO_LATITUDE_MAX, steps),
        .steps = steps,
    };
}

struct geo_point geo_cell_corner(const struct geo_cell *cell)
{
    return (struct geo_point){
        .longitude = begin_of(cell->column, GEO_LONGITUDE_MAX, cell->steps),
        .latitude = begin_of(cell->row, GEO_LATITUDE_MAX, cell->steps),
    };
}

/* ---- scores ---- */

/* Puts a zero in front of each bit. */
static uint64_t spread(uint32_t bits)
{
    uint64_t spread = bits;
    spread = (spread | spread << 16) & 0x0000ffff0000ffff;
    spread = (spread | spread << 8) & 0x00ff00ff00ff00ff;
    spread = (spread | spread << 4) & 0x0f0f0f0f0f0f0f0f;
    spread = (spread | spread << 2) & 0x3333333333333333;
    return (spread | spread << 1) & 0x5555555555555555;
}

/* Takes every second bit, from the lowest one on. */
static uint32_t gather(uint64_t bits)
{
    bits &= 0x5555555555555555;
    bits = (bits | bits >> 1) & 0x3333333333333333;
    bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0f;
    bits = (bits | bits >> 4) & 0x00ff00ff00ff00ff;
    bits = (bits | bits >> 8) & 0x0000ffff0000ffff;
    return (uint32_t)(bits | bits >> 16);
}

static uint64_t bits_of(const struct geo_cell *cell)
{
    return spread(cell->column) << 1 | spread(cell->row);
}

double geo_cell_scores(const struct geo_cell *cell, double *ret_end)
{
    const unsigned shift = 2 * (GEO_STEPS_MAX - cell->steps);
    *ret_end = (double)((bits_of(cell) + 1) << shift);
    return (double)(bits_of(cell) << shift);
}

double geo_score_of(const struct geo_point *point)
{
    const struct geo_cell cell = geo_cell_of(point, GEO_STEPS_MAX);
    return (double)bits_of(&cell);
}

/* Returns the score as an integer. Members of any sorted set can be asked for their points, so this
 * also says what x86 processors make of numbers that are none. C leaves that open. */
static uint64_t integer_of(double score)
{
    if (score >= TWO_63) {
        return score < 2 * TWO_63 ? (uint64_t)score : 0;
    }
    return score >= -TWO_63 ? (uint64_t)(int64_t)score : UINT64_C(1) << 63;
}

/* Returns the middle of the part at this place, or the end of the map if that is nearer. */
static double middle_of(uint32_t place, double max)
{
    const double middle =
        (begin_of(place, max, GEO_STEPS_MAX) + begin_of(place + 1, max, GEO_STEPS_MAX)) / 2;
    return middle > max ? max : middle < -max ? -max : middle;
}

struct geo_point geo_point_of(double score)
{
    const uint64_t bits = integer_of(score);
    return (struct geo_point){
        .longitude = middle_of(gather(bits >> 1), GEO_LONGITUDE_MAX),
        .latitude = middle_of(gather(bits), GEO_LATITUDE_MAX),
    };
}

/* ---- texts and distances ---- */

/* Other programs divide the whole map, up to the poles. Ten characters have five bits each. */
void geo_hash_of(const struct geo_point *point, char ret_hash[GEO_HASH_SIZE])
{
    static const char alphabet[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    const struct geo_cell cell = {
        .column = place_of(point->longitude, 180, GEO_STEPS_MAX),
        .row = place_of(point->latitude, 90, GEO_STEPS_MAX),
    };
    const uint64_t bits = bits_of(&cell);
    for (int i = 0; i < GEO_HASH_SIZE - 1; i++) {
        ret_hash[i] = alphabet[bits >> (2 * GEO_STEPS_MAX - 5 * (i + 1)) & 31];
    }
    /* The two bits that are left are not enough for the last character. */
    ret_hash[GEO_HASH_SIZE - 1] = alphabet[0];
}

double geo_radians(double degrees)
{
    return degrees * (M_PI / 180);
}

/* The haversine formula. */
double geo_distance(const struct geo_point *a, const struct geo_point *b)
{
    const double latitude_a = geo_radians(a->latitude);
    const double latitude_b = geo_radians(b->latitude);
    const double v = angle_sine((geo_radians(b->longitude) - geo_radians(a->longitude)) / 2);
    if (v == 0) {
        return GEO_EARTH_RADIUS_M * fabs(latitude_b - latitude_a);
    }
    const double u = angle_sine((latitude_b - latitude_a) / 2);
    const double square = u * u + angle_cosine(latitude_a) * angle_cosine(latitude_b) * v * v;
    return 2 * GEO_EARTH_RADIUS_M * angle_of_sine(sqrt(square));
}

/* Partial sums of the Taylor series that end with a negative term are lower bounds. */
static double sine_at_least(double angle)
{
    const double bound = fabs(angle) * (1 - angle * angle * (1.0 / 6));
    return bound > 0 ? bound : 0;
}

static double cosine_at_least(double angle)
{
    const double square = angle * angle;
    const double bound = 1 - square * (1.0 / 2 - square * (1.0 / 24 - square * (1.0 / 720)));
    return bound > 0 ? bound : 0;
}

/* The haversine formula with lower bounds. The chord is never longer than the arc. */
bool geo_is_clearly_farther(const struct geo_point *a, const struct geo_point *b, double metres)
{
    static const double margin = 1.000001; /* for rounding errors */
    const double latitude_a = geo_radians(a->latitude);
    const double latitude_b = geo_radians(b->latitude);
    const double u = sine_at_least((latitude_b - latitude_a) / 2);
    const double v = sine_at_least((geo_radians(b->longitude) - geo_radians(a->longitude)) / 2);
    const double half_chord = metres * (margin / (2 * GEO_EARTH_RADIUS_M));
    return u * u + cosine_at_least(latitude_a) * cosine_at_least(latitude_b) * v * v >
           half_chord * half_chord;
}

double geo_unit_metres(struct slice unit)
{
    static const struct {
        const char *name;
        double metres;
    } units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (slice_is_word(unit, units[i].name)) {
            return units[i].metres;
        }
    }
    return 0;
}
