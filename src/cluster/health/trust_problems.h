/* The health problems of certificates, users and protections. Finding them needs the users and the
 * clients, so src/server/trust.c does that, and stores the sentences here. */
#ifndef CLUSTER_HEALTH_TRUST_PROBLEMS_H
#define CLUSTER_HEALTH_TRUST_PROBLEMS_H

#include "cluster/interface/health.h"

/* An empty sentence means that there is no such problem. */
struct trust_problems {
    char client_certificate[HEALTH_SENTENCE_SIZE];
    char protections_lost[HEALTH_SENTENCE_SIZE];
    char etcd_takeover[HEALTH_SENTENCE_SIZE];
};

#endif
