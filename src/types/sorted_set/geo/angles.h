/*
 * Trigonometric functions for distances on the earth. Results from libm differ in the last digit
 * between C libraries and between CPUs. But GEOSEARCHSTORE stores distances and selects members by
 * them, and all servers must store the same result. So these functions use integer arithmetic.
 *
 * They return the nearest double, with rare exceptions. So do good C libraries, which is why the
 * distances nearly always match those of Redis exactly.
 */
#ifndef TYPES_SORTED_SET_GEO_ANGLES_H
#define TYPES_SORTED_SET_GEO_ANGLES_H

/* Angles are in radians, from -pi to pi. */
double angle_sine(double angle);
double angle_cosine(double angle);

/* Returns the arcsine, from 0 to pi/2, of a value from 0 to 1. */
double angle_of_sine(double sine);

#endif
