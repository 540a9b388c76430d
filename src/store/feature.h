/*
 * What a feature adds to the state machine. It is separate from server/feature.h, so that tools can
 * replay a log without a server. src/features_store.c defines the functions below.
 */
#ifndef STORE_FEATURE_H
#define STORE_FEATURE_H

/* Each hook may be NULL. */
struct store_feature {
    const char *name;
};

#endif
