/* Tests of angles, points and areas on the earth (src/types/sorted_set/geo). The comparison
 * with redis-server tests the commands. */
#include "base/prng.h"
#include "types/sorted_set/geo/angles.h"
#include "types/sorted_set/geo/area.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static double random_between(struct prng *prng, double low, double high)
{
    const double share = (double)(prng_next(prng) >> 11) / 9007199254740992.0; /* 2^53 */
    return low + share * (high - low);
}

static struct geo_point random_point(struct prng *prng)
{
    return (struct geo_point){
        .longitude = random_between(prng, -GEO_LONGITUDE_MAX, GEO_LONGITUDE_MAX),
        .latitude = random_between(prng, -GEO_LATITUDE_MAX, GEO_LATITUDE_MAX),
    };
}

static void assert_near(double value, double wanted)
{
    const double unit = nextafter(fabs(wanted), INFINITY) - fabs(wanted);
    if (fabs(value - wanted) > unit) {
        fail_msg("%a is not near %a", value, wanted);
    }
}

static void functions_of_angles_have_all_digits(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 200000; i++) {
        const double small = i % 2 == 0 ? 1 : random_between(&prng, 0, 1e-4);
        const double angle = random_between(&prng, -1.57, 1.57) * small;
        const double value = random_between(&prng, 0, 1) * small;
        assert_near(angle_sine(angle), sin(angle));
        assert_near(angle_cosine(angle), cos(angle));
        assert_near(angle_of_sine(value), asin(value));
    }
    assert_true(angle_sine(0) == 0);
    assert_true(angle_cosine(0) == 1);
    assert_true(angle_of_sine(1) == M_PI / 2);
}

static void distances_are_the_same_on_all_processors(void **state)
{
    (void)state;
    struct prng prng;
    uint64_t sum = 0;
    prng_init(&prng, 2);
    for (int i = 0; i < 100000; i++) {
        const struct geo_point a = random_point(&prng);
        const struct geo_point b = random_point(&prng);
        const double distance = geo_distance(&a, &b);
        uint64_t bits;
        memcpy(&bits, &distance, sizeof bits);
        sum = sum * 31 + bits;
    }
    assert_int_equal(sum, UINT64_C(0x12c919e30827b24d));
}

static void a_score_stands_for_a_point_within_half_a_metre(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 3);
    for (int i = 0; i < 10000; i++) {
        const struct geo_point point = random_point(&prng);
        const struct geo_point found = geo_point_of(geo_score_of(&point));
        assert_true(geo_distance(&point, &found) < 0.5);
        assert_true(geo_score_of(&found) == geo_score_of(&point));
    }
}

static void the_cells_of_an_area_have_all_of_its_points(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 4);
    int found = 0;
    for (int i = 0; i < 20000; i++) {
        const double radius = pow(10, random_between(&prng, 0, 6));
        const double degrees = radius / 111000;
        struct geo_area area = {.is_box = i % 2 == 0, .width = radius, .height = radius};
        area.center.longitude = random_between(&prng, -100, 100);
        area.center.latitude = random_between(&prng, -60, 60);
        const struct geo_point point = {
            .longitude = area.center.longitude + random_between(&prng, -2, 2) * degrees,
            .latitude = area.center.latitude + random_between(&prng, -1, 1) * degrees,
        };
        double distance = 0;
        if (!geo_area_contains(&area, &point, &distance)) {
            continue;
        }
        struct geo_cell cells[GEO_CELLS_MAX];
        const size_t count = geo_area_cells(&area, cells);
        const double score = geo_score_of(&point);
        int cells_with_point = 0;
        for (size_t cell = 0; cell < count; cell++) {
            double end = 0;
            cells_with_point += score >= geo_cell_scores(&cells[cell], &end) && score < end;
        }
        assert_int_equal(cells_with_point, 1);
        found++;
    }
    assert_true(found > 5000);
}

static void the_quick_test_rejects_only_points_that_are_farther(void **)
{
    struct prng prng;
    prng_init(&prng, 5);
    for (int i = 0; i < 100000; i++) {
        const struct geo_point a = random_point(&prng);
        struct geo_point b = random_point(&prng);
        const double share = pow(10, -(i % 9));
        b.longitude = a.longitude + (b.longitude - a.longitude) * share;
        b.latitude = a.latitude + (b.latitude - a.latitude) * share;
        const double distance = geo_distance(&a, &b);
        assert_false(geo_is_clearly_farther(&a, &b, distance));
        assert_true(share > 0.01 || geo_is_clearly_farther(&a, &b, distance * 0.98));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(functions_of_angles_have_all_digits),
        cmocka_unit_test(distances_are_the_same_on_all_processors),
        cmocka_unit_test(a_score_stands_for_a_point_within_half_a_metre),
        cmocka_unit_test(the_cells_of_an_area_have_all_of_its_points),
        cmocka_unit_test(the_quick_test_rejects_only_points_that_are_farther),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
