/*
 * VECTORIZED marks a function with simple loops over many bytes. On x86-64 it is compiled twice,
 * and the loader chooses the version with AVX2 and POPCNT if the processor has them. All ARM64
 * processors have NEON, so one version is enough there.
 */
#ifndef BASE_VECTORIZED_H
#define BASE_VECTORIZED_H

/* The loader runs the resolver before ThreadSanitizer is initialized, so it would crash. */
#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__)
#define VECTORIZED __attribute__((target_clones("arch=x86-64-v3", "default")))
#else
#define VECTORIZED
#endif

#endif
