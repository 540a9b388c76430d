/*
 * A SUBSCRIBE is confirmed when all connected servers know of it, or after a second. So whoever
 * publishes after the confirmation, on any server, reaches the subscriber. Within EXEC nothing can
 * wait, so the confirmation is sent immediately.
 *
 * Clients such as Celery do not await confirmations, and expect each SUBSCRIBE to take effect when
 * it arrives. So further changes of the subscriptions are executed during the wait. Their replies
 * are held, too, and are sent together with the first.
 */
#ifndef REDIS_PUBSUB_CONFIRMATION_H
#define REDIS_PUBSUB_CONFIRMATION_H

#include "redis/execute.h"

/* Whether the command is one of the kinds of SUBSCRIBE and UNSUBSCRIBE. */
bool changes_subscriptions(const struct command_row *row);

/* A SUBSCRIBE has written its confirmation. Holds that back if the connection has to wait. */
void confirmation_begin(const struct handler_call *call);

/* A request was taken. Holds its reply back if it would overtake a confirmation. */
void confirmation_keep_order(const struct handler_call *call);

#endif
