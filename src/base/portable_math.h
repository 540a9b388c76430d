/*
 * Functions that give the same bits on every server. Those of the C library depend on its version
 * and on the CPU, so replicated state must not use them.
 */
#ifndef BASE_PORTABLE_MATH_H
#define BASE_PORTABLE_MATH_H

/* As log and pow, including their results for 0, negative numbers and overflow. */
double portable_log(double x);
double portable_pow(double x, double y);

#endif
