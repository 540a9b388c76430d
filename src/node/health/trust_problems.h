/* The health problems of certificates, users and protections. Finding them needs the users and the
 * clients, so src/server/trust.c does that, and stores the sentences here. */
#ifndef NODE_HEALTH_TRUST_PROBLEMS_H
#define NODE_HEALTH_TRUST_PROBLEMS_H

#include "node/interface/health.h"

/* An empty sentence means that there is no such problem. */
struct trust_problems {
    char client_certificate[HEALTH_SENTENCE_SIZE];
    char protections_lost[HEALTH_SENTENCE_SIZE];
    char etcd_takeover[HEALTH_SENTENCE_SIZE];
};

#endif
