/*
 * Functions of angles, for distances on the earth. What C libraries return differs in the last
 * digit, and between processors, too. But GEOSEARCHSTORE stores distances, and chooses members by
 * them, and all servers must store the same. So these functions compute with integers.
 *
 * They return the nearest double, with rare exceptions. So do good C libraries, which is why the
 * distances are nearly always those of Redis in all digits.
 */
#ifndef STATE_COMMANDS_GEO_ANGLES_H
#define STATE_COMMANDS_GEO_ANGLES_H

/* Angles are in radians, from -pi to pi. */
double angle_sine(double angle);
double angle_cosine(double angle);

/* Returns the angle from 0 to pi/2 with this sine, which is from 0 to 1. */
double angle_of_sine(double sine);

#endif
